import { equalJson } from '../../apimachinery/json-value.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { OwnerReference } from '../../apimachinery/types/meta-v1.ts';
import { refersTo } from '../workload/owner-reference.ts';

export const orphanFinalizer = 'orphan';
export const foregroundFinalizer = 'foregroundDeletion';

/** An object as far as ownership goes. Kept for every object of the cluster, so it holds no more than that. */
export interface GraphNode {
  readonly uid: string;
  resource: Resource;
  namespace: string | undefined;
  name: string;
  owners: readonly OwnerReference[];
  /** UIDs of its owners whose deletion a watch has reported. */
  deletedOwners?: readonly string[];
  beingDeleted: boolean;
  /** Being deleted in the foreground: goes when the dependents that block it have gone. */
  deletingDependents: boolean;
  /** Being deleted, and waits for its dependents to be let go. */
  orphaning: boolean;
}

const noOwners: readonly OwnerReference[] = [];

/** The work that follows a change of the graph: objects to check for deletion, and owners whose dependents are to be orphaned. */
export interface GraphWork {
  readonly toDelete: Set<string>;
  readonly toOrphan: Set<string>;
}

/** Whether the reference leads from the dependent to this owner. A copy in another namespace has the right UID, but does not. */
function resolvesTo(dependent: GraphNode, reference: OwnerReference, owner: GraphNode): boolean {
  return (
    reference.uid === owner.uid &&
    reference.name === owner.name &&
    refersTo(reference, owner.resource) &&
    (owner.namespace === undefined || owner.namespace === dependent.namespace)
  );
}

export function blocks(node: GraphNode, owner: GraphNode): boolean {
  return node.owners.some((reference) => reference.blockOwnerDeletion === true && resolvesTo(node, reference, owner));
}

/** The graph of owner references in the whole cluster, as far as it has been seen. Nodes come from objects only, never from references. */
export class OwnerGraph {
  readonly #nodes = new Map<string, GraphNode>();
  /** By the UID in their reference, whether or not that owner has been seen. */
  readonly #dependents = new Map<string, Set<GraphNode>>();

  get(uid: string): GraphNode | undefined {
    return this.#nodes.get(uid);
  }

  dependentsOf(uid: string): GraphNode[] {
    return [...(this.#dependents.get(uid) ?? [])];
  }

  /** Every owner has been seen where its reference says, and none waits for the node to go. */
  hasSolidOwners(node: GraphNode): boolean {
    return node.owners.every((reference) => {
      const owner = this.#nodes.get(reference.uid);
      return owner !== undefined && !owner.deletingDependents && resolvesTo(node, reference, owner);
    });
  }

  /** An object was seen, for the first time or changed. */
  upsert(resource: Resource, object: KubernetesObject): GraphWork {
    const work: GraphWork = { toDelete: new Set(), toOrphan: new Set() };
    const seen = nodeOf(resource, object);
    const { uid } = seen;
    const known = this.#nodes.get(uid);
    if (seen.orphaning && !known?.orphaning) work.toOrphan.add(uid);
    if (seen.deletingDependents && !known?.deletingDependents) {
      work.toDelete.add(uid);
      for (const dependent of this.dependentsOf(uid)) work.toDelete.add(dependent.uid);
    }
    const node = known ?? { ...seen, owners: noOwners };
    this.#setOwners(node, seen.owners, work);
    this.#nodes.set(uid, Object.assign(node, seen));
    if (!node.beingDeleted && !this.hasSolidOwners(node)) work.toDelete.add(uid);
    return work;
  }

  /** `wasDeleted`: a watch reported the deletion. */
  remove(uid: string, wasDeleted: boolean): GraphWork {
    const work: GraphWork = { toDelete: new Set(), toOrphan: new Set() };
    const node = this.#nodes.get(uid);
    if (node === undefined) return work;
    this.#nodes.delete(uid);
    this.#setOwners(node, noOwners, work);
    for (const dependent of this.dependentsOf(uid)) {
      work.toDelete.add(dependent.uid);
      if (wasDeleted && dependent.owners.some((reference) => resolvesTo(dependent, reference, node))) {
        dependent.deletedOwners = [...(dependent.deletedOwners ?? []), uid];
      }
    }
    return work;
  }

  #setOwners(node: GraphNode, owners: readonly OwnerReference[], work: GraphWork): void {
    if (equalJson(node.owners, owners)) return;
    for (const { uid } of node.owners) {
      const siblings = this.#dependents.get(uid);
      siblings?.delete(node);
      if (siblings?.size === 0) this.#dependents.delete(uid);
      if (this.#nodes.get(uid)?.deletingDependents) work.toDelete.add(uid);
    }
    node.owners = owners;
    node.deletedOwners &&= node.deletedOwners.filter((uid) => owners.some((reference) => reference.uid === uid));
    for (const { uid } of owners) this.#dependents.getOrInsertComputed(uid, () => new Set<GraphNode>()).add(node);
  }
}

export function nodeOf(resource: Resource, { metadata = {} }: KubernetesObject): GraphNode {
  const beingDeleted = Boolean(metadata.deletionTimestamp);
  return {
    uid: metadata.uid ?? '',
    resource,
    namespace: metadata.namespace || undefined,
    name: metadata.name ?? '',
    owners: metadata.ownerReferences ?? noOwners,
    beingDeleted,
    deletingDependents: beingDeleted && metadata.finalizers?.includes(foregroundFinalizer) === true,
    orphaning: beingDeleted && metadata.finalizers?.includes(orphanFinalizer) === true,
  };
}
