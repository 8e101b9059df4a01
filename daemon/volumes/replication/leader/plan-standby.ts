// Decides on which node the second copies of a pod's volumes meet. Each of those volumes gets the same answer.
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { sizeOf } from '../../directories/rules/size.ts';
import { type ClusterView, siblingsOf } from '../rules/cluster-view.ts';
import { whyPodAvoids } from '../rules/following-pods.ts';
import type { MisplacedCopy } from '../rules/misplaced-copy.ts';
import { type Copy, peerOf, type Replication, replicationOf } from '../rules/record.ts';

export interface Member {
  readonly volume: PersistentVolume;
  readonly record: Replication;
  readonly standby: Copy;
}

export interface StandbyPlan {
  readonly misplaced: MisplacedCopy;
  /** Why the copy cannot move. */
  readonly obstacle: string | undefined;
}

/** The volumes that must fail over together, the largest first. Two pods that share a claim tie all their claims. */
function groupOf(first: PersistentVolume, view: ClusterView): PersistentVolume[] {
  const group = new Map([[keyOf(first), first]]);
  for (const volume of group.values())
    for (const sibling of siblingsOf(volume, view)) if (!group.has(keyOf(sibling))) group.set(keyOf(sibling), sibling);
  return [...group.values()].sort((a, b) => sizeOf(b) - sizeOf(a) || keyOf(a).localeCompare(keyOf(b)));
}

function asMember(volume: PersistentVolume, primary: string): Member | undefined {
  const record = replicationOf(volume);
  const standby = record?.primary === primary ? peerOf(record, primary) : undefined;
  return record && standby && { volume, record, standby };
}

/** Returns undefined if the volume's second copy is in the right place, or if no move would let its pods fail over. */
export function planStandby(
  volume: PersistentVolume,
  record: Replication,
  view: ClusterView,
  whyNoMove: (member: Member, node: string) => string | undefined,
): StandbyPlan | undefined {
  const members = groupOf(volume, view).map((one) => asMember(one, record.primary));
  if (!members.every((member) => member !== undefined)) return undefined;

  const pods = members.flatMap((member) => view.podsOf(member.volume));
  const anchors = members.filter(({ standby }) => {
    const node = view.node(standby.node);
    return standby.state === 'Current' && node !== undefined && pods.every((pod) => !whyPodAvoids(pod, node));
  });
  const obstacleTo = ({ standby: { node } }: Member): string | undefined =>
    members
      .filter(({ standby }) => standby.node !== node)
      .map((member) => whyNoMove(member, node))
      .find(Boolean);

  const anchor = anchors.find((one) => obstacleTo(one) === undefined) ?? anchors[0];
  const own = peerOf(record, record.primary)!;
  if (anchor === undefined || anchor.standby.node === own.node) return undefined;

  const obstacle = obstacleTo(anchor);
  const claim = anchor.volume.spec.claimRef?.name ?? '';
  return { misplaced: { id: own.id, claim, node: anchor.standby.node, isMoving: obstacle === undefined }, obstacle };
}
