// What becomes of a pod with replicated volumes when their primary's node is lost. It asks the leader's own rules.

import type { Node, PersistentVolume, Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import { isOnlyDaemonSilent, isSilent } from '../../daemon/node-loss/rules/node-loss.ts';
import { localPathOf } from '../../daemon/volumes/directories/rules/volume.ts';
import { whyPodStaysBehind } from '../../daemon/volumes/replication/rules/following-pods.ts';
import { replicationHealth } from '../../daemon/volumes/replication/rules/health.ts';
import { isNodeUp } from '../../daemon/volumes/replication/rules/placement.ts';
import { pointedAtPrimary } from '../../daemon/volumes/replication/rules/primary.ts';
import { isReplicated, peerOf, replicationOf, withReplication } from '../../daemon/volumes/replication/rules/record.ts';
import { isDisputed } from '../../daemon/volumes/replication/rules/transitions.ts';
import { nodesIn, type Objects } from './known-objects.ts';
import type { Outlook } from './outlook.ts';

/** The node whose copy takes over, or has taken over, from the lost node's. */
function successorOf(volume: PersistentVolume, lost: Node, objects: Objects): Node | undefined {
  const record = replicationOf(volume);
  if (record === undefined || isDisputed(record)) return undefined;

  const peer = peerOf(record, lost.metadata.name ?? '');
  const node = peer?.state === 'Current' ? nodesIn(objects)(peer.node) : undefined;
  return node && isNodeUp(node) ? node : undefined;
}

/** Returns the volume as it would be after the node's loss. */
export function afterFailover(volume: PersistentVolume, lost: Node, objects: Objects): PersistentVolume {
  if (localPathOf(volume)?.node !== lost.metadata.name) return volume;
  const primary = successorOf(volume, lost, objects)?.metadata.name;
  if (primary === undefined) return volume;
  return pointedAtPrimary(withReplication(volume, { ...replicationOf(volume)!, primary, request: undefined }));
}

const staysDown = (cause: string, next = 'bring the node back'): Outlook => ({
  reason: 'LocalVolume',
  returns: 'never',
  message: `cannot move, because ${cause}`,
  next,
});

/** `volumes`: those of the pod's claims. Returns undefined if none of them is replicated. */
export function failoverOutlook(
  pod: Pod,
  volumes: readonly PersistentVolume[],
  node: Node,
  objects: Objects,
): Outlook | undefined {
  const replicated = volumes.filter(isReplicated);
  if (replicated[0] === undefined) return undefined;

  const stuck = replicated.find((volume) => successorOf(volume, node, objects) === undefined);
  if (stuck !== undefined) {
    const next = isSilent(node) ? replicationHealth(stuck, nodesIn(objects))?.next : undefined;
    return staysDown(`no other ready node has an up-to-date copy of claim ${stuck.spec.claimRef?.name}`, next);
  }

  const successor = successorOf(replicated[0], node, objects)!;
  const copy = `the copy of its data on ${successor.metadata.name}`;
  const obstacle = whyPodStaysBehind(pod, successor, { volumesOf: () => volumes });
  if (obstacle !== undefined) return staysDown(`it may not follow ${copy}: ${obstacle}`);

  const reason = 'ReplicatedVolume';
  if (!isOnlyDaemonSilent(node)) return { reason, returns: 'soon', message: `moves by itself to ${copy}` };
  const message = `moves to ${copy} once it is evicted, or its machine is off`;
  return { reason, returns: 'late', message, next: `start balsad on ${node.metadata.name}` };
}
