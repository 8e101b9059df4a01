// The deletion of a local-path volume that is Released, and has the reclaim policy Delete:
//
// 1. If the volume is replicated, the controller gives each copy the fate `Delete`, and waits until
//    the copy on the volume's own node is gone.
// 2. The controller sets the volume's annotation `balsa.io/delete-directory: <volume uid>/<claim
//    uid>`, and names the volume in the Node's annotation `balsa.io/volumes-to-delete`. The
//    finalizer `balsa.io/local-path-directory` keeps the object meanwhile.
// 3. The node reads the volume, checks that request and the reclaim policy, moves the directory
//    to the trash, and sets `status.reason: DirectoryRemoved` (node/disk/reclaim.ts). It deletes the identity
//    file last, because that file tells a removed directory from an absent disk.
// 4. The controller deletes the object when the directory and all copies are gone, or when the
//    nodes that still have them are gone (`#areNodesGone`).
import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import { stableStringify } from '../../../apimachinery/hash.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { nodes, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { Informer } from '../../../client/informer.ts';
import { isSilent } from '../../../node-loss/rules/node-loss.ts';
import { operationOf } from '../../operations/rules/operation.ts';
import { withAllCopiesToDelete, withRemainingCopiesKept } from '../../replication/leader/delete-copies.ts';
import { replicationOf } from '../../replication/rules/record.ts';
import {
  deleteRequestAnnotation,
  deleteRequestFor,
  directoryRemoved,
  hasDeleteRequest,
  localPathFinalizer,
  localPathOf,
  usesDirectory,
  volumesToDeleteAnnotation,
} from '../rules/volume.ts';
import type { ProvisionerContext } from './provisioner-context.ts';

/** How long the deletion of a volume waits for a Node that no longer exists. A deleted Node may register again. */
const missingNodeTimeoutMs = 120_000;
/**
 * How long the deletion of a replicated volume waits for nodes that are down. Such a volume is meant to outlive a node, so
 * nobody need ever repair or remove that one. A node that returns later keeps its copy, and reports it as orphaned.
 */
const downNodeTimeoutMs = 600_000;
const recheckMs = 20_000;
/** The most volumes to delete that a Node lists at once, which keeps the object small. The rest follow as these are deleted. */
const maxToldVolumes = 200;
const orderIndex = 'local-path-order';

const toldTo = ({ metadata }: Node): string => metadata.annotations?.[volumesToDeleteAnnotation] ?? '';

const otherFinalizers = ({ metadata }: PersistentVolume): string[] =>
  (metadata.finalizers ?? []).filter((one) => one !== localPathFinalizer);

/** The controller's part in deleting a local-path volume: asks its node to remove the directory, then deletes the object. */
export class LocalPathReclaimer {
  readonly #context: ProvisionerContext;
  readonly #nodes: Informer<Node>;
  readonly #volumes: Informer<PersistentVolume>;
  readonly #recheck: (volume: string, afterMs: number) => void;
  /** Since when no node has been there to delete what is left of each volume, by the volume's name, in elapsed milliseconds. */
  readonly #nodeMissingSince = new Map<string, number>();

  constructor(context: ProvisionerContext, recheck: (volume: string, afterMs: number) => void) {
    this.#context = context;
    this.#recheck = recheck;
    const nodeQueue = context.reconciler('local_path_nodes', 1, (name) => this.#tellNode(name));
    const nodeChanged = ({ metadata }: Node): void => nodeQueue.add(metadata.name ?? '');
    this.#nodes = context.watch(nodes, {
      onAdd: nodeChanged,
      onUpdate: (node, old) => {
        if (toldTo(node) !== toldTo(old) || node.metadata.uid !== old.metadata.uid) nodeChanged(node);
      },
    });
    const volumeChanged = (volume: PersistentVolume): void => {
      const node = localPathOf(volume)?.node;
      if (node !== undefined) nodeQueue.add(node);
    };
    this.#volumes = context.watch(persistentvolumes, {
      onAdd: volumeChanged,
      onUpdate: volumeChanged,
      onDelete: (volume) => {
        this.#nodeMissingSince.delete(volume.metadata.name ?? '');
        volumeChanged(volume);
      },
    });
    this.#volumes.addIndex(orderIndex, (volume) => (hasDeleteRequest(volume) ? [localPathOf(volume)?.node ?? ''] : []));
  }

  async #tellNode(name: string): Promise<void> {
    const node = this.#nodes.lister.get(name);
    const ordered = this.#volumes.lister.byIndex(orderIndex, name).map(({ metadata }) => metadata.name);
    const value = ordered.sort().slice(0, maxToldVolumes).join();
    if (node === undefined || toldTo(node) === value) return;
    const patch = { metadata: { annotations: { [volumesToDeleteAnnotation]: value === '' ? null : value } } };
    await unlessNotFound(this.#context.client.patch(nodes, { name }, patch, { type: 'merge' }));
  }

  /** Brings the finalizer and the deletion request in line with the volume's spec. Returns whether it changed the object. */
  async updateMetadata(volume: PersistentVolume): Promise<boolean> {
    const { metadata, spec } = volume;
    const local = localPathOf(volume);
    const isHeld = metadata.finalizers?.includes(localPathFinalizer) === true;
    if (local === undefined && !isHeld) return false;
    const deletes = local !== undefined && spec.persistentVolumeReclaimPolicy === 'Delete';
    // The finalizer is removed from a volume that is terminating and unbound. Such a volume can no longer be bound, so
    // it is never released, and the finalizer would keep it for ever.
    const isUnbound = !spec.claimRef?.uid || ['Pending', 'Available'].includes(volume.status?.phase ?? '');
    const hold = deletes && (volume.metadata.deletionTimestamp === undefined || (isHeld && !isUnbound));
    const { [deleteRequestAnnotation]: order, ...annotations } = metadata.annotations ?? {};
    const next = {
      ...metadata,
      ...(hold !== isHeld && { finalizers: [...otherFinalizers(volume), ...(hold ? [localPathFinalizer] : [])] }),
      ...(order !== undefined && !hasDeleteRequest(volume) && { annotations }),
    };
    if (stableStringify(next) === stableStringify(metadata)) return false;
    await this.#update(volume, next);
    return true;
  }

  /**
   * Takes the next step in deleting a Released volume. Each write carries the resourceVersion that was read, so it
   * fails if the reclaim policy has been changed meanwhile.
   */
  async reclaim(volume: PersistentVolume): Promise<void> {
    const local = localPathOf(volume);
    if (local === undefined) return;
    if (volume.spec.persistentVolumeReclaimPolicy !== 'Delete') {
      const kept = withRemainingCopiesKept(volume);
      return kept && this.#update(volume, kept.metadata);
    }

    const { copies = [], formerCopies = [] } = replicationOf(volume) ?? {};
    const isRemoved = volume.status?.reason === directoryRemoved;
    const remaining = [...(isRemoved ? [] : [local]), ...copies, ...formerCopies];
    if (remaining.length === 0) return this.#delete(volume);
    this.#recheck(local.volume, recheckMs);
    const holders = remaining.map(({ node }) => node);
    if (this.#areNodesGone(volume, holders)) {
      for (const { node, path } of remaining)
        this.#warn(volume, `node ${node} is gone: the directory ${path} stays on its disk`);
      return this.#delete(volume);
    }

    // An operation in flight must be undone before the volume is deleted.
    if (operationOf(volume) !== undefined) return;
    // On the volume's own node the copy goes first, because it is mounted below the volume's path.
    const copiesOrdered = withAllCopiesToDelete(volume);
    const isNodeAtWork = hasDeleteRequest(volume) || formerCopies.some(({ node }) => node === local.node);
    if (copiesOrdered === undefined && isNodeAtWork) return;
    const { items } = await this.#context.client.list(persistentvolumes);
    const other = items.find((one) => one.metadata.name !== local.volume && usesDirectory(one, local.path));
    if (other !== undefined) return this.#warn(volume, `the volume ${other.metadata.name} uses ${local.path} too`);
    const annotations = { ...volume.metadata.annotations, [deleteRequestAnnotation]: deleteRequestFor(volume) };
    await this.#update(volume, copiesOrdered?.metadata ?? { ...volume.metadata, annotations });
  }

  #areNodesGone(volume: PersistentVolume, names: readonly string[]): boolean {
    const existing = names.flatMap((name) => this.#nodes.lister.get(name) ?? []);
    const waitsForEver = replicationOf(volume) === undefined;
    if (existing.some((node) => waitsForEver || !isSilent(node))) {
      this.#nodeMissingSince.delete(keyOf(volume));
      return false;
    }
    const now = this.#context.clock.elapsed();
    const since = this.#nodeMissingSince.get(keyOf(volume)) ?? now;
    this.#nodeMissingSince.set(keyOf(volume), since);
    return now - since >= (existing.length === 0 ? missingNodeTimeoutMs : downNodeTimeoutMs);
  }

  /**
   * Deletes the object first, and removes the finalizer in a later call. In the other order, `updateMetadata` would add
   * the finalizer again, because the volume would not be terminating yet.
   */
  async #delete(volume: PersistentVolume): Promise<void> {
    const { uid = '', resourceVersion = '', finalizers = [] } = volume.metadata;
    if (volume.metadata.deletionTimestamp === undefined) {
      const options = { preconditions: { uid, resourceVersion } };
      await unlessNotFound(this.#context.client.delete(persistentvolumes, { name: keyOf(volume) }, options));
    } else if (finalizers.includes(localPathFinalizer))
      await this.#update(volume, { ...volume.metadata, finalizers: otherFinalizers(volume) });
  }

  async #update(volume: PersistentVolume, metadata: PersistentVolume['metadata']): Promise<void> {
    await unlessNotFound(this.#context.client.update(persistentvolumes, { ...volume, metadata }));
  }

  #warn(volume: PersistentVolume, message: string): void {
    this.#context.event(persistentvolumes, volume, 'Warning', 'VolumeFailedDelete', message);
  }
}
