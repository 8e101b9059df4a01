// Every change of a replicated volume's record. Each returns undefined where the record does not allow it.
//
// A copy's own node makes it `Current` (from `Seed`) or `Outdated` (from `New`) when its files are
// made. It makes the copy `Unconfirmed` when the disk has failed or the machine has restarted
// without a clean stop, unless the other copy is outdated. It makes the copy `Disputed` when the
// disk and the record disagree.
//
// The other node makes a copy `Outdated` when it goes on alone. As the primary, it makes the copy
// `Syncing` before it connects, and then `Current` when DRBD says that the resync has ended, or
// `Unconfirmed` if the copy does not connect.
import {
  type Copy,
  type CopyLocation,
  type CopyState,
  copyOn,
  type FormerCopy,
  peerOf,
  type Replication,
} from './record.ts';

const withCopy = (record: Replication, copy: Copy): Replication => ({
  ...record,
  copies: record.copies.map((old) => (old.id === copy.id ? copy : old)),
});

/** Returns the record with `own` as its current primary, which has decided on its peer's state. */
function decided(record: Replication, own: Copy, peer: Copy, peerState: CopyState): Replication {
  const counted = withCopy(record, { ...own, state: 'Current', decisions: own.decisions + 1 });
  return withCopy({ ...counted, primary: own.node }, { ...peer, state: peerState });
}

export const isDisputed = ({ copies }: Replication): boolean => copies.some(({ state }) => state === 'Disputed');

/** Whether no write can have reached this copy without reaching the other. */
export const isLeftBehind = (copy: Copy | undefined): boolean =>
  copy === undefined || copy.state === 'New' || copy.state === 'Outdated';

type NodeTransition = (record: Replication, own: Copy, peer: Copy | undefined) => Replication | undefined;

/** The changes that a node may make. The API refuses any other. */
const nodeTransitions = {
  created(record, own) {
    if (own.state === 'Seed') return withCopy(record, { ...own, state: 'Current' });
    return own.state === 'New' ? withCopy(record, { ...own, state: 'Outdated' }) : undefined;
  },

  doubtOwnCopy(record, own, peer) {
    const isTrusted = own.state === 'Current' || own.state === 'Syncing';
    return isTrusted && !isLeftBehind(peer) ? withCopy(record, { ...own, state: 'Unconfirmed' }) : undefined;
  },

  /** The compare-and-swap that at most one of two current copies wins. */
  outdatePeer(record, own, peer) {
    if (own.state !== 'Current' || peer === undefined || isLeftBehind(peer)) return undefined;
    const chosen = record.request?.type === 'Failover' ? record.request.to : record.primary;
    if (peer.state === 'Current' && chosen !== own.node) return undefined;
    const loser: Copy = record.primary === peer.node ? { ...peer, mustCheckIn: true } : peer;
    return { ...decided(record, own, loser, 'Outdated'), request: undefined };
  },

  checkIn: (record, { mustCheckIn, ...own }) => mustCheckIn && withCopy(record, own),

  invitePeer(record, own, peer) {
    const isWelcome = peer?.state === 'Outdated' && !peer.mustCheckIn;
    return own.state === 'Current' && isWelcome ? decided(record, own, peer, 'Syncing') : undefined;
  },

  giveUpOnPeer: (record, own, peer) =>
    own.state === 'Current' && peer?.state === 'Syncing'
      ? withCopy(record, { ...peer, state: 'Unconfirmed' })
      : undefined,

  confirmPeer: (record, own, peer) =>
    own.state === 'Current' && peer?.state === 'Syncing' ? decided(record, own, peer, 'Current') : undefined,

  /** No copy is current, but both have met, and DRBD has compared them. */
  confirmOwnCopy(record, own, peer) {
    const isOpen = own.state === 'Unconfirmed' && (peer?.state === 'Unconfirmed' || peer?.state === 'Syncing');
    return isOpen && !peer.mustCheckIn && record.primary === own.node
      ? decided(record, own, peer, 'Syncing')
      : undefined;
  },

  handOver(record, own, peer) {
    if (own.state !== 'Current' || peer?.state !== 'Current') return undefined;
    if (record.primary !== own.node || record.request?.to !== peer.node) return undefined;
    return { ...decided(record, own, peer, 'Current'), primary: peer.node, request: undefined };
  },

  dispute: (record, own) => withCopy(record, { ...own, state: 'Disputed' }),
} satisfies Record<string, NodeTransition>;

export type NodeTransitionName = keyof typeof nodeTransitions;
export const nodeTransitionNames = Object.keys(nodeTransitions) as NodeTransitionName[];

export function afterTransition(record: Replication, node: string, name: NodeTransitionName): Replication | undefined {
  const own = copyOn(record, node);
  if (own === undefined || isDisputed(record)) return undefined;
  return nodeTransitions[name](record, own, peerOf(record, node));
}

/** A node has carried out the order to delete a former copy. */
export function withoutDeletedCopy(record: Replication, node: string, id: string): Replication | undefined {
  const deleted = record.formerCopies?.find((copy) => copy.id === id && copy.node === node && copy.fate === 'Delete');
  return deleted && { ...record, formerCopies: record.formerCopies?.filter((copy) => copy !== deleted) };
}

const keptCopies = (record: Replication, leaving: Copy | undefined): FormerCopy[] => [
  ...(record.formerCopies ?? []),
  ...(leaving ? [{ id: leaving.id, node: leaving.node, path: leaving.path, fate: 'Keep' } as const] : []),
];

/** The leader gives the volume its second copy, or replaces one that stays away. */
export function withNewCopy(record: Replication, location: CopyLocation, port: number): Replication | undefined {
  const [primary, peer] = [copyOn(record, record.primary), peerOf(record, record.primary)];
  if (primary?.state !== 'Current' && primary?.state !== 'Seed') return undefined;
  if (!isLeftBehind(peer) || location.node === primary.node) return undefined;
  const copies: Copy[] = [primary, { ...location, state: 'New', decisions: 0 }];
  return { copies, primary: primary.node, port, formerCopies: keptCopies(record, peer) };
}

/** A user takes one copy as it is, and the other is kept. `decisions` is the count on the chosen copy's disk. */
export function withChosenCopy(record: Replication, chosen: CopyLocation, decisions: number): Replication {
  const { id, node, path } = chosen;
  const others = record.copies.map(
    (copy): FormerCopy => ({ id: copy.id, node: copy.node, path: copy.path, fate: 'Keep' }),
  );
  const formerCopies = [...(record.formerCopies ?? []), ...others].filter((copy) => copy.id !== id);
  return { copies: [{ id, node, path, state: 'Current', decisions }], primary: node, formerCopies };
}

/** If such a copy has ever met its peer, the count on the seed's disk shows it. */
const isUnmade = ({ state }: Copy): boolean => state === 'Seed' || state === 'New';

/** A snapshot's record says only what was current once, and its orders are remembered ones. */
export const afterStoreRestore = (record: Replication): Replication => ({
  ...record,
  copies: record.copies.map((copy) => (isUnmade(copy) ? copy : { ...copy, state: 'Unconfirmed', mustCheckIn: true })),
  request: undefined,
  formerCopies: record.formerCopies?.map((copy) => ({ ...copy, fate: 'Keep' })),
});
