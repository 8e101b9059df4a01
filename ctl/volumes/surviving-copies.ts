// A lost node's replicated volumes have other copies, which are usually newer than any backup.
import { isNodeReady } from '../../daemon/apimachinery/conditions.ts';
import type { Node, PersistentVolume } from '../../daemon/apimachinery/types/core-v1.ts';
import { type Copy, isReplicated, replicationOf } from '../../daemon/volumes/replication/rules/record.ts';
import { reportOf, whyNodeHoldsNoCopy } from '../../daemon/volumes/replication/rules/report.ts';

const otherCopyOf = (volume: PersistentVolume, lostNode: string): Copy | undefined =>
  replicationOf(volume)?.copies.find(({ node, state }) => node !== lostNode && state !== 'New');

/** Says why the volume's backup must not be restored on `target` in place of its copy on `lostNode`. */
export function whyBackupIsNotUsed(
  volume: PersistentVolume,
  lostNode: string,
  target: Node,
  nodes: readonly Node[],
): string | undefined {
  if (!isReplicated(volume)) return undefined;
  const other = otherCopyOf(volume, lostNode);
  const isUp = isNodeReady(nodes.find(({ metadata }) => metadata.name === other?.node));
  if (other?.state === 'Current' && isUp)
    return `its copy on node ${other.node} is current, and takes over once its pods can run there`;
  return whyNodeHoldsNoCopy(target);
}

export function otherCopyWarning(volume: PersistentVolume, lostNode: string): string | undefined {
  const other = otherCopyOf(volume, lostNode);
  if (other === undefined || reportOf(volume, other).device?.disk === 'Inconsistent') return undefined;

  const { namespace, name } = volume.spec.claimRef ?? {};
  return `its copy on node ${other.node} may be newer than any backup, and is kept. To go on with it, once that node is Ready: balsactl volume use-copy ${name} -n ${namespace} --node ${other.node}`;
}
