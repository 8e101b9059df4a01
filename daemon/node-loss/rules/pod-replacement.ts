// A pod with this condition goes on serving while its ReplicaSet starts another, and is deleted once that one is
// available. It is a condition, because a pod template could hand an annotation to every replacement.

import { temporaryVolumesOf } from '../../apimachinery/balsa/pod-losses.ts';
import { findCondition } from '../../apimachinery/conditions.ts';
import { tolerates } from '../../apimachinery/taints.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  Pod,
  PodSpec,
  Toleration,
  Volume,
} from '../../apimachinery/types/core-v1.ts';
import {
  deploymentOf,
  reasonsToRunOnce,
  replicaSetOf,
  type WorkloadLookups,
  whyNoSurge,
  whyRunsOnce,
} from './run-twice.ts';

export const replacementCondition = 'ReplacementRequested';

/** The condition's reason. The leader withdraws a `NodeDrain` request unless the node is cordoned. */
const replacementReasons = ['NodeLost', 'NodeDrain', 'NodeShutdown', 'Respread'] as const;
export type ReplacementReason = (typeof replacementReasons)[number];

export function replacementReasonOf(pod: Pod): ReplacementReason | undefined {
  const condition = findCondition(pod.status?.conditions, replacementCondition);
  return condition?.status === 'True' ? replacementReasons.find((reason) => reason === condition.reason) : undefined;
}

export const isBeingReplaced = (pod: Pod): boolean => replacementReasonOf(pod) !== undefined;

/** A strategic merge patch of the pod's status that requests its replacement. Without a reason, it withdraws the request. */
export function replacementPatch(pod: Pod, reason: ReplacementReason | undefined, now = new Date()): object {
  const fields = reason ? { status: 'True', reason, lastTransitionTime: formatTime(now) } : { $patch: 'delete' };
  return { metadata: { uid: pod.metadata.uid }, status: { conditions: [{ type: replacementCondition, ...fields }] } };
}

/** Why a pod keeps Kubernetes' rules. Each text follows the pod's name. */
export const replacementObstacles = {
  ...reasonsToRunOnce,
  LocalVolume: 'has a volume that stays on its node',
  SingleWriterVolume: 'has a volume that allows one writer',
  PinnedToNode: 'is tied to its node by nodeName',
  OwnToleration: 'has its own toleration for a lost node',
  TemporaryFiles: 'would lose the files in a temporary volume',
} as const;
export type ReplacementObstacle = keyof typeof replacementObstacles;

/** An object that is not found counts against the replacement. */
export interface ReplacementLookups extends WorkloadLookups {
  claim(namespace: string, name: string): PersistentVolumeClaim | null | undefined;
  volume(name: string): PersistentVolume | null | undefined;
}

/** Kubernetes' defaults. An owner who has set a longer time wants pods to wait for their node. */
export const standardNodeTimes = { tolerationSeconds: 300, monitorGraceMs: 50_000 };

/**
 * Returns undefined if the pod may run beside its replacement, and that replacement can work on another node. Whether it
 * fits there is the scheduler's question.
 */
export function whyNotReplaceable(
  pod: Pod,
  lookups: ReplacementLookups,
  reason: ReplacementReason = 'NodeLost',
): ReplacementObstacle | undefined {
  const reasonToRunOnce = whyRunsOnce(pod, lookups);
  const set = replicaSetOf(pod, lookups);
  if (set === undefined) return reasonToRunOnce;

  for (const volume of pod.spec.volumes ?? []) {
    const obstacle = volumeObstacle(pod, volume, lookups);
    if (obstacle !== undefined) return obstacle;
  }
  if (reason === 'Respread' && temporaryVolumesOf(pod.spec) !== '') return 'TemporaryFiles';

  // Admission gives every pod tolerations for a lost node, so only the template shows which are the user's.
  const template = set.spec.template?.spec;
  if (template?.nodeName) return 'PinnedToNode';
  if (lostNodeTolerations(template).length > 0 || mayReturnToNode(pod, reason)) return 'OwnToleration';
  const waitsLonger = lostNodeTolerations(pod.spec).some(
    ({ tolerationSeconds = Infinity }) => tolerationSeconds > standardNodeTimes.tolerationSeconds,
  );
  if (reason === 'NodeLost' && waitsLonger) return 'OwnToleration';

  if (reasonToRunOnce !== undefined) return reasonToRunOnce;

  // With several replicas, `maxSurge: 0` is about room, and a replica on a lost node takes up none.
  const deployment = deploymentOf(set, lookups);
  const strategy = deployment && whyNoSurge(deployment);
  return strategy === 'NoSurge' && reason === 'NodeLost' ? undefined : strategy;
}

const lostNodeTaints = ['not-ready', 'unreachable'].map((name) => ({
  key: `node.kubernetes.io/${name}`,
  effect: 'NoExecute',
}));

const lostNodeTolerations = (spec: PodSpec | undefined): Toleration[] =>
  (spec?.tolerations ?? []).filter((toleration) => lostNodeTaints.some((taint) => tolerates(toleration, taint)));

/** A replacement that is scheduled to the same node would be replaced in turn, without end. */
function mayReturnToNode({ spec }: Pod, reason: ReplacementReason): boolean {
  const keys = reason === 'NodeDrain' ? ['node.kubernetes.io/unschedulable'] : lostNodeTaints.map(({ key }) => key);
  return keys.some((key) => spec.tolerations?.some((one) => tolerates(one, { key, effect: 'NoSchedule' })));
}

/** Volumes that each pod gets anew, or that many nodes can mount. */
const portableSources = [
  'configMap',
  'secret',
  'downwardAPI',
  'projected',
  'image',
  'emptyDir',
  'ephemeral',
  'nfs',
] as const;

/** Every host has these. Any other path may hold files that only this node has. */
export const systemPaths = /^\/(etc\/(localtime|timezone|ssl\/certs)|usr\/share\/zoneinfo|lib\/modules|proc|sys)(\/|$)/;

function volumeObstacle(pod: Pod, volume: Volume, lookups: ReplacementLookups): ReplacementObstacle | undefined {
  if (portableSources.some((source) => volume[source]) || volume.csi?.readOnly) return undefined;
  if (volume.hostPath) {
    if (!systemPaths.test(volume.hostPath.path)) return 'LocalVolume';
    const containers = [...pod.spec.containers, ...(pod.spec.initContainers ?? [])];
    const mounts = containers.flatMap(({ volumeMounts }) => volumeMounts ?? []);
    return mounts.some(({ name, readOnly }) => name === volume.name && !readOnly) ? 'LocalVolume' : undefined;
  }

  const claimName = volume.persistentVolumeClaim?.claimName;
  const claim = claimName ? lookups.claim(pod.metadata.namespace ?? '', claimName) : undefined;
  const bound = claim?.spec?.volumeName ? lookups.volume(claim.spec.volumeName)?.spec : undefined;
  if (bound?.local || bound?.hostPath) return 'LocalVolume';
  const isShared = bound && claim?.spec?.accessModes?.every((mode) => mode.endsWith('Many'));
  return isShared ? undefined : 'SingleWriterVolume';
}
