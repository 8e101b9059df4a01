import { operatorOf } from '../../../daemon/apimachinery/balsa/operators.ts';
import { isPodReady } from '../../../daemon/apimachinery/conditions.ts';
import { controllerOf } from '../../../daemon/apimachinery/owner-reference.ts';
import type { KubernetesObject, Resource } from '../../../daemon/apimachinery/resource.ts';
import type { Pod, PodTemplateSpec } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { LabelSelector, OwnerReference } from '../../../daemon/apimachinery/types/meta-v1.ts';
import {
  cronjobs,
  daemonsets,
  deployments,
  jobs,
  replicasets,
  replicationcontrollers,
  statefulsets,
} from '../../../daemon/apimachinery/types/resources.ts';
import { isStarting } from '../../../daemon/health/rules/progress.ts';
import type { Remedy, Step } from '../explanation.ts';
import type { Facts, ReadOptions } from '../facts.ts';
import { deleteCommand, inTurn, strategicPatchCommand } from '../remedies.ts';
import type { Walk } from '../walk.ts';
import { editCommand } from '../words.ts';

const controllers: readonly Resource[] = [
  replicasets,
  replicationcontrollers,
  deployments,
  statefulsets,
  daemonsets,
  jobs,
  cronjobs,
];

export type Workload = KubernetesObject & {
  readonly spec?: {
    readonly replicas?: number;
    readonly selector?: LabelSelector;
    readonly template?: PodTemplateSpec;
  };
};

/** The workloads whose pods a Service is for. */
export const workloadsIn = (namespace: string | undefined, facts: Facts, options?: ReadOptions): Workload[] =>
  ([deployments, statefulsets, daemonsets] as readonly Resource<Workload>[]).flatMap(
    (resource) => facts.list(resource, { namespace, ...options }) ?? [],
  );

/** The workload at the top of an object's controllers, or the object itself. */
export function topOwner(object: KubernetesObject, facts: Facts): KubernetesObject {
  let top = object;
  // A ReplicaSet or Job, then its Deployment or CronJob.
  for (let level = 0; level < 2; level++) {
    const reference = controllerOf(top);
    const resource = controllers.find(({ kind }) => kind === reference?.kind);
    const owner = resource && facts.get(resource, top.metadata?.namespace, reference?.name ?? '', { quiet: true });
    if (owner) top = owner;
  }
  return top;
}

export const hasTimeToStart = (pod: Pod, facts: Facts): boolean => isStarting(pod, topOwner(pod, facts), facts.now);

/** Such as `cluster.example.com/db`. Several operators have a kind named Cluster. */
export const operatorName = ({ apiVersion, kind, name }: OwnerReference): string =>
  `${kind.toLowerCase()}.${apiVersion.split('/')[0]}/${name}`;

function patchTemplate(owner: KubernetesObject, podSpec: object): Remedy {
  const template = { spec: { template: { spec: podSpec } } };
  const patch = owner.kind === 'CronJob' ? { spec: { jobTemplate: template } } : template;
  return strategicPatchCommand(owner, patch);
}

/** A step that changes a pod's spec: by a strategic merge patch of that spec where the change is known, else in the editor. */
export function changeTemplate(object: KubernetesObject, { facts }: Walk, next: string, podSpec?: object): Step {
  const owner = topOwner(object, facts);
  const operator = operatorOf(owner);
  if (operator !== undefined)
    return {
      next: `${next}; make a change in ${operatorName(operator)}, because its operator writes the ${owner.kind}`,
      command: editCommand({ ...operator, metadata: { namespace: owner.metadata?.namespace, name: operator.name } }),
    };
  if (owner.kind === 'Pod' || owner.kind === 'Job')
    return { next: `${next}; to change the ${owner.kind}, delete it and create it again` };
  const command = podSpec ? patchTemplate(owner, podSpec) : editCommand(owner);
  // A ReplicaSet replaces no pod, and a StatefulSet none that is not ready.
  const stays =
    object.kind === 'Pod' &&
    (owner.kind === 'ReplicaSet' ||
      owner.kind === 'ReplicationController' ||
      (owner.kind === 'StatefulSet' && !isPodReady(object as Pod)));
  if (!stays) return { next, command };
  return {
    next: `${next}; then delete the pod, because its ${owner.kind} does not replace it`,
    command: inTurn(command, deleteCommand(object)),
  };
}
