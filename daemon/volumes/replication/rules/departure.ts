// Whether a replicated volume lets its node go for maintenance. A drain and the eviction API both wait for this answer.
//
// The volume can switch nodes only while both copies are current, so an eviction before that takes its application down.
// A copy that cannot come must not block maintenance for ever. The leader marks such a copy as overdue.
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { operationOf } from '../../operations/rules/operation.ts';
import { describeCopy, isCurrent, type NodeLookup, observeCopy } from './copy-health.ts';
import { doCopiesDiffer } from './differences.ts';
import { misplacedCopyOf } from './misplaced-copy.ts';
import { isNodeUp } from './placement.ts';
import { copyOn, peerOf, type Replication, replicationOf } from './record.ts';
import { isDisputed } from './transitions.ts';

/** Annotation of a volume: the `secondCopyId` of a copy that is missing or has stayed away, and that no node can replace. */
export const overdueAnnotation = 'balsa.io/overdue-copy';

export const secondCopyId = (record: Replication): string => peerOf(record, record.primary)?.id ?? 'none';

export const isSecondCopyOverdue = ({ metadata }: PersistentVolume, record: Replication): boolean =>
  metadata.annotations?.[overdueAnnotation] === secondCopyId(record);

function whyNoSwitch(volume: PersistentVolume, record: Replication, nodeNamed: NodeLookup): string | undefined {
  const peer = peerOf(record, record.primary);
  const misplaced = misplacedCopyOf(volume, record);
  if (misplaced?.isMoving)
    return `its other copy is moving to ${misplaced.node}, where the pod's other claims have theirs`;
  if (peer?.state === 'Current') {
    const node = nodeNamed(peer.node) ?? undefined;
    if (!isNodeUp(node)) return `its other copy is on ${peer.node}, which is not Ready`;
    return node?.spec?.unschedulable ? `its other copy is on ${peer.node}, which is cordoned` : undefined;
  }
  if (isSecondCopyOverdue(volume, record) || doCopiesDiffer(volume, record)) return undefined;
  if (peer === undefined) return 'it has no second copy yet';

  const [primary, standby] = [copyOn(record, record.primary)!, peer].map((copy) =>
    observeCopy(volume, copy, nodeNamed),
  );
  return `its copy on ${peer.node} is ${describeCopy(standby!, primary, false).message}`;
}

/** Returns a sentence if the node should stay until the volume can switch to its other copy. */
export function whyVolumeNeedsNode(volume: PersistentVolume, node: string, nodeNamed: NodeLookup): string | undefined {
  const record = replicationOf(volume);
  const own = record && copyOn(record, node);
  // Waiting cannot help a volume that is unusable here, or whose node is gone already.
  if (record?.primary !== node || own === undefined || !isCurrent(own) || isDisputed(record)) return undefined;
  if (!isNodeUp(nodeNamed(node) ?? undefined) || volume.status?.phase !== 'Bound') return undefined;

  const obstacle = whyNoSwitch(volume, record, nodeNamed);
  const { namespace, name } = volume.spec.claimRef ?? {};
  return obstacle && `the replicated volume of claim ${namespace}/${name} cannot leave ${node}, because ${obstacle}`;
}

/** Returns a sentence if the node has the volume's standby, and the primary is away. A removal would take the last copy then. */
export function whyVolumeNeedsStandby(
  volume: PersistentVolume,
  node: string,
  nodeNamed: NodeLookup,
): string | undefined {
  const record = replicationOf(volume);
  if (record === undefined || record.primary === node || copyOn(record, node)?.state !== 'Current') return undefined;
  if (!isNodeUp(nodeNamed(node) ?? undefined) || volume.status?.phase !== 'Bound') return undefined;

  const primary = observeCopy(volume, copyOn(record, record.primary)!, nodeNamed);
  if (isCurrent(primary) && primary.obstacle === undefined) return undefined;
  const { namespace, name } = volume.spec.claimRef ?? {};
  const state = describeCopy(primary, undefined, true).message;
  return `the replicated volume of claim ${namespace}/${name} needs its copy on ${node}, because the one on ${primary.node} cannot be used (${state})`;
}

/** A move or a restore evicts the volume's pods itself, and a user has ordered that. So its evictions do not wait. */
export const isUnderOperation = (volume: PersistentVolume): boolean =>
  (operationOf(volume)?.step ?? 'BackUp') !== 'BackUp';
