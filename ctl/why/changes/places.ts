/** The objects whose history may explain a cause. */
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { topOwner } from '../checks/pod-owner.ts';
import { type CauseId, isTrouble, keyOfName, type TracedCause } from '../explanation.ts';
import type { Facts, Place } from '../facts.ts';
import { nameAt } from './recorded-changes.ts';

const maxOfKind = 20;

/** Objects that act on others without being named by them, by the causes that they can bring about. */
const actors: Partial<Record<CauseId, readonly Resource[]>> = {
  NetworkPolicy: [resources.networkpolicies],
  ConnectionFailed: [resources.networkpolicies],
  Quota: [resources.resourcequotas],
  LimitRange: [resources.limitranges],
  Unschedulable: [resources.nodes],
  NoEligibleNode: [resources.nodes],
  Implausible: [resources.rolebindings],
};

function placeOf({ apiVersion = '', kind = '', metadata }: KubernetesObject, facts: Facts): Place[] {
  const resource = kind === 'Release' ? undefined : facts.resourceOf(apiVersion, kind);
  return resource ? [{ resource, namespace: metadata?.namespace, name: metadata?.name ?? '' }] : [];
}

/** The objects that the walk has visited or asked for, without those that a controller writes. `asked` includes absent ones. */
export function placesOf(
  visited: readonly KubernetesObject[],
  asked: readonly Place[],
  causes: readonly TracedCause[],
  facts: Facts,
): Place[] {
  const troubles = causes.filter(isTrouble);
  const acting = troubles.flatMap(({ id, path }) =>
    (actors[id] ?? []).flatMap((resource) => {
      const namespace = resource.namespaced ? path.at(-1)?.namespace : undefined;
      return facts.list(resource, { namespace, quiet: true })?.slice(0, maxOfKind) ?? [];
    }),
  );
  // The workload that a Service has lost most often had its name. Asking for that needs no rights beyond the namespace.
  const namesakes = troubles
    .filter(({ id }) => id === 'SelectorMatchesNothing')
    .flatMap(({ path }) =>
      [resources.deployments, resources.statefulsets, resources.daemonsets].map((resource) => ({
        ...path.at(-1)!,
        resource,
      })),
    );
  const owners = visited.map((object) => topOwner(object, facts));
  const written = /^(Node|Namespace|ReplicaSet|Job|Pod)$/;
  const onPath = new Set(troubles.flatMap(({ path }) => path.map(keyOfName)));
  const isOnPath = (place: Place): number => Number(onPath.has(keyOfName(nameAt(place))));
  return [
    ...namesakes,
    ...[...new Set([...owners, ...acting])].flatMap((object) => placeOf(object, facts)),
    ...asked.filter(({ resource }) => !written.test(resource.kind)),
  ].sort((a, b) => isOnPath(b) - isOnPath(a));
}

/** The pod that has a cause, if any, and the workload that a user would change. */
export function subjectOf(cause: TracedCause, visited: readonly KubernetesObject[], facts: Facts) {
  const { kind, namespace, name } =
    cause.path.findLast((one) => /^(Pod|ReplicaSet|Job|Deployment|StatefulSet|DaemonSet|CronJob)$/.test(one.kind)) ??
    {};
  // The fault of a Service or a node that a pod needs is no fault of the pod's workload.
  if (kind !== cause.path.at(-1)?.kind && cause.path.at(-1)?.kind !== 'PersistentVolumeClaim') return undefined;
  const object = visited.find(
    (one) => one.kind === kind && one.metadata?.namespace === namespace && one.metadata?.name === name,
  );
  return object && { object, pod: kind === 'Pod' ? (object as Pod) : undefined, workload: topOwner(object, facts) };
}
