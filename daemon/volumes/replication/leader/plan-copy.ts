// Decides when a replicated volume gets a new second copy, and where.
//
// A second copy goes to the node that has the pod's other copies, or else to a node where the pod
// could run, preferably in another zone. Each new leader counts the times of `copyNeeds` anew.
import { basename, dirname, join } from 'node:path';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { StorageClass } from '../../../apimachinery/types/storage-v1.ts';
import { diskOf, freeSpaceTolerance } from '../../directories/rules/free-space.ts';
import { imageBytesFor } from '../../directories/rules/image-size.ts';
import { sizeOf } from '../../directories/rules/size.ts';
import { classDirectoryOf, localPathRootOf, volumesDirectoryIn } from '../../directories/rules/volume.ts';
import { whyPodCannotFollow } from '../../operations/rules/move-target.ts';
import { operationOf } from '../../operations/rules/operation.ts';
import { type ClusterView, siblingsOf } from '../rules/cluster-view.ts';
import { doCopiesDiffer } from '../rules/differences.ts';
import { lastingTaintsOf, whyPodAvoids } from '../rules/following-pods.ts';
import { misplacedCopyOf } from '../rules/misplaced-copy.ts';
import { describeRefusals, isNodeUp, isOutOfService, whyNodeTakesNoCopy } from '../rules/placement.ts';
import { replicationPorts } from '../rules/ports.ts';
import { type Copy, copyOn, peerOf, type Replication, replicationOf } from '../rules/record.ts';
import { copyReportPrefix, reportOf } from '../rules/report.ts';
import { isLeftBehind } from '../rules/transitions.ts';

/** Each reason for a new copy, and how long it must have lasted. */
export const copyNeeds = {
  noCopy: { afterMs: 0, text: 'the volume has one copy' },
  nodeGivenUp: { afterMs: 0, text: "the other copy's node is deleted or out of service" },
  misplaced: { afterMs: 0, text: "it has the copies of the pod's other claims" },
  /** A disk may be mounted a little after its node has started. */
  filesGone: { afterMs: 30_000, text: "the other copy's files are gone" },
  /** A node that returns needs only the changed blocks. */
  away: { afterMs: 600_000, text: 'the other copy has been away for 10 minutes' },
} as const;
export type CopyNeed = keyof typeof copyNeeds;

const zoneLabel = 'topology.kubernetes.io/zone';

function hasSource(volume: PersistentVolume, record: Replication, view: ClusterView): boolean {
  // While the primary is away, an outdated copy may be all that is left.
  const isCurrent = ['Seed', 'Current'].includes(copyOn(record, record.primary)?.state ?? '');
  // The commit of an operation begins a new record.
  return isCurrent && isNodeUp(view.node(record.primary)) && (operationOf(volume)?.type ?? 'Backup') === 'Backup';
}

export function copyNeedOf(volume: PersistentVolume, record: Replication, view: ClusterView): CopyNeed | undefined {
  if (!hasSource(volume, record, view)) return undefined;

  const peer = peerOf(record, record.primary);
  if (peer === undefined) return 'noCopy';
  if (!isLeftBehind(peer)) return undefined;
  const node = view.node(peer.node);
  if (node === undefined || isOutOfService(node)) return 'nodeGivenUp';
  // A new copy would end the warning, and with it the user's choice.
  if (doCopiesDiffer(volume, record)) return undefined;
  if (misplacedCopyOf(volume, record)?.isMoving) return 'misplaced';

  const hasReported = isNodeUp(node) && volume.metadata.annotations?.[copyReportPrefix + peer.id] !== undefined;
  const hasNoFiles = hasReported && reportOf(volume, peer).decisionsOnDisk === undefined;
  return peer.state === 'Outdated' && hasNoFiles ? 'filesGone' : 'away';
}

export interface CopyFacts {
  readonly volume: PersistentVolume;
  readonly record: Replication;
  readonly need: CopyNeed;
  readonly storageClass: StorageClass | undefined;
  /** All volumes, freshly read: a cache may lack the copy that was placed last. */
  readonly volumes: readonly PersistentVolume[];
  readonly view: ClusterView;
  /** The only node that is wanted. */
  readonly onlyNode?: string | undefined;
}

export interface CopyPlace {
  readonly node: string;
  readonly path: string;
  readonly port: number;
  /** Why the copy protects the data, but no pod will fail over to it. */
  readonly caveat: string | undefined;
}

/** Where the volumes already have copies. */
type PlacedCopy = Copy & { readonly volume: PersistentVolume; readonly port: number | undefined };

function placedCopiesOf(volume: PersistentVolume): PlacedCopy[] {
  const record = replicationOf(volume);
  return record?.copies.map((copy) => ({ ...copy, volume, port: record.port })) ?? [];
}

const bytesFor = (volumes: readonly PersistentVolume[]): number =>
  volumes.reduce((sum, volume) => sum + imageBytesFor(sizeOf(volume)), 0);

/** The space that is left once the node has made the copies that it still has to make. */
function roomOn(node: Node, directory: string, placed: readonly PlacedCopy[]): number {
  const disk = diskOf(node, directory);
  if (disk === undefined || disk.fault !== undefined) return 0;
  const unmade = placed.filter(
    (copy) => copy.node === keyOf(node) && copy.state === 'New' && diskOf(node, dirname(copy.path)) === disk,
  );
  return disk.freeBytes * (1 - freeSpaceTolerance) - bytesFor(unmade.map(({ volume }) => volume));
}

/** The port of the copy that is replaced counts as taken, because its node may still call it. */
function freePort(nodes: readonly string[], placed: readonly PlacedCopy[]): number | undefined {
  const taken = new Set(placed.filter(({ node }) => nodes.includes(node)).map(({ port }) => port));
  for (let port = replicationPorts.first; port <= replicationPorts.last; port++) if (!taken.has(port)) return port;
  return undefined;
}

/** Applies the preferences in order. One that no node meets is ignored. */
function preferred(nodes: readonly Node[], preferences: readonly ((node: Node) => boolean)[]): readonly Node[] {
  return preferences.reduce((left, isBetter) => (left.some(isBetter) ? left.filter(isBetter) : left), nodes);
}

/** Returns the place for the new copy, or why there is none. */
export function placeCopy(facts: CopyFacts): CopyPlace | string {
  const { volume, record, need, storageClass, volumes, view, onlyNode } = facts;
  const pods = view.podsOf(volume);
  const placed = volumes.flatMap(placedCopiesOf);
  const leaving = peerOf(record, record.primary)?.node;
  const siblingNames = siblingsOf(volume, view).map(keyOf);
  const siblingCopies = placed.filter((copy) => siblingNames.includes(keyOf(copy.volume)));
  const siblings = [...new Set(siblingCopies.map((copy) => copy.volume))];
  const everything = view.surroundings();
  const surroundings = { ...everything, pods: everything.pods.filter((pod) => !pods.includes(pod)) };

  const ofClass = volumesDirectoryIn(classDirectoryOf(storageClass), copyOn(record, record.primary)?.path);
  const directoryOn = (node: Node): string => ofClass ?? localPathRootOf(node) ?? '';
  const room = (node: Node): number => roomOn(node, directoryOn(node), placed);
  const whyPodsAvoid = (node: Node): string | undefined => pods.map((pod) => whyPodAvoids(pod, node)).find(Boolean);
  const hasSibling = (node: Node): boolean =>
    siblingCopies.some((copy) => copy.node === keyOf(node) && (copy.node !== leaving || !isLeftBehind(copy)));
  const hasNeighbour = (node: Node): boolean =>
    placed.some(
      (copy) =>
        copy.node === keyOf(node) &&
        copy.volume.spec.claimRef?.namespace === volume.spec.claimRef?.namespace &&
        replicationOf(copy.volume)?.primary === record.primary,
    );
  const hadCopy = (node: Node): boolean =>
    keyOf(node) === leaving || (record.formerCopies ?? []).some((copy) => copy.node === keyOf(node));
  const whyNotOn = (node: Node): string | undefined => {
    const name = keyOf(node);
    const refusal = whyNodeTakesNoCopy(node, storageClass);
    if (refusal !== undefined) return refusal;
    if (room(node) < bytesFor([volume])) return `node ${name} has too little free space in ${directoryOn(node)}`;
    if (freePort([record.primary, name], placed) === undefined) return `node ${name} has no free replication port`;
    // If a copy fails on a node that is up, the cause may be the primary's. Copies must not pile up then.
    const mayFailAgain = need === 'away' && isNodeUp(view.node(leaving ?? '')) && hadCopy(node);
    return mayFailAgain ? `node ${name} keeps an earlier copy` : undefined;
  };

  // A copy stays where it is made, so it waits for a node to which the pods can fail over, if the cluster has one.
  const others = [...surroundings.nodes.values()].filter(
    (node) =>
      keyOf(node) !== record.primary && !isOutOfService(node) && (keyOf(node) !== leaving || need === 'filesGone'),
  );
  const wanted = onlyNode
    ? others.filter((node) => keyOf(node) === onlyNode)
    : preferred(others, [hasSibling, (node) => whyPodsAvoid(node) === undefined]);
  const usable = wanted.filter((node) => whyNotOn(node) === undefined).sort((a, b) => room(b) - room(a));
  const zone = view.node(record.primary)?.metadata.labels?.[zoneLabel];
  const [node] = preferred(usable, [
    (node) => room(node) >= bytesFor([volume, ...siblings]),
    (node) => pods.every((pod) => whyPodCannotFollow(pod, node, surroundings) === undefined),
    // Between two pods, nothing says which claims belong together.
    (node) => pods.length > 0 || hasNeighbour(node),
    (node) => !hadCopy(node),
    (node) => pods.length > 0 || lastingTaintsOf(node).length === 0,
    (node) => node.metadata.labels?.[zoneLabel] !== zone,
  ]);
  if (node === undefined) return describeRefusals(wanted.flatMap((node) => whyNotOn(node) ?? []));

  return {
    node: keyOf(node),
    path: join(directoryOn(node), basename(copyOn(record, record.primary)!.path)),
    port: freePort([record.primary, keyOf(node)], placed)!,
    caveat: whyPodsAvoid(node),
  };
}

/** Why the second copy cannot be replaced by a new one on `onlyNode` now. */
export function whyCopyCannotMove(facts: CopyFacts): string | undefined {
  const { volume, record, view } = facts;
  const claim = `claim ${volume.spec.claimRef?.name}`;
  if (!hasSource(volume, record, view)) return `${claim} is busy, or its primary copy is not available`;
  if (doCopiesDiffer(volume, record)) return `the copies of ${claim} differ`;
  const place = placeCopy(facts);
  return typeof place === 'string' ? place : undefined;
}
