/** Finds what the command line names: an object of the API, a Helm release, or a server that has no Node. */

import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { best, likeness } from '../../daemon/lib/near-name.ts';
import { GrpcError, grpcStatus } from '../../daemon/transport/grpc/status.ts';
import { isNotFound } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';
import { UsageError } from '../command-line/usage-error.ts';
import { get, type ObjectReference, parseReference, typedName } from '../objects/objects.ts';
import type { NotChecked } from './explanation.ts';
import type { Facts, Selection } from './facts.ts';
import { releaseNamed } from './helm-releases.ts';
import type { LiveFacts } from './live-facts.ts';
import { commandFor, shortName } from './words.ts';

/** The resources in which a name without a type is looked up. */
const searched: readonly Resource[] = [
  ...[resources.deployments, resources.statefulsets, resources.daemonsets, resources.cronjobs, resources.jobs],
  ...[resources.services, resources.ingresses, resources.pods, resources.persistentvolumeclaims],
];

const objectsIn = (facts: Facts, selection: Selection, among = searched): KubernetesObject[] =>
  among.flatMap((resource) => facts.list(resource, selection) ?? []);

const nodesAndNamespaces = (facts: Facts): KubernetesObject[] =>
  objectsIn(facts, { quiet: true }, [resources.namespaces, resources.nodes]);

/** The object that was likely meant: one with that name but another type or namespace, or else one with a similar name. */
function likelyMeant({ resource, namespace, name }: ObjectReference, facts: Facts): KubernetesObject | undefined {
  // A list of Secrets would fetch all their values.
  const ofType = /^(secrets?)?$/i.test(resource) ? undefined : facts.listByName(resource, namespace);
  const nearby = [...objectsIn(facts, { namespace: namespace || 'default' }), ...nodesAndNamespaces(facts)];
  const similar = best(ofType ?? nearby, ({ metadata }) => likeness(name, metadata?.name ?? ''));
  return nearby.find(({ metadata }) => metadata?.name === name) ?? objectsIn(facts, { name })[0] ?? similar;
}

/** Returns a gRPC error. If something was `unread`, the object is not said to be absent. */
async function lookupError(
  absent: string,
  reference: ObjectReference,
  facts: LiveFacts,
  unread?: NotChecked,
): Promise<Error> {
  const { result: meant } = await facts.settle(() => likelyMeant(reference, facts));
  const hint = meant ? `; did you mean: ${commandFor(meant, 'balsactl why', shortName(meant))}` : '';
  const code = unread ? (unread.forbidden ? grpcStatus.permissionDenied : grpcStatus.unavailable) : grpcStatus.notFound;
  const details = (unread ? `cannot search the ${unread.what}: ${unread.reason}` : absent) + hint;
  return new GrpcError(code, details);
}

/** Finds a name without a type: the namespace's objects of that name, or else a namespace, node or Helm release. */
export async function objectsNamed(reference: ObjectReference, facts: LiveFacts): Promise<ObjectReference[]> {
  const [name, namespace] = [reference.name, reference.namespace || 'default'];
  const { result, notChecked } = await facts.settle(() => {
    const found = objectsIn(facts, { namespace, name });
    const other = nodesAndNamespaces(facts).find(({ metadata }) => metadata?.name === name);
    return found.length > 0 ? found : [releaseNamed(namespace, name, facts, { quiet: true }) ?? other ?? []].flat();
  });
  if (result.length > 0) return result.map((one) => parseReference(typedName(one), undefined, namespace));
  const { result: isType } = await facts.settle(() => facts.listByName(name, namespace) !== undefined);
  if (isType) throw new UsageError(`${name}: name one object, as in ${name}/web, or none to check the whole namespace`);
  const absent = `namespace ${namespace} has no workload, pod, Service, Ingress or claim named ${name}`;
  throw await lookupError(absent, reference, facts, notChecked[0]);
}

/** The API is asked first, since a CRD may have the name `releases` too. Rejects with a gRPC error. */
export async function startObject(
  client: ControlClient,
  reference: ObjectReference,
  facts: LiveFacts,
): Promise<{ start: KubernetesObject; isServer?: true }> {
  const { resource, namespace, name } = reference;
  try {
    return { start: await get<KubernetesObject>(client, reference) };
  } catch (error) {
    if (!isNotFound(error)) throw error;
    if (/^releases?(\.helm\.sh)?$/i.test(resource)) {
      const { result, notChecked } = await facts.settle(() => releaseNamed(namespace || 'default', name, facts));
      if (result) return { start: result };
      const absent = `namespace ${namespace || 'default'} has no Helm release ${name}: helm list -A shows the releases`;
      throw await lookupError(absent, reference, facts, notChecked[0]);
    }
    const { result: servers } = await facts.settle(() =>
      /^(no|nodes?)$/i.test(resource) ? facts.serverComponents() : undefined,
    );
    if (!servers?.has(name)) throw await lookupError(errorMessage(error), reference, facts);
    return { start: { apiVersion: 'v1', kind: 'Node', metadata: { name } }, isServer: true };
  }
}
