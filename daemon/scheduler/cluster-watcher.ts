import { isPodTerminal } from '../apimachinery/conditions.ts';
import { equalJson } from '../apimachinery/json-value.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import type { Node, Pod } from '../apimachinery/types/core-v1.ts';
import type { ResourceClaim } from '../apimachinery/types/resource-v1.ts';
import type { Informer } from '../client/informer.ts';
import { nodeLossOf } from '../node-loss/rules/node-loss.ts';
import { freeSpaceAnnotation } from '../volumes/directories/rules/free-space.ts';
import { drbdAnnotation } from '../volumes/replication/rules/report.ts';
import type { ClusterEventKind } from './cluster-event.ts';
import type { NominatedPods } from './nominated-pods.ts';
import { podInfoOf } from './pod-info.ts';
import { areSiblings, awaitsReplacement } from './replacements.ts';
import type { SchedulerCache } from './scheduler-cache.ts';
import type { SchedulerListers } from './scheduler-listers.ts';
import type { SchedulingQueue } from './scheduling-queue.ts';

/** Pods that ask for another scheduler are left to it. */
export const schedulerName = 'default-scheduler';

export interface ClusterWatcherOptions {
  readonly cache: SchedulerCache;
  readonly nominated: NominatedPods;
  readonly listers: SchedulerListers;
  readonly queue: SchedulingQueue;
  readonly nodeInformer: Informer<Node>;
  readonly podInformer: Informer<Pod>;
}

/** Feeds the cache and the queue with what the informers see. Returns the function that ends it. */
export function watchCluster(options: ClusterWatcherOptions): () => void {
  const { cache, queue, nominated, nodeInformer, podInformer, listers } = options;
  const volumeChange = {
    onAdd: () => queue.handle({ kind: 'VolumeChange' }),
    onUpdate: () => queue.handle({ kind: 'VolumeChange' }),
    // A limit or a demand for capacity ends with its CSINode or CSIDriver.
    onDelete: () => queue.handle({ kind: 'VolumeChange' }),
  };
  const namespaceChange = (): void => queue.handle({ kind: 'NamespaceChange' });
  const deviceChange = (): void => queue.handle({ kind: 'DeviceChange' });
  const claimChange = (claim: ResourceClaim, old?: ResourceClaim): void => {
    cache.assumedClaims.expire(listers.resourceClaims.lister);
    queue.handle({ kind: 'ResourceClaimChange', key: keyOf(claim) });
    const before = old?.status?.allocation;
    if (before !== undefined && !equalJson(before, claim.status?.allocation)) deviceChange();
  };
  nominated.onRelease = ({ pod }) => queue.handle({ kind: 'AssignedPodDelete', pod });
  const unsubscribe = [
    nodeInformer.addHandler(nodeHandler(options)),
    // Placed pods first: a pod that waits is tried against what is really there.
    podInformer.addHandler(podHandler(options)),
    listers.claims.addHandler(volumeChange),
    listers.volumes.addHandler(volumeChange),
    listers.storageClasses.addHandler(volumeChange),
    listers.volumeAttachments.addHandler({ onDelete: volumeChange.onUpdate }),
    listers.csiNodes.addHandler(volumeChange),
    listers.csiDrivers.addHandler(volumeChange),
    listers.storageCapacities.addHandler(volumeChange),
    listers.resourceClaims.addHandler({ onAdd: claimChange, onUpdate: claimChange, onDelete: deviceChange }),
    listers.resourceSlices.addHandler({ onAdd: deviceChange, onUpdate: deviceChange, onDelete: deviceChange }),
    listers.deviceClasses.addHandler({ onAdd: deviceChange, onUpdate: deviceChange }),
    listers.deviceTaintRules.addHandler({
      onUpdate(rule, old) {
        if (!equalJson(rule.spec, old.spec)) deviceChange();
      },
      onDelete: deviceChange,
    }),
    listers.namespaces.addHandler({
      onAdd: namespaceChange,
      onUpdate(namespace, old) {
        if (!equalJson(namespace.metadata.labels, old.metadata.labels)) namespaceChange();
      },
      onDelete: ({ metadata }) => cache.counts.forgetNamespace(metadata.name ?? ''),
    }),
  ];
  return () => {
    for (const remove of unsubscribe) {
      remove();
    }
  };
}

function nodeHandler({ cache, nominated, queue }: ClusterWatcherOptions) {
  // Pods nominated to a lost node are scheduled again, because their preemption victims may never terminate.
  const retryNominated = (node: Node, cause: ClusterEventKind): void => {
    for (const { uid } of nominated.on(node.metadata.name ?? '')) queue.retry(uid, cause);
  };
  return {
    onAdd(node: Node): void {
      cache.setNode(node);
      queue.handle({ kind: 'NodeAdd', node });
    },
    onUpdate(node: Node, old: Node): void {
      cache.setNode(node);
      if (schedulesOtherwise(node, old)) {
        queue.handle({ kind: 'NodeUpdate', node, old });
        retryNominated(node, 'NodeUpdate');
      } else if (!equalJson(node.metadata.annotations, old.metadata.annotations)) {
        queue.handle({ kind: 'PluginChange' });
        const hasChanged = (key: string): boolean =>
          node.metadata.annotations?.[key] !== old.metadata.annotations?.[key];
        if (hasChanged(freeSpaceAnnotation) || hasChanged(drbdAnnotation)) queue.handle({ kind: 'VolumeChange' });
      }
    },
    onDelete(node: Node): void {
      cache.removeNode(node.metadata.name ?? '');
      queue.handle({ kind: 'NodeDelete', node });
      retryNominated(node, 'NodeDelete');
    },
  };
}

/** Follows changes of `status.nominatedNodeName`, unless the scheduler has decided otherwise since. */
function followNomination({ cache, nominated }: ClusterWatcherOptions, pod: Pod, old: Pod | undefined): void {
  const info = podInfoOf(pod);
  if (cache.nodeNameOf(info.uid) !== undefined) return;
  const held = nominated.nodeOf(info.uid);
  const nodeName = held === (old?.status?.nominatedNodeName || undefined) ? pod.status?.nominatedNodeName : held;
  // A change of the pod's labels or requests may also let other pods fit.
  if (held !== undefined && (!nodeName || (old !== undefined && frees(pod, old)))) nominated.delete(info.uid);
  if (nodeName) nominated.set(info, nodeName);
}

function podHandler(options: ClusterWatcherOptions) {
  const { cache, nominated, queue } = options;
  const placed = (pod: Pod): boolean => Boolean(pod.spec.nodeName) && !isPodTerminal(pod);
  const waiting = (pod: Pod): boolean =>
    !pod.spec.nodeName && !isPodTerminal(pod) && (pod.spec.schedulerName ?? schedulerName) === schedulerName;
  const drop = (pod: Pod): void => {
    const { uid } = podInfoOf(pod);
    queue.delete(uid);
    nominated.delete(uid);
    const counted = cache.placementOf(uid);
    if (counted !== undefined) {
      cache.removePod(uid);
      queue.handle({ kind: 'AssignedPodDelete', pod: counted.info.pod });
    }
  };
  const arrive = (pod: Pod): void => {
    const info = podInfoOf(pod);
    queue.delete(info.uid);
    nominated.delete(info.uid);
    const assumed = cache.placementOf(info.uid);
    cache.setPod(pod);
    if (assumed !== undefined && (assumed.nodeName !== pod.spec.nodeName || frees(pod, assumed.info.pod))) {
      queue.handle({ kind: 'AssignedPodDelete', pod: assumed.info.pod });
    }
    queue.handle({ kind: 'AssignedPodAdd', pod });
  };
  const wait = (pod: Pod, old: Pod | undefined): void => {
    const info = podInfoOf(pod);
    if (cache.nodeNameOf(info.uid) !== undefined && !queue.has(info.uid)) {
      // Already bound; this version of it is merely older.
      return;
    }
    if (pod.metadata.deletionTimestamp !== undefined) {
      queue.delete(info.uid);
      nominated.delete(info.uid);
      return;
    }
    followNomination(options, pod, old);
    if (old === undefined) {
      queue.add(pod);
    } else {
      queue.update(pod, old);
    }
  };
  // Once the old pod has gone, its replacement may preempt like any other pod.
  const retryReplacements = (old: Pod): void => {
    for (const pod of options.podInformer.lister.list(old.metadata.namespace))
      if (waiting(pod) && areSiblings(pod, old)) queue.retry(podInfoOf(pod).uid, 'AssignedPodDelete');
  };
  return {
    onAdd(pod: Pod): void {
      if (placed(pod)) {
        arrive(pod);
      } else if (waiting(pod)) {
        wait(pod, undefined);
      }
    },
    onUpdate(pod: Pod, old: Pod): void {
      if (placed(pod)) {
        if (placed(old)) {
          cache.setPod(pod);
          if (frees(pod, old)) {
            queue.handle({ kind: 'AssignedPodUpdate', pod, old });
          }
        } else {
          arrive(pod);
        }
      } else if (waiting(pod)) {
        wait(pod, old);
      } else {
        drop(pod);
      }
      if (awaitsReplacement(old) && !awaitsReplacement(pod)) retryReplacements(old);
    },
    onDelete(pod: Pod): void {
      drop(pod);
      if (awaitsReplacement(pod)) retryReplacements(pod);
    },
  };
}

/** Whether a change of a placed pod can matter to others: its labels, its requests, or that it is leaving. */
function frees(pod: Pod, old: Pod): boolean {
  const now = podInfoOf(pod).requests;
  const before = podInfoOf(old).requests;
  return (
    now.milliCpu !== before.milliCpu ||
    now.memory !== before.memory ||
    pod.metadata.deletionTimestamp !== old.metadata.deletionTimestamp ||
    !equalJson(pod.metadata.labels, old.metadata.labels)
  );
}

/** Heartbeats change nodes all the time; these are the changes that scheduling knows of. */
function schedulesOtherwise(node: Node, old: Node): boolean {
  const view = ({ metadata, spec, status }: Node): string =>
    JSON.stringify([
      metadata.labels,
      spec?.taints,
      spec?.unschedulable,
      status?.allocatable,
      status?.declaredFeatures,
      status?.nodeInfo?.kubeletVersion,
    ]);
  return view(node) !== view(old) || nodeLossOf(node) !== nodeLossOf(old);
}
