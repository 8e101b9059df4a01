// What becomes of each pod of a lost node, and what moves it: for status, why, the console and a drain's dry run.

import { adviceWithPeers, applicationWithPeers } from '../../daemon/apimachinery/balsa/operators.ts';
import { staysWithNode } from '../../daemon/apimachinery/balsa/pod-losses.ts';
import { isNodeReady, isPodTerminal } from '../../daemon/apimachinery/conditions.ts';
import { humanDuration } from '../../daemon/apimachinery/duration.ts';
import { keyOf } from '../../daemon/apimachinery/object-key.ts';
import { controllerOf } from '../../daemon/apimachinery/owner-reference.ts';
import { tolerates } from '../../daemon/apimachinery/taints.ts';
import type { Node, Pod, Taint } from '../../daemon/apimachinery/types/core-v1.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { hasData } from '../../daemon/apimachinery/written-volumes.ts';
import { mapSelector } from '../../daemon/client/label-index.ts';
import { type EarlyReplacement, earlyReplacementOf } from '../../daemon/node-loss/rules/early-replacement.ts';
import { isAgreedDown, isOnlyDaemonSilent, type NodeLoss, nodeLossOf } from '../../daemon/node-loss/rules/node-loss.ts';
import {
  isBeingReplaced,
  type ReplacementLookups,
  type ReplacementObstacle,
  replacementObstacles,
} from '../../daemon/node-loss/rules/pod-replacement.ts';
import { isOnlyWriterJob, onlyWriterOf, replicaSetOf } from '../../daemon/node-loss/rules/run-twice.ts';
import { localPathOf } from '../../daemon/volumes/directories/rules/volume.ts';
import { isReplicated } from '../../daemon/volumes/replication/rules/record.ts';
import type { Objects } from './known-objects.ts';
import type { Outlook } from './outlook.ts';
import { failoverOutlook } from './volume-failover.ts';

interface Situation {
  readonly pod: Pod;
  readonly node: Node;
  readonly objects: Objects;
  readonly lookups: ReplacementLookups;
  /** What the failover controller does, if fast-failover is on. */
  readonly when: EarlyReplacement['when'];
  readonly obstacle: ReplacementObstacle | 'ManyNodesUnreachable' | undefined;
  /** Undefined if the setting is not known. */
  readonly fastFailover: boolean | undefined;
}

export const outOfServiceTaint: Taint = {
  key: 'node.kubernetes.io/out-of-service',
  value: 'nodeshutdown',
  effect: 'NoExecute',
};
const unreachableTaint: Taint = { key: 'node.kubernetes.io/unreachable', effect: 'NoExecute' };
const optional = { optional: true } as const;

const lossWords: Readonly<Record<NodeLoss, string>> = {
  MachineUnreachable: ', and no other node reaches it',
  DaemonSilent: ', but its machine answers, so its pods probably still run',
  ManyNodesUnreachable: ', together with many others',
};

/** Follows the name of a silent node. */
export function silenceOf(node: Node): string {
  const loss = nodeLossOf(node);
  return `has stopped reporting${loss ? lossWords[loss] : ''}`;
}

function claimsOf({ metadata, spec }: Pod, objects: Objects) {
  const names = (spec.volumes ?? []).flatMap(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName ?? []);
  return names.map((name) => {
    const claim = objects.get(resources.persistentvolumeclaims, metadata.namespace, name, optional);
    const volume = claim && objects.get(resources.persistentvolumes, undefined, claim.spec.volumeName ?? '', optional);
    return { name, modes: claim?.spec.accessModes ?? [], volume };
  });
}

/** The first of a pod's claims that is on one node's own disk. Only a local-path volume names its `node`. */
export function localVolumeOf(pod: Pod, objects: Objects): { claim: string; node: string | undefined } | undefined {
  for (const { name, volume } of claimsOf(pod, objects)) {
    if (!volume || isReplicated(volume)) continue;
    const node = localPathOf(volume)?.node;
    if (node || (volume.spec.nodeAffinity && (volume.spec.local ?? volume.spec.hostPath))) return { claim: name, node };
  }
  return undefined;
}

const taintOn = ({ spec }: Node, like: Taint): Taint | undefined =>
  spec?.taints?.find(({ key, effect }) => key === like.key && effect === like.effect);

function toleratedMs({ spec }: Pod, taint: Taint): number {
  const toleration = spec.tolerations?.find((one) => tolerates(one, taint));
  return toleration ? (toleration.tolerationSeconds ?? Infinity) * 1000 : 0;
}

function evictionTime({ pod, node, objects }: Situation): string {
  const waitMs = toleratedMs(pod, unreachableTaint);
  if (isNodeReady(node)) return `${humanDuration(waitMs)} after the node turns NotReady`;

  const taint = taintOn(node, unreachableTaint);
  if (!taint) return `in ${humanDuration(waitMs)} at the earliest (evictions pause while most nodes are down)`;
  // A new leader starts the wait again.
  const leftMs = Date.parse(taint.timeAdded ?? '') + waitMs - objects.now;
  return leftMs > 0 ? `in about ${humanDuration(leftMs)}` : `within ${humanDuration(waitMs)}`;
}

/** While the machine answers, the old pod runs, and a step that moves it would start a second writer. */
const unlessRunning = (node: Node, step: string): string =>
  isOnlyDaemonSilent(node)
    ? `start balsad on ${node.metadata.name}; to move the pod instead, switch the machine off and ask again`
    : step;

function releaseStep({ pod, node }: Situation): string {
  const { key, value, effect } = outOfServiceTaint;
  const command =
    toleratedMs(pod, outOfServiceTaint) > 0
      ? `balsactl node remove ${node.metadata.name} to give the node up for good`
      : `kubectl taint node ${node.metadata.name} ${key}=${value}:${effect} to release all its pods`;
  const hasFiles = pod.spec.volumes?.some(({ hostPath, emptyDir, ephemeral }) => hostPath ?? emptyDir ?? ephemeral);
  const loss = hasFiles ? '. The new pod lacks the files on that machine' : '';
  return unlessRunning(
    node,
    `make sure that the machine is off, or the pod runs twice and can corrupt its data; then run ${command}${loss}`,
  );
}

const waitsForRelease = (situation: Situation, reason: string, cause: string): Outlook => ({
  reason,
  returns: 'never',
  message: `does not move by itself, because ${cause}`,
  next: releaseStep(situation),
});

const movesLate = (situation: Situation, reason: string, cause: string, next = releaseStep(situation)): Outlook => ({
  reason,
  returns: 'late',
  message: `is replaced ${evictionTime(situation)}, and no sooner because ${cause}`,
  next,
});

type Rule = (situation: Situation) => Outlook | false | undefined;

const beingReplaced: Rule = ({ pod }) =>
  isBeingReplaced(pod) &&
  !pod.metadata.deletionTimestamp && {
    reason: 'BeingReplaced',
    returns: 'soon',
    message: 'is being replaced if another node has room, and is deleted once the new pod is available',
  };

const localVolume: Rule = ({ pod, node, objects }) => {
  const local = localVolumeOf(pod, objects);
  // After a restore, the volume is on another node.
  if (!local || (local.node && local.node !== node.metadata.name)) return undefined;

  const { namespace = '' } = pod.metadata;
  const application = applicationWithPeers(
    { namespace, claim: local.claim, node: keyOf(node) },
    [pod, ...(objects.list(resources.pods, { namespace, ...optional }) ?? [])],
    (_, name) => objects.get(resources.statefulsets, namespace, name, optional),
  );
  const restore = local.node
    ? `run balsactl volume restore --from-node ${local.node} --to <node>`
    : 'restore your own backup into a new claim';
  return {
    reason: 'LocalVolume',
    returns: 'never',
    message: `cannot move, because the volume of claim ${local.claim} is on ${node.metadata.name}`,
    next: unlessRunning(
      node,
      application === undefined
        ? `bring the node back; or make sure that it is off, and ${restore}, which loses what was written since the last backup`
        : `bring the node back; or, once it is off for good: ${adviceWithPeers(application)}`,
    ),
  };
};

const barePod: Rule = ({ obstacle, node }) =>
  obstacle === 'NoController' && {
    reason: obstacle,
    returns: 'never',
    message: 'has no controller, so nothing creates it again',
    next: unlessRunning(node, 'create it again under another name; unless the machine is off, it then runs twice'),
  };

const pinned: Rule = ({ obstacle }) =>
  obstacle === 'PinnedToNode' && {
    reason: obstacle,
    returns: 'never',
    message: replacementObstacles[obstacle],
    next: 'remove nodeName from its template',
  };

const unknownVolume: Rule = ({ pod, objects }) =>
  claimsOf(pod, objects).some(({ volume }) => volume === undefined) && {
    reason: 'UnknownVolume',
    returns: 'unknown',
    message: 'has a volume that may keep it from moving',
    next: 'run balsactl status as an administrator, for the command that moves it',
  };

const replicatedVolume: Rule = ({ pod, node, objects }) => {
  const volumes = claimsOf(pod, objects).flatMap(({ volume }) => volume ?? []);
  return failoverOutlook(pod, volumes, node, objects);
};

const released: Rule = ({ pod, node }) =>
  taintOn(node, outOfServiceTaint) &&
  pod.metadata.deletionTimestamp !== undefined && {
    reason: 'OutOfService',
    returns: 'soon',
    message: 'is released within about a minute, because the node is out of service',
  };

const statefulSet: Rule = (situation) =>
  situation.obstacle === 'StatefulSet' &&
  waitsForRelease(situation, 'StatefulSet', 'a StatefulSet waits until the old pod has stopped');

const waitingJob: Rule = (situation) => {
  const { pod, obstacle, objects } = situation;
  if (obstacle !== 'Job') return undefined;
  const job = objects.get(resources.jobs, pod.metadata.namespace, controllerOf(pod)!.name, optional);
  return (
    job?.spec !== undefined &&
    (job.spec.podReplacementPolicy === 'Failed' || isOnlyWriterJob(job)) &&
    waitsForRelease(situation, obstacle, 'its Job waits until the old pod has stopped')
  );
};

const heldVolume: Rule = (situation) => {
  const { pod, node, objects } = situation;
  const held = claimsOf(pod, objects).find(({ modes, volume }) => {
    const isAttached = node.status?.volumesAttached?.some(({ name }) =>
      name.endsWith(`^${volume?.spec.csi?.volumeHandle}`),
    );
    return modes.includes('ReadWriteOncePod') || (isAttached && !modes.some((mode) => mode.endsWith('Many')));
  });
  return (
    held && waitsForRelease(situation, 'SingleWriterVolume', `it holds claim ${held.name}, which allows one writer`)
  );
};

const onlyWriter: Rule = (situation) => {
  const { pod, lookups } = situation;
  const set = hasData(pod.spec) && replicaSetOf(pod, lookups);
  if (!set || onlyWriterOf(set, set.spec.replicas ?? 1, pod, lookups) === undefined) return undefined;
  return waitsForRelease(situation, 'OnlyWriter', `it ${replacementObstacles.OnlyWriter}`);
};

const terminating: Rule = (situation) => {
  if (!situation.pod.metadata.deletionTimestamp) return undefined;
  const outlook = { reason: 'Terminating', returns: 'soon' } as const;
  const message = 'stays Terminating until the node returns or is removed';
  return situation.obstacle === undefined || situation.obstacle === 'ManyNodesUnreachable'
    ? { ...outlook, message: `${message}; its replacement does not wait for that` }
    : {
        ...outlook,
        message: `${message}, which can hold up a rollout or the end of a Job`,
        next: releaseStep(situation),
      };
};

const endlessToleration: Rule = (situation) =>
  toleratedMs(situation.pod, unreachableTaint) === Infinity &&
  waitsForRelease(situation, 'OwnToleration', 'it tolerates a lost node without a time limit');

const notReplaceable: Rule = (situation) => {
  const { obstacle } = situation;
  if (obstacle === 'ManyNodesUnreachable') return movesLate(situation, obstacle, 'many nodes were lost at once');
  return obstacle && movesLate(situation, obstacle, `it ${replacementObstacles[obstacle]}`);
};

const turnOn = 'run balsactl config set fast-failover=true to replace such pods at once';

const settingOff: Rule = (situation) =>
  situation.fastFailover === false && movesLate(situation, 'FastFailoverOff', 'fast-failover is off', turnOn);

const settingOn: Rule = ({ node, when, fastFailover }) => {
  // A node that is NotReady without a verdict, or whose pod should have been replaced by now, promises nothing.
  if (!fastFailover || (!isAgreedDown(node) && !isNodeReady(node))) return undefined;
  const time = when === 'onceTainted' ? 'once the node is NotReady' : 'within seconds, if the machine is down';
  return { reason: 'FastFailover', returns: 'soon', message: `is replaced ${time}` };
};

const notRequested: Rule = (situation) => ({
  reason: 'NotReplacedYet',
  returns: 'late',
  message: `is replaced ${evictionTime(situation)}, unless fast-failover acts sooner`,
  next: situation.fastFailover ? releaseStep(situation) : `if that setting is off, ${turnOn}`,
});

/** The first rule that applies decides. */
const rules: readonly Rule[] = [
  ...[beingReplaced, localVolume, barePod, pinned, unknownVolume, replicatedVolume, released],
  ...[statefulSet, waitingJob, heldVolume, onlyWriter, terminating, endlessToleration],
  ...[notReplaceable, settingOff, settingOn, notRequested],
];

/** Returns undefined for a pod that is not meant to move. For a node that still reports, it supposes the loss. */
export function outlookOf(pod: Pod, node: Node, objects: Objects, fastFailover?: boolean): Outlook | undefined {
  if (staysWithNode(pod) || isPodTerminal(pod)) return undefined;

  const lookups: ReplacementLookups = {
    servicesOf: ({ metadata: { namespace, labels } }) =>
      (objects.list(resources.services, { namespace, ...optional }) ?? []).filter((one) =>
        mapSelector(one).matches(labels),
      ),
    replicaSet: (namespace, name) => objects.get(resources.replicasets, namespace, name, optional),
    deployment: (namespace, name) => objects.get(resources.deployments, namespace, name, optional),
    claim: (namespace, name) => objects.get(resources.persistentvolumeclaims, namespace, name, optional),
    volume: (name) => objects.get(resources.persistentvolumes, undefined, name, optional),
  };
  const early = earlyReplacementOf(pod, node, lookups);
  const obstacle = early.when === 'never' ? early.obstacle : undefined;
  for (const rule of rules) {
    const outlook = rule({ pod, node, objects, lookups, when: early.when, obstacle, fastFailover });
    if (outlook) return outlook;
  }
  return undefined;
}

export const worstFirst = (a: Outlook, b: Outlook): number => {
  const order = ['never', 'unknown', 'late', 'soon'];
  return order.indexOf(a.returns) - order.indexOf(b.returns);
};

export type SharedOutlook = Outlook & { readonly pods: readonly string[] };

/** The outlooks of a node's pods. Pods with the same outlook share an entry. */
export function outlooksOn(node: Node, objects: Objects, fastFailover?: boolean): SharedOutlook[] {
  const all = (objects.list(resources.pods, { nodeName: node.metadata.name }) ?? []).flatMap((pod) => {
    const outlook = outlookOf(pod, node, objects, fastFailover);
    return outlook ? { outlook, name: keyOf(pod) } : [];
  });
  return [...Map.groupBy(all, ({ outlook }) => `${outlook.message} ${outlook.next}`).values()]
    .map((same) => ({ pods: same.map(({ name }) => name), ...same[0]!.outlook }))
    .sort(worstFirst);
}
