// Decides a node's next step for its copy of a replicated volume. This is a pure function. The
// caller reads the record from a server, then looks at its kernel and disk, takes the one step, and
// begins again. `npm run rig -- arbiter` checks these invariants in every order of events:
//
// - Two nodes never both acknowledge writes.
// - A node that acknowledges writes has every acknowledged write, and so does at least one disk.
// - Unless the store was restored, no copy is disputed, and the volume can return to two current
//   copies without a user. The exception takes three faults: no copy is current, and DRBD finds
//   that both have changed.
//
// DRBD runs with protocol C and the fencing policy `resource-and-stonith`, but without a fence
// handler. So a primary that loses its peer suspends its writes, until the peer reconnects or
// balsad resumes them. To go on alone, either node takes the same steps:
//
// 1. It disconnects, and checks that its kernel still vouches for its disk.
// 2. It marks the other copy `Outdated`, by a compare-and-swap that requires its own copy to be
//    `Current`. Only one node can win.
// 3. It resumes its writes, or promotes its copy.
//
// No timer takes part in this. Timers only decide when the leader asks the standby to try, so a
// wrong request moves a pod and loses nothing. A primary that has lost must check in before the
// winner connects to it, because any connection would resume the loser's suspended writes.
import { type DeviceState, hasPeer } from './device-state.ts';
import { type Copy, copyOn, peerOf, type Replication } from './record.ts';
import { afterTransition, isDisputed, isLeftBehind, type NodeTransitionName } from './transitions.ts';

export interface Observation {
  /** The count of decisions on the copy's disk. Undefined if the copy is not there, or cannot be read. */
  readonly decisionsOnDisk: number | undefined;
  /** Undefined while the kernel has no device for the copy. */
  readonly device: DeviceState | undefined;
  /** The copy's disk was up to date after its last connection had ended, and its node has noted that on the disk. */
  readonly hasStoppedCleanly: boolean;
  /** Whether a pod or a job has the volume. This and the next are hints: no invariant depends on them. */
  readonly isInUse: boolean;
  /** Whether a connection to the peer is worth trying, or waiting for. */
  readonly isPeerExpected: boolean;
}

export type DeviceStep =
  /** Makes the files of a `Seed` or `New` copy, and last its count of 0. */
  | 'create'
  | 'saveDecisions'
  /** Leaves a device that is `Secondary` and `StandAlone`. */
  | 'attach'
  | 'connect'
  /** With `--discard-my-data`. */
  | 'connectAsOutdated'
  /** With `--force`, so that DRBD does not agree with the peer on who is outdated. */
  | 'disconnect'
  | 'promote'
  /** With `--force`. */
  | 'promoteAlone'
  | 'resumeWrites'
  /** Unmounts the volume first. */
  | 'demote'
  /** Kills whatever uses the volume, so that nobody learns of a suspended write's end, and then removes the device. */
  | 'abandon';

export type Step =
  | { readonly action: DeviceStep | 'wait' }
  /** A compare-and-swap on the version that was read. */
  | { readonly action: 'write'; readonly transition: NodeTransitionName; readonly record: Replication };

interface Situation extends Observation {
  readonly record: Replication;
  readonly own: Copy;
  readonly peer: Copy | undefined;
}

const step = (action: DeviceStep | 'wait'): Step => ({ action });
const wait = step('wait');

function write({ record, own }: Situation, transition: NodeTransitionName): Step | undefined {
  const next = afterTransition(record, own.node, transition);
  return next && { action: 'write', transition, record: next };
}

/** Only a copy that can no longer be connected knows that its peer has nothing newer. */
function goOnAlone(situation: Situation, device: DeviceState): Step {
  const outdate = write(situation, 'outdatePeer');
  if (outdate === undefined) return wait;
  return device.connection === 'StandAlone' ? outdate : step('disconnect');
}

function asOnlyCurrentCopy(situation: Situation, device: DeviceState): Step {
  if (device.connection !== 'StandAlone') return step('disconnect');
  if (device.role === 'Secondary') return step('promoteAlone');
  if (device.isSuspended) return step('resumeWrites');
  return (situation.isPeerExpected ? write(situation, 'invitePeer') : undefined) ?? wait;
}

const isPeerInSync = (device: DeviceState): boolean =>
  device.connection === 'Connected' && device.peerDisk === 'UpToDate';

/**
 * DRBD does not suspend the source of a resync when it loses the target, which may just have
 * finished. So the target stays `Syncing`, and cannot take over, until this node confirms it.
 */
function asSyncSource(situation: Situation, device: DeviceState): Step {
  if (isPeerInSync(device)) return write(situation, 'confirmPeer') ?? wait;
  if (hasPeer(device)) {
    if (device.peerDisk === 'Diskless') return goOnAlone(situation, device);
    return device.role === 'Secondary' ? step('promote') : wait;
  }
  if (device.role === 'Secondary' || device.isSuspended) return goOnAlone(situation, device);
  // The hint may turn while a write is on its way. A late `outdatePeer` could then meet a device that is connected again.
  if (!situation.isPeerExpected) return write(situation, 'giveUpOnPeer') ?? wait;
  return device.connection === 'StandAlone' ? step('connect') : wait;
}

function asOneOfTwoCurrentCopies(situation: Situation, device: DeviceState): Step {
  const { record, own, isInUse } = situation;
  if (record.primary !== own.node || !isPeerInSync(device)) return goOnAlone(situation, device);

  const handOver = isInUse ? undefined : write(situation, 'handOver');
  if (handOver !== undefined) return device.role === 'Primary' ? step('demote') : handOver;
  return device.role === 'Secondary' ? step('promote') : wait;
}

function asCurrentCopy(situation: Situation, device: DeviceState): Step {
  const { peer, hasStoppedCleanly } = situation;
  if (isLeftBehind(peer)) return asOnlyCurrentCopy(situation, device);
  const isTrusted = device.disk === 'UpToDate' || (device.disk === 'Consistent' && hasStoppedCleanly);
  if (!isTrusted) return write(situation, 'doubtOwnCopy') ?? wait;
  if (peer?.state === 'Syncing') return asSyncSource(situation, device);
  return peer?.state === 'Current' ? asOneOfTwoCurrentCopies(situation, device) : goOnAlone(situation, device);
}

function asUnconfirmedCopy(situation: Situation, device: DeviceState): Step {
  const { peer } = situation;
  if (peer === undefined || peer.state === 'Current' || peer.mustCheckIn) return wait;
  if (device.connection === 'StandAlone') return step('connect');

  // DRBD also calls a disk UpToDate when it meets a peer that has none.
  const isCompared = hasPeer(device) && device.peerDisk !== 'Diskless' && device.peerRole === 'Secondary';
  return (isCompared && device.disk === 'UpToDate' ? write(situation, 'confirmOwnCopy') : undefined) ?? wait;
}

/**
 * When a disk fails, DRBD goes on with the other copy alone, and after a restart the failed copy
 * may not know that. So a copy is trusted only if it has stayed attached, or has stopped cleanly:
 * at a shutdown, its node disconnected, found the disk up to date, and noted that on the disk.
 * After a power cut of both machines, the copies must therefore meet before either is used.
 * Synchronous files do not change that, as the model's variant `trusts-restarted-copy` shows.
 */
function withoutDisk(situation: Situation): Step {
  const { own, device, decisionsOnDisk, hasStoppedCleanly } = situation;
  const isTrusted = own.state === 'Current' && device === undefined && hasStoppedCleanly;
  const doubt = isTrusted ? undefined : write(situation, 'doubtOwnCopy');
  if (doubt !== undefined) return doubt;
  if (device !== undefined) return step('abandon');
  return decisionsOnDisk === undefined ? wait : step('attach');
}

/**
 * Detects a restore. A node counts each decision about its peer, first in the record and then on
 * its disk, before it acts on it. So the disk is never ahead, and at most one behind. A disk that
 * is ahead shows a restored store, and one that is further behind shows a restored disk. An older
 * disk does no harm if its copy is outdated anyway.
 */
function compareDecisions(situation: Situation): Step | undefined {
  const { own, decisionsOnDisk } = situation;
  if (decisionsOnDisk === undefined || decisionsOnDisk === own.decisions) return undefined;
  const isExpected = decisionsOnDisk === own.decisions - 1 || (isLeftBehind(own) && decisionsOnDisk < own.decisions);
  return isExpected ? step('saveDecisions') : write(situation, 'dispute');
}

/**
 * The first rule that applies gives the step.
 *
 * 1. Remove the device of a copy that the record no longer has.
 * 2. Leave a disputed volume to its user.
 * 3. Bring the disk's count of decisions up to date, or dispute the volume if it shows a restore.
 * 4. Create the files of a new copy.
 * 5. Give up a device that is `Primary` although the record names the other node.
 * 6. Check in, which tells the peer that this node no longer acts on an older record.
 * 7. Without a working disk, doubt the copy first, and then attach it.
 * 8. Otherwise act by the copy's state.
 */
export function nextStep(record: Replication, node: string, observation: Observation): Step {
  const { device, decisionsOnDisk } = observation;
  const own = copyOn(record, node);
  if (own === undefined) return device === undefined ? wait : step('abandon');
  if (isDisputed(record)) return wait;

  const situation = { ...observation, record, own, peer: peerOf(record, node) };
  // A failed disk could not save a decision.
  const comparison = device?.disk === 'Diskless' ? undefined : compareDecisions(situation);
  if (comparison !== undefined) return comparison;

  const created = write(situation, 'created');
  if (created !== undefined) return decisionsOnDisk === undefined ? step('create') : created;
  if (device?.role === 'Primary' && record.primary !== node) return step('abandon');
  if (own.mustCheckIn && decisionsOnDisk === own.decisions) return write(situation, 'checkIn') ?? wait;

  if (device === undefined || device.disk === 'Diskless' || decisionsOnDisk === undefined)
    return withoutDisk(situation);

  if (own.state === 'Current') return asCurrentCopy(situation, device);
  if (own.state === 'Unconfirmed') return asUnconfirmedCopy(situation, device);
  return device.connection === 'StandAlone' ? step('connectAsOutdated') : wait;
}
