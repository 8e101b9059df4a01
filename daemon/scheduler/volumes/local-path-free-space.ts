// Whether a node has free space for a pod's new local-path volumes. docs/guide/storage.md has the rules.

import { dirname, resolve } from 'node:path';
import type { Node, PersistentVolumeClaim } from '../../apimachinery/types/core-v1.ts';
import type { StorageClass } from '../../apimachinery/types/storage-v1.ts';
import { classOf, selectedNode } from '../../apimachinery/volume-match.ts';
import { type DiskFreeSpace, diskOf, disksOf, freeSpaceTolerance } from '../../volumes/directories/rules/free-space.ts';
import { imageBytesFor } from '../../volumes/directories/rules/image-size.ts';
import { bytesOf, enforcesSize, sizeOf } from '../../volumes/directories/rules/size.ts';
import {
  classDirectoryOf,
  generationOf,
  isLocalPathClass,
  localPathOf,
  localPathRootOf,
} from '../../volumes/directories/rules/volume.ts';
import {
  classEnforcesSize,
  replicatesVolumes,
  whyClusterCannotReplicate,
  whyNodeTakesNoCopy,
} from '../../volumes/replication/rules/placement.ts';
import { replicationOf } from '../../volumes/replication/rules/record.ts';
import { whyNodeHoldsNoCopy } from '../../volumes/replication/rules/report.ts';
import type { NodeInfo } from '../node-info.ts';
import { type Cycle, type Rejection, rejection } from '../plugin.ts';

/** For this long after its creation, a volume's whole requested size counts as taken, because its pod may still be filling it. */
const fillingMs = 300_000;
/** How long after a class is created pods wait for the nodes to measure its path. */
const measuringMs = 30_000;

const noRoom = rejection('node(s) did not have enough free storage for a volume of enforced size', true, 'NoFirmRoom');
const failingDisk = rejection('node(s) had a full or failing disk for a new volume', true, 'FailingDisk');
const holdsNoCopy = rejection('node(s) lack DRBD, which a replicated volume needs', true, 'HoldsNoCopy');
const noSecondNode = rejection(
  'a replicated volume needs a second node with enough free storage',
  true,
  'NoSecondCopy',
);

/** The disk space that one volume is going to take. */
interface Demand {
  /** The directory of volumes. Undefined means the node's default directory. */
  readonly directory: string | undefined;
  readonly bytes: number;
  /** True if the volume has an enforced size and is not made yet, so it needs all of this space. */
  readonly isFirm: boolean;
}

/** A disk of a node, and the space that the pod's claims need on it. */
export interface DiskDemand {
  readonly disk: DiskFreeSpace;
  readonly claims: readonly PersistentVolumeClaim[];
  readonly bytes: number;
  /** The bytes that the volumes with an enforced size need. */
  readonly firmBytes: number;
  /** The space left for volumes with an enforced size, after subtracting those that are placed but not yet created. */
  readonly firmRoomBytes: number;
  /** The space that other volumes, placed just now, are going to take. */
  readonly placedBytes: number;
}

function localClassOf({ listers }: Cycle, claim: PersistentVolumeClaim): StorageClass | undefined {
  const storageClass = listers.storageClasses.lister.get(classOf(claim));
  return storageClass !== undefined && isLocalPathClass(storageClass) ? storageClass : undefined;
}

const demandOf = (claim: PersistentVolumeClaim, storageClass: StorageClass): Demand => ({
  directory: classDirectoryOf(storageClass),
  bytes: bytesOf(claim.spec.resources?.requests?.['storage']),
  isFirm: classEnforcesSize(storageClass),
});

const chosenNodeOf = ({ cache }: Cycle, claim: PersistentVolumeClaim): string | undefined =>
  cache.assumedBindings.of(claim)?.nodeName ?? claim.metadata.annotations?.[selectedNode];

/** Returns, by node, the new volumes whose space the node's report of free space may not include yet. */
function placedDemands(cycle: Cycle): Map<string, Demand[]> {
  const { volumes, claims } = cycle.listers;
  const placed = new Map<string, Demand[]>();
  const add = (node: string, demand: Demand): unknown => placed.get(node)?.push(demand) ?? placed.set(node, [demand]);
  const since = Date.parse(cycle.pod.pod.metadata.creationTimestamp ?? '') - fillingMs;
  for (const volume of volumes.lister.list()) {
    const isFirm = enforcesSize(volume) && generationOf(volume) === 0;
    const counts = isFirm || Date.parse(volume.metadata.creationTimestamp ?? '') >= since;
    const local = counts && volume.status?.phase !== 'Released' ? localPathOf(volume) : undefined;
    if (local !== undefined) add(local.node, { directory: dirname(local.path), bytes: sizeOf(volume), isFirm });
    const copy = replicationOf(volume)?.copies.find(({ state }) => state === 'New');
    if (copy !== undefined) add(copy.node, { directory: dirname(copy.path), bytes: sizeOf(volume), isFirm: true });
  }
  for (const claim of claims.lister.list()) {
    const node = claim.spec.volumeName ? undefined : chosenNodeOf(cycle, claim);
    if (node === undefined || volumes.lister.get(`pvc-${claim.metadata.uid}`) !== undefined) continue;
    const storageClass = localClassOf(cycle, claim);
    const getsNewVolume = cycle.cache.assumedBindings.of(claim)?.volume === undefined;
    if (storageClass !== undefined && getsNewVolume) add(node, demandOf(claim, storageClass));
  }
  return placed;
}

const total = (demands: readonly Demand[]): number => demands.reduce((sum, { bytes }) => sum + bytes, 0);
/**
 * Sums the space for the volumes with an enforced size. Each is counted as a file-backed volume, which takes more space
 * than one with a quota, because the node may have to use that kind.
 */
const firm = (demands: readonly Demand[]): number =>
  demands.reduce((sum, { bytes, isFirm }) => sum + (isFirm ? imageBytesFor(bytes) : 0), 0);

export const lacksFirmRoom = ({ firmBytes, firmRoomBytes }: DiskDemand): boolean => firmBytes > firmRoomBytes;

/** Scores a disk: 1 if all volumes fit, and above 0.5 if the pod's own claims fit. More free space scores higher. */
function rankOf({ disk: { freeBytes }, bytes, placedBytes }: DiskDemand): number {
  const share = freeBytes / Math.max(1, bytes + placedBytes);
  // The score rises in steps. Otherwise a few more free bytes on one node would outweigh the pod's scheduling preferences.
  return share >= 1 ? 1 : 2 ** Math.floor(Math.log2(share)) / 2 + (freeBytes >= Math.max(1, bytes) ? 0.5 : 0);
}

const isReachable = ({ taints }: NodeInfo): boolean =>
  !taints.some(({ key }) => key === 'node.kubernetes.io/unreachable' || key === 'node.kubernetes.io/not-ready');

/** The claims of one pod that get a local-path volume wherever the pod goes. */
export class NewLocalVolumes {
  readonly #cycle: Cycle;
  readonly #classes: ReadonlyMap<PersistentVolumeClaim, StorageClass>;
  /** By the names of the replicated claims: the nodes that could take their copies, or why there are no two. */
  readonly #copyHolders = new Map<string, readonly NodeInfo[] | Rejection>();
  #placed: ReadonlyMap<string, readonly Demand[]> | undefined;

  /** Undefined if none of the unbound `claims` gets a local-path volume. */
  static of(cycle: Cycle, claims: readonly PersistentVolumeClaim[]): NewLocalVolumes | undefined {
    const classes = claims.flatMap((claim) => {
      const storageClass = chosenNodeOf(cycle, claim) === undefined ? localClassOf(cycle, claim) : undefined;
      return storageClass === undefined ? [] : [[claim, storageClass] as const];
    });
    return classes.length === 0 ? undefined : new NewLocalVolumes(cycle, new Map(classes));
  }

  private constructor(cycle: Cycle, classes: ReadonlyMap<PersistentVolumeClaim, StorageClass>) {
    this.#cycle = cycle;
    this.#classes = classes;
  }

  /**
   * Makes the pod wait until the nodes have measured the free space at the path of a new StorageClass. A class is often
   * applied together with its first claim, which would otherwise be placed without regard to free space.
   */
  whyTooEarly(): Rejection | undefined {
    const { nodes } = this.#cycle.cache;
    for (const [claim, storageClass] of this.#classes) {
      const { directory, isFirm } = demandOf(claim, storageClass);
      const isNew = Date.now() - Date.parse(storageClass.metadata.creationTimestamp ?? '') < measuringMs;
      if (directory === undefined || !isNew || (nodes.length === 1 && !isFirm)) continue;
      const isMeasuring = (node: Node | undefined) => node && disksOf(node) && !diskOf(node, directory);
      if (nodes.some((info) => isReachable(info) && isMeasuring(info.node)))
        return rejection(
          `waiting for the nodes to measure their free storage in ${resolve('/', directory)}`,
          true,
          'Measuring',
        );
    }
    return undefined;
  }

  /**
   * Returns the space that the new local-path volumes among `claims` need on each disk. Disks that the node does not
   * report are left out.
   */
  demandsOn({ node, name }: NodeInfo, claims: readonly PersistentVolumeClaim[]): DiskDemand[] {
    if (node === undefined) return [];
    const diskFor = ({ directory = localPathRootOf(node) ?? '' }: Demand) => diskOf(node, directory);
    const wanted = claims.flatMap((claim) => {
      const storageClass = this.#classes.get(claim);
      return storageClass === undefined ? [] : [{ ...demandOf(claim, storageClass), claim }];
    });
    return (disksOf(node) ?? []).flatMap((disk) => {
      const own = wanted.filter((demand) => diskFor(demand) === disk);
      if (own.length === 0) return [];
      this.#placed ??= placedDemands(this.#cycle);
      const others = (this.#placed.get(name) ?? []).filter((demand) => diskFor(demand) === disk);
      return {
        disk,
        claims: own.map(({ claim }) => claim),
        bytes: total(own),
        firmBytes: firm(own),
        firmRoomBytes: Math.max(0, disk.freeBytes * (1 - freeSpaceTolerance) - firm(others)),
        placedBytes: total(others),
      };
    });
  }

  /** Why one of `claims` cannot have its volume, or its enforced size, on the node. */
  whyNotOn(info: NodeInfo, claims: readonly PersistentVolumeClaim[]): Rejection | undefined {
    const isFaulty = ({ fault }: DiskFreeSpace): boolean => fault !== undefined;
    if (
      info.node &&
      disksOf(info.node)?.some(isFaulty) &&
      this.demandsOn(info, claims).some(({ disk }) => isFaulty(disk))
    )
      return failingDisk;
    if (!claims.some((claim) => classEnforcesSize(this.#classes.get(claim)))) return undefined;
    return this.demandsOn(info, claims).some(lacksFirmRoom) ? noRoom : this.#whyNotReplicatedFrom(info, claims);
  }

  #whyNotReplicatedFrom(info: NodeInfo, claims: readonly PersistentVolumeClaim[]): Rejection | undefined {
    const replicated = claims.filter((claim) => replicatesVolumes(this.#classes.get(claim)));
    if (replicated.length === 0) return undefined;

    const key = replicated.map(({ metadata }) => metadata.name).join();
    const holders = this.#copyHolders.getOrInsertComputed(key, () => this.#findCopyHolders(replicated));
    if ('reasons' in holders) return holders;
    if (info.node === undefined || whyNodeHoldsNoCopy(info.node) !== undefined) return holdsNoCopy;
    return holders.some(({ name }) => name !== info.name) ? undefined : noSecondNode;
  }

  #findCopyHolders(claims: readonly PersistentVolumeClaim[]): readonly NodeInfo[] | Rejection {
    const infos = this.#cycle.cache.nodes;
    const nodes = infos.flatMap(({ node }) => node ?? []);
    const classes = claims.map((claim) => this.#classes.get(claim));
    const obstacle = classes.map((storageClass) => whyClusterCannotReplicate(nodes, storageClass)).find(Boolean);
    if (obstacle !== undefined) return rejection(obstacle, true, 'NoSecondCopy');

    const isUnusable = (demand: DiskDemand): boolean => lacksFirmRoom(demand) || demand.disk.fault !== undefined;
    return infos
      .filter(
        ({ node }) => node && classes.every((storageClass) => whyNodeTakesNoCopy(node, storageClass) === undefined),
      )
      .filter((info) => !this.demandsOn(info, claims).some(isUnusable));
  }

  rank(node: NodeInfo, claims: readonly PersistentVolumeClaim[]): number {
    return Math.min(1, ...this.demandsOn(node, claims).map(rankOf));
  }
}
