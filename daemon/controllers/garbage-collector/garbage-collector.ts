import { isApiError, isTooLate } from '../../apimachinery/api-error.ts';
import { pathSegment } from '../../apimachinery/name-syntax.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { OwnerReference } from '../../apimachinery/types/meta-v1.ts';
import type { WorkQueue } from '../../client/work-queue.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { ControllerContext } from '../controller-context.ts';
import { DeletedNamespaces } from '../namespace/deleted-namespaces.ts';
import { objectKey } from '../object-key.ts';
import { builtInResources, isNotServed } from '../served-resources.ts';
import { refersTo } from '../workload/owner-reference.ts';
import { isTerminating } from '../workload/pod-state.ts';
import { GraphBuilder } from './graph-builder.ts';
import { blocks, foregroundFinalizer, type GraphNode, nodeOf, OwnerGraph, orphanFinalizer } from './owner-graph.ts';

const resyncMs = 30_000;
/** Between two checks of dependents that no feed follows. */
const unlistedPollMs = 1_000;
const resyncKey = 'resync';

/** Deletes objects whose owners are gone, orphans dependents on request, and finishes foreground deletions. */
export function startGarbageCollector(context: ControllerContext, workers: number): void {
  new GarbageCollector(context, workers);
}

/** `waiting`: the owner waits for its dependents to go. `unknown`: the reference cannot be looked up. */
type OwnerState = 'solid' | 'dangling' | 'waiting' | 'unknown';

type Coordinates = Pick<GraphNode, 'resource' | 'namespace' | 'name' | 'uid'>;

/** The graph chooses what to check. Each write rests on fresh reads, and carries the version that was read. */
class GarbageCollector {
  readonly #context: ControllerContext;
  readonly #graph = new OwnerGraph();
  readonly #builder: GraphBuilder;
  readonly #toDelete: WorkQueue;
  /** The objects that have had the event OwnerRefInvalidNamespace. */
  readonly #reported = new WeakSet<GraphNode>();

  constructor(context: ControllerContext, workers: number) {
    this.#context = context;
    const deletedNamespaces = new DeletedNamespaces(context);
    this.#toDelete = this.#reconciler('garbage_collector_attempt_to_delete', workers, async (node) => {
      if (node.beingDeleted || !deletedNamespaces.postpone(this.#toDelete, node.uid, node.namespace))
        await this.#attempt(node);
    });
    const toOrphan = this.#reconciler('garbage_collector_attempt_to_orphan', workers, (node) => this.#orphan(node));
    this.#builder = new GraphBuilder(context, this.#graph, (work) => {
      for (const uid of work.toDelete) this.#toDelete.add(uid);
      for (const uid of work.toOrphan) toOrphan.add(uid);
    });
    const resync = context.reconciler('garbage_collector_resync', 1, async () => {
      resync.addAfter(resyncKey, resyncMs);
      this.#builder.resync();
    });
    resync.add(resyncKey);
  }

  #reconciler(name: string, workers: number, reconcile: (node: GraphNode) => Promise<void>): WorkQueue {
    const queue = this.#context.reconciler(name, workers, async (uid) => {
      await this.#builder.listed;
      const node = this.#graph.get(uid);
      try {
        if (node !== undefined) await reconcile(node);
      } catch (error) {
        // Caps the backoff: no event tells that an API is back.
        queue.addAfter(uid, resyncMs);
        throw error;
      }
    });
    return queue;
  }

  async #attempt(node: GraphNode): Promise<void> {
    if (node.deletingDependents) return this.#finishForeground(node);
    if (node.beingDeleted || this.#graph.hasSolidOwners(node)) return;
    const latest = await this.#fetch(node);
    if (latest === undefined || isTerminating(latest)) return;
    const references = latest.metadata?.ownerReferences ?? [];
    const states: OwnerState[] = [];
    for (const reference of references) {
      this.#reportInvalidNamespace(node, latest, reference);
      states.push(await this.#ownerState(node, reference));
    }
    const solid = references.filter((_, index) => states[index] === 'solid');
    if (states.includes('unknown') || solid.length === references.length) {
      // No feed may ever show this owner, or its deletion.
      this.#toDelete.addAfter(node.uid, resyncMs);
    } else if (solid.length > 0) {
      await this.#patch(node.resource, latest, { ownerReferences: solid });
    } else {
      await this.#delete(node, latest, states.includes('waiting'));
    }
  }

  /** The live object; undefined when it is gone, or another one has its name. */
  async #fetch({ resource, namespace, name, uid }: Coordinates): Promise<KubernetesObject | undefined> {
    try {
      const object = await this.#context.client.get(resource, resource.namespaced ? { namespace, name } : { name });
      if (!object.metadata?.uid) throw new Error(`the API returned ${resource.kind} ${name} without a UID`);
      return object.metadata.uid === uid ? object : undefined;
    } catch (error) {
      if (isApiError(error, 'NotFound') && !isNotServed(error)) return undefined;
      throw error;
    }
  }

  async #ownerState(node: GraphNode, reference: OwnerReference): Promise<OwnerState> {
    const { name, uid } = reference;
    const isReferred = (resource: Resource): boolean => refersTo(reference, resource);
    const resource = builtInResources.find(isReferred) ?? this.#context.settings.resources().find(isReferred);
    // A deleted CRD's objects are gone too, and the API can no longer be asked about them.
    if (resource === undefined) return node.deletedOwners?.includes(uid) ? 'dangling' : 'unknown';
    if (resource.namespaced && node.namespace === undefined) return 'unknown';
    // A name such as `..` would make the collector read another path, with its own rights.
    if (pathSegment(name).length > 0) return 'unknown';
    this.#builder.follow(resource);
    const owner = await this.#fetch({ resource, namespace: node.namespace, name, uid });
    if (owner === undefined) return 'dangling';
    return isTerminating(owner) && hasFinalizer(owner, foregroundFinalizer) ? 'waiting' : 'solid';
  }

  #reportInvalidNamespace(node: GraphNode, latest: KubernetesObject, reference: OwnerReference): void {
    const { apiVersion, kind, name, uid } = reference;
    const { namespace = '' } = node;
    if ((this.#graph.get(uid)?.namespace ?? namespace) === namespace || this.#reported.has(node)) return;
    this.#reported.add(node);
    const message = `ownerRef [${apiVersion}/${kind}, namespace: ${namespace}, name: ${name}, uid: ${uid}] does not exist in namespace "${namespace}"`;
    this.#context.event(node.resource, latest, 'Warning', 'OwnerRefInvalidNamespace', message);
  }

  async #delete(node: GraphNode, latest: KubernetesObject, ownerWaits: boolean): Promise<void> {
    const { resource, namespace, name, uid } = node;
    const awaited = ownerWaits ? this.#graph.dependentsOf(uid) : [];
    let current = latest;
    if (awaited.some((dependent) => dependent.deletingDependents)) {
      // The owners may form a cycle, in which each would wait for the next.
      const ownerReferences = latest.metadata?.ownerReferences?.map((reference) =>
        reference.blockOwnerDeletion === true ? { ...reference, blockOwnerDeletion: false } : reference,
      );
      current = await this.#patch(resource, latest, { ownerReferences });
    }
    this.#context.logger.debug({ resource: resource.resource, namespace, name }, 'deleting');
    await this.#context.client.delete(resource, objectKey(latest), {
      propagationPolicy: awaited.length > 0 ? 'Foreground' : policyOf(latest),
      // The object may have been orphaned or adopted while its owners were read.
      preconditions: { uid, resourceVersion: current.metadata?.resourceVersion },
    });
  }

  async #finishForeground(owner: GraphNode): Promise<void> {
    if (this.#graph.dependentsOf(owner.uid).some((dependent) => blocks(dependent, owner))) return;
    let isBlocked = false;
    for (const resource of this.#builder.incompleteResources()) {
      this.#builder.follow(resource);
      for (const dependent of await this.#listDependents(resource, owner)) {
        // The dependent stays out of the graph, because no feed would report its deletion.
        const node = nodeOf(resource, dependent);
        isBlocked ||= blocks(node, owner);
        if (!node.beingDeleted) await this.#attempt(node);
      }
    }
    if (isBlocked) this.#toDelete.addAfter(owner.uid, unlistedPollMs);
    else await this.#removeFinalizer(owner, foregroundFinalizer);
  }

  /** Lists the dependents afresh: one that the graph lacks would keep its reference, and be deleted once it is seen. */
  async #orphan(owner: GraphNode): Promise<void> {
    const latest = await this.#fetch(owner);
    if (latest === undefined || !hasFinalizer(latest, orphanFinalizer)) return;
    try {
      const [unavailable] = this.#context.settings.unavailableApis();
      if (unavailable !== undefined) throw new Error(`${unavailable} is unavailable: repair or delete its APIService`);
      for (const resource of this.#builder.resources()) {
        for (const dependent of await this.#listDependents(resource, owner))
          await this.#release(resource, dependent, owner);
      }
    } catch (error) {
      if (!isTooLate(error)) {
        const message = `Cannot orphan the dependents: ${errorMessage(error)}`;
        this.#context.event(owner.resource, latest, 'Warning', 'FailedOrphanDependents', message);
      }
      throw error;
    }
    await this.#removeFinalizer(owner, orphanFinalizer);
  }

  async #release(resource: Resource, listed: KubernetesObject, owner: GraphNode): Promise<void> {
    const { namespace, name = '', uid = '' } = listed.metadata ?? {};
    const latest = await this.#fetch({ resource, namespace, name, uid });
    if (latest === undefined) return;
    const ownerReferences = latest.metadata?.ownerReferences?.filter((reference) => reference.uid !== owner.uid);
    await this.#patch(resource, latest, { ownerReferences });
  }

  async #listDependents(resource: Resource, { namespace, uid }: GraphNode): Promise<KubernetesObject[]> {
    if (namespace !== undefined && !resource.namespaced) return [];
    try {
      const { items } = await this.#context.client.list(resource, { namespace, metadataOnly: true });
      return items.filter(({ metadata }) => metadata?.ownerReferences?.some((reference) => reference.uid === uid));
    } catch (error) {
      // The built-in table has alpha and beta resources that the API does not serve.
      if (isNotServed(error) && builtInResources.includes(resource)) return [];
      throw error;
    }
  }

  async #removeFinalizer(node: GraphNode, finalizer: string): Promise<void> {
    const latest = await this.#fetch(node);
    if (latest === undefined || !hasFinalizer(latest, finalizer)) return;
    const finalizers = latest.metadata?.finalizers?.filter((entry) => entry !== finalizer);
    await this.#patch(node.resource, latest, { finalizers });
  }

  /** Fails if the object has changed since it was read, so that the queue tries again. */
  #patch(resource: Resource, latest: KubernetesObject, metadata: object): Promise<KubernetesObject> {
    const { resourceVersion, uid } = latest.metadata ?? {};
    const patch = { metadata: { ...metadata, resourceVersion, uid } };
    return this.#context.client.patch(resource, objectKey(latest), patch, { type: 'merge' });
  }
}

function hasFinalizer({ metadata }: KubernetesObject, finalizer: string): boolean {
  return metadata?.finalizers?.includes(finalizer) === true;
}

function policyOf(object: KubernetesObject): 'Orphan' | 'Foreground' | 'Background' {
  if (hasFinalizer(object, orphanFinalizer)) return 'Orphan';
  return hasFinalizer(object, foregroundFinalizer) ? 'Foreground' : 'Background';
}
