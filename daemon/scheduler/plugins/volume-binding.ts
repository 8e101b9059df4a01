import { claimNameOf, ownershipProblem } from '../../apimachinery/attached-volume.ts';
import { labelSelectorMatcher } from '../../apimachinery/label-selector.ts';
import { parseQuantity, unitsOf } from '../../apimachinery/quantity.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../apimachinery/types/core-v1.ts';
import type { CSIStorageCapacity, StorageClass } from '../../apimachinery/types/storage-v1.ts';
import {
  allowsNode,
  availableVolumes,
  classOf,
  isBound,
  noProvisioner,
  requestOf,
  reservedVolume,
  selectedNode,
} from '../../apimachinery/volume-match.ts';
import { nodeMatchesVolume } from '../../volumes/directories/rules/node-match.ts';
import { blockingOperationOf, describeOperation } from '../../volumes/operations/rules/operation.ts';
import { nextNodeOf } from '../../volumes/replication/rules/placement.ts';
import type { NodeInfo } from '../node-info.ts';
import {
  type Cycle,
  type NodeFilter,
  type NodeScorer,
  type Rejection,
  type Reservation,
  rejection,
  type SchedulerPlugin,
} from '../plugin.ts';
import type { ClaimBinding } from '../volumes/assumed-bindings.ts';
import { reserveBindings } from '../volumes/bind-volumes.ts';
import { NewLocalVolumes } from '../volumes/local-path-free-space.ts';

const nodeConflict = rejection("node(s) didn't match PersistentVolume's node affinity", true);
const bindConflict = rejection("node(s) didn't find available persistent volumes to bind", true);
const notEnoughSpace = rejection('node(s) did not have enough free storage', true);
const noVolume = rejection('node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)', true);
const unboundImmediate = rejection('pod has unbound immediate PersistentVolumeClaims', true);

/** A claim that is bound to, or provisioned for, the node that is chosen. */
interface DelayedClaim {
  readonly claim: PersistentVolumeClaim;
  /** The existing volumes that it may get, best first. */
  readonly volumes: readonly PersistentVolume[];
  mayProvisionOn(nodeName: string): boolean;
}

interface Claims {
  readonly bound: readonly PersistentVolumeClaim[];
  /** Smallest first. */
  readonly delayed: readonly DelayedClaim[];
}

const storageClassOf = ({ listers }: Cycle, claim: PersistentVolumeClaim): StorageClass | undefined =>
  listers.storageClasses.lister.get(classOf(claim));

/** The pod's claims, each once, or why one cannot be used. */
function usableClaims({ pod: { pod, namespace }, listers }: Cycle): PersistentVolumeClaim[] | string {
  const claims = new Set<PersistentVolumeClaim>();
  for (const volume of pod.spec.volumes ?? []) {
    const name = claimNameOf(pod.metadata.name ?? '', volume);
    if (name === undefined) continue;
    const claim = listers.claims.lister.get(`${namespace}/${name}`);
    const subject = `persistentvolumeclaim "${name}"`;
    if (claim === undefined)
      return volume.ephemeral
        ? `waiting for ephemeral volume controller to create the ${subject}`
        : `${subject} not found`;
    if (claim.status?.phase === 'Lost')
      return `${subject} bound to non-existent persistentvolume "${claim.spec.volumeName ?? ''}"`;
    if (claim.metadata.deletionTimestamp !== undefined) return `${subject} is being deleted`;
    const problem = ownershipProblem(pod, volume, claim);
    if (problem !== undefined) return problem;
    claims.add(claim);
  }
  return [...claims];
}

/** The pod's claims by what is to be done with them, or why there is no use in looking at nodes yet. */
function claimsOf(cycle: Cycle): Claims | Rejection {
  const claims = usableClaims(cycle);
  if (typeof claims === 'string') return rejection(claims, true);
  const unbound = claims.filter((claim) => !isBound(claim)).sort((a, b) => requestOf(a).compare(requestOf(b)));
  const isDelayed = (claim: PersistentVolumeClaim): boolean =>
    !claim.spec.volumeName && storageClassOf(cycle, claim)?.volumeBindingMode === 'WaitForFirstConsumer';
  if (!unbound.every(isDelayed)) return unboundImmediate;
  for (const claim of claims) {
    const volume = cycle.listers.volumes.lister.get(claim.spec.volumeName ?? '');
    const blocking = volume && blockingOperationOf(volume);
    if (blocking !== undefined)
      return rejection(`persistentvolumeclaim "${claim.metadata.name}" ${describeOperation(blocking)}`, true);
    const nextNode = volume && nextNodeOf(volume);
    if (nextNode !== undefined)
      return rejection(
        `persistentvolumeclaim "${claim.metadata.name}" is being switched to its copy on node ${nextNode}`,
        true,
        'Switching',
      );
  }
  return { bound: claims.filter(isBound), delayed: unbound.map((claim) => choicesFor(cycle, claim)) };
}

function choicesFor({ cache, listers }: Cycle, claim: PersistentVolumeClaim): DelayedClaim {
  const assumed = cache.assumedBindings.of(claim);
  if (assumed?.volume !== undefined) return { claim, volumes: [assumed.volume], mayProvisionOn: () => false };
  const selected = assumed?.nodeName ?? claim.metadata.annotations?.[selectedNode];
  if (selected !== undefined) return { claim, volumes: [], mayProvisionOn: (name) => name === selected };
  const all = listers.volumes.lister.list();
  const reserved = reservedVolume(claim, all);
  if (reserved !== undefined) return { claim, volumes: [reserved], mayProvisionOn: () => false };
  const volumes = availableVolumes(claim, all).filter((volume) => !cache.assumedBindings.isTaken(volume));
  return { claim, volumes, mayProvisionOn: () => true };
}

const isReachable = (volume: PersistentVolume, { node }: NodeInfo): boolean =>
  node !== undefined && nodeMatchesVolume(node, volume);

/** Why the claim cannot get a new volume on the node. */
function whyNotProvisioned(cycle: Cycle, claim: PersistentVolumeClaim, node: NodeInfo): Rejection | undefined {
  const storageClass = storageClassOf(cycle, claim);
  if (storageClass === undefined || storageClass.provisioner === noProvisioner) {
    return bindConflict;
  }
  if (!allowsNode(storageClass, node.node)) return bindConflict;
  return storageFor(cycle, claim, node) === 'none' ? notEnoughSpace : undefined;
}

/** Finds the claim room in the capacity that a CSI driver publishes. A driver that publishes none is assumed to have enough. */
function storageFor(
  cycle: Cycle,
  claim: PersistentVolumeClaim,
  node: NodeInfo,
): CSIStorageCapacity | 'unpublished' | 'none' {
  const { csiDrivers, storageCapacities } = cycle.listers;
  const request = claim.spec?.resources?.requests?.['storage'];
  const driver = csiDrivers.lister.get(storageClassOf(cycle, claim)?.provisioner ?? '');
  if (request === undefined || driver?.spec.storageCapacity !== true) return 'unpublished';

  const wanted = parseQuantity(request);
  const found = storageCapacities.lister.list().find(({ storageClassName, nodeTopology, ...room }) => {
    const largest = room.maximumVolumeSize ?? room.capacity;
    return (
      storageClassName === classOf(claim) &&
      largest !== undefined &&
      parseQuantity(largest).compare(wanted) >= 0 &&
      nodeTopology !== undefined &&
      labelSelectorMatcher(nodeTopology).matches(node.node?.metadata.labels)
    );
  });
  return found ?? 'none';
}

/** How each delayed claim would get a volume on the node, or why one could not. */
function bindingsOn(cycle: Cycle, { delayed }: Claims, node: NodeInfo): ClaimBinding[] | Rejection {
  const bindings: ClaimBinding[] = [];
  for (const { claim, volumes, mayProvisionOn } of delayed) {
    const volume = volumes.find((one) => isReachable(one, node) && !bindings.some((other) => other.volume === one));
    if (volume === undefined) {
      const problem = mayProvisionOn(node.name) ? whyNotProvisioned(cycle, claim, node) : bindConflict;
      if (problem !== undefined) return problem;
    }
    bindings.push({ claim, volume, nodeName: node.name });
  }
  return bindings;
}

function whyNotReachable({ listers }: Cycle, { bound }: Claims, node: NodeInfo): Rejection | undefined {
  for (const claim of bound) {
    const volume = listers.volumes.lister.get(claim.spec.volumeName ?? '');
    if (volume === undefined) return noVolume;
    if (!isReachable(volume, node)) return nodeConflict;
  }
  return undefined;
}

/** The claims that get a new volume. */
const provisioned = (bindings: readonly ClaimBinding[] | Rejection): PersistentVolumeClaim[] =>
  'reasons' in bindings ? [] : bindings.flatMap(({ claim, volume }) => (volume === undefined ? claim : []));

function volumeFilter(cycle: Cycle): NodeFilter | Rejection | undefined {
  if (cycle.pod.claims.length === 0) return undefined;
  const claims = claimsOf(cycle);
  if ('reasons' in claims) return claims;
  const local = NewLocalVolumes.of(
    cycle,
    claims.delayed.map(({ claim }) => claim),
  );
  return (
    local?.whyTooEarly() ?? {
      filter(node) {
        const unreachable = whyNotReachable(cycle, claims, node);
        const bindings = bindingsOn(cycle, claims, node);
        if ('reasons' in bindings)
          return unreachable ? { ...bindings, reasons: [...unreachable.reasons, ...bindings.reasons] } : bindings;
        return unreachable ?? local?.whyNotOn(node, provisioned(bindings));
      },
      ...(local && { rank: (node: NodeInfo) => local.rank(node, provisioned(bindingsOn(cycle, claims, node))) }),
    }
  );
}

/**
 * The percentage of storage that the claims leave free, averaged over their classes. Existing volumes decide if a claim gets
 * one. Otherwise the published capacity does, which the claims of a class share.
 */
function freeShare(cycle: Cycle, bindings: readonly ClaimBinding[], node: NodeInfo): number {
  const existing = bindings.filter(({ volume }) => volume !== undefined);
  const classes = new Map<string, { requested: number; capacity: number }>();
  for (const { claim, volume } of existing.length > 0 ? existing : bindings) {
    const storage = volume === undefined ? storageFor(cycle, claim, node) : undefined;
    if (typeof storage === 'string') continue;
    const sums = classes.getOrInsert(classOf(claim), { requested: 0, capacity: 0 });
    sums.requested += unitsOf(claim.spec.resources?.requests?.['storage']);
    if (storage === undefined) sums.capacity += unitsOf(volume?.spec.capacity?.['storage']);
    else sums.capacity = unitsOf(storage.capacity);
  }

  let total = 0;
  for (const { requested, capacity } of classes.values())
    if (requested < capacity) total += 100 - Math.floor((100 * requested) / capacity);
  return Math.round(total / Math.max(1, classes.size));
}

function volumeScorer(cycle: Cycle): NodeScorer | undefined {
  if (cycle.pod.claims.length === 0) return undefined;
  const claims = claimsOf(cycle);
  if ('reasons' in claims || claims.delayed.length === 0) return undefined;
  return {
    score(node) {
      const bindings = bindingsOn(cycle, claims, node);
      return 'reasons' in bindings ? 0 : freeShare(cycle, bindings, node);
    },
  };
}

function reserveVolumes(cycle: Cycle, node: NodeInfo): Reservation | undefined {
  if (cycle.pod.claims.length === 0) return undefined;
  const claims = claimsOf(cycle);
  const bindings = 'reasons' in claims ? claims : bindingsOn(cycle, claims, node);
  if ('reasons' in bindings) throw new Error(bindings.reasons.join(', '));
  return bindings.length === 0 ? undefined : reserveBindings(cycle, bindings);
}

/** Bound claims tie the pod to where their volumes are; claims that wait for a consumer are bound for the node chosen. */
export const volumeBinding: SchedulerPlugin = {
  name: 'VolumeBinding',
  weight: 1,
  interests: [{ on: ['VolumeChange', 'NodeAdd', 'NodeUpdate'] }],
  filterFor: volumeFilter,
  scorerFor: volumeScorer,
  reserve: reserveVolumes,
};
