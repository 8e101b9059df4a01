import { isApiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../../apimachinery/resource.ts';
import type { Namespace } from '../../apimachinery/types/core-v1.ts';
import { namespaces } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { ControllerContext } from '../controller-context.ts';
import { isNotServed } from '../served-resources.ts';

/** The objects left in a namespace after a deletion pass, and the errors of that pass. */
export interface RemainingContent {
  /** Remaining objects by `resource.group`. */
  readonly counts: ReadonlyMap<string, number>;
  /** How many remaining objects carry each finalizer. */
  readonly finalizers: ReadonlyMap<string, number>;
  readonly errors: readonly string[];
  /** Group versions that could not be asked for their content. */
  readonly unavailableApis: readonly string[];
  /** How long the remaining objects may reasonably take to go, in seconds. */
  readonly estimateSeconds: number;
}

/** For pods that say nothing of their grace period. */
const defaultPodGraceSeconds = 15;

/**
 * Asks for the deletion of everything in the namespace, of every kind, and counts what is still there. Pods go first, and
 * all else once they are gone: what they use, such as network policies, stays while they run.
 */
export async function deleteAllContent(
  { client, settings }: ControllerContext,
  namespace: Namespace,
): Promise<RemainingContent> {
  const unavailableApis = settings.unavailableApis();
  const resources = settings.resources().filter((resource) => !unavailableApis.includes(apiVersionOf(resource)));
  const counts = new Map<string, number>();
  const finalizers = new Map<string, number>();
  const errors: string[] = [];
  let estimateSeconds = 0;
  for (const resource of podsFirst(resources)) {
    if (!resource.namespaced || !resource.verbs.includes('delete')) continue;
    try {
      const remaining = await deleteResource(client, resource, namespace);
      if (remaining.length === 0) continue;
      counts.set(groupResource(resource), remaining.length);
      for (const object of remaining) {
        for (const finalizer of object.metadata?.finalizers ?? []) {
          finalizers.set(finalizer, (finalizers.get(finalizer) ?? 0) + 1);
        }
        if (isPods(resource)) {
          const grace = object.metadata?.deletionGracePeriodSeconds ?? defaultPodGraceSeconds;
          estimateSeconds = Math.max(estimateSeconds, grace);
        }
      }
      if (isPods(resource)) break;
    } catch (error) {
      // A kind that is not served (any more) has nothing in the namespace.
      if (isNotServed(error)) continue;
      errors.push(
        `unexpected items still remain in namespace: ${namespace.metadata.name} for gvr: ${gvr(resource)}: ${errorMessage(error)}`,
      );
      if (isPods(resource)) break;
    }
  }
  return { counts, finalizers, errors, unavailableApis, estimateSeconds };
}

function podsFirst(resources: readonly Resource[]): Resource[] {
  return [...resources].sort((a, b) => Number(isPods(b)) - Number(isPods(a)));
}

function isPods(resource: Resource): boolean {
  return resource.group === '' && resource.resource === 'pods';
}

/** Returns the objects that remain. */
async function deleteResource(
  client: ApiClient,
  resource: Resource,
  { metadata }: Namespace,
): Promise<KubernetesObject[]> {
  const { name: namespace = '', uid } = metadata;
  const canList = resource.verbs.includes('list');
  const before = canList ? await listMetadata(client, resource, namespace) : [];
  if (canList && before.length === 0) return [];
  // Somebody may have removed the finalizer, and created the namespace again.
  const latest = await client.get(namespaces, { name: namespace });
  if (latest.metadata.uid !== uid) throw new Error('another namespace has this name now');
  if (!(await deleteCollection(client, resource, namespace))) {
    for (const object of before) {
      const key = { namespace, name: object.metadata?.name ?? '' };
      await unlessNotFound(client.delete(resource, key, { propagationPolicy: 'Background' }));
    }
  }
  return canList ? listMetadata(client, resource, namespace) : [];
}

/** Returns false if the resource does not support it. */
async function deleteCollection(client: ApiClient, resource: Resource, namespace: string): Promise<boolean> {
  if (!resource.verbs.includes('deletecollection')) return false;
  try {
    await client.deleteCollection(resource, { namespace }, { propagationPolicy: 'Background' });
    return true;
  } catch (error) {
    if (isApiError(error, 'NotFound') || isNotServed(error)) return false;
    throw error;
  }
}

async function listMetadata(client: ApiClient, resource: Resource, namespace: string): Promise<KubernetesObject[]> {
  return (await client.list(resource, { namespace, metadataOnly: true })).items;
}

function groupResource(resource: Resource): string {
  return `${resource.resource}.${resource.group}`;
}

function gvr(resource: Resource): string {
  return `${apiVersionOf(resource)}, Resource=${resource.resource}`;
}
