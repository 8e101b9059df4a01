import { AlarmRequest, LeaseCheckpointRequest } from '../../../proto/generated/etcd/messages.ts';
import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import type { MemberState } from '../../raft/driver.ts';
import { notLeading } from '../../raft/leader-question.ts';
import { encodeInteger } from '../etcd-messages.ts';
import { type AutoCompaction, autoCompaction } from './auto-compaction.ts';
import { encodeCommand, type NativeStore } from './native.ts';
import type { RaftThreadSetup } from './raft-thread-protocol.ts';
import { SpaceReclaim } from './space-reclaim.ts';

/** Milliseconds between two looks at the leases, as often as etcd looks. */
const leaseIntervalMs = 500;
/** How many leases are revoked, or checkpointed, at a time. */
const leaseBatch = 500;
/** A store with fewer revisions than this in the interval is idle, and drops its caches if they hold more than `idleCacheBytes`. */
const idle = { intervalMs: 30_000, revisions: 100 };
const idleCacheBytes = 4 << 20;

interface Surroundings {
  readonly store: NativeStore;
  readonly setup: RaftThreadSetup;
  readonly logger: Logger;
  propose(commands: readonly Uint8Array[]): void;
}

/**
 * The store's periodic tasks. The leader expires leases, checkpoints long ones and compacts history. Every member
 * checks its disk space and memory.
 */
export class LeaderDuties {
  readonly #around: Surroundings;
  readonly #timers: Periodic[];
  readonly #reclaim: SpaceReclaim;
  #isStopped = false;
  #leads = false;
  #lastRevision = 0;

  constructor(around: Surroundings) {
    this.#around = around;
    const { store, setup, logger } = around;
    this.#reclaim = new SpaceReclaim(store, setup.dataDir, (revision) => this.#compact(revision));
    this.#timers = [
      every(leaseIntervalMs, { logger, isAligned: true }, () => this.#mindLeases()),
      every(2000, { logger, isAligned: true }, () => this.#mindSpace()),
      every(2000, { logger, isAligned: true }, () => this.#reclaimSpace()),
      every(idle.intervalMs, { logger }, () => this.#dropIdleCaches()),
    ];
    const compaction = autoCompaction(setup.autoCompaction);
    if (compaction !== undefined)
      this.#timers.push(every(compaction.interval, { logger }, () => this.#compactHistory(compaction)));
  }

  stop(): void {
    this.#isStopped = true;
    for (const timer of this.#timers) void timer.stop();
  }

  follow(state: MemberState): void {
    if (state.leading === this.#leads) return;
    this.#leads = state.leading;
    const { store, setup } = this.#around;
    // Leases live on from where the last leader is known to have left them, with time to find the new one.
    if (this.#leads) store.leasePromote(setup.electionTimeout / 1000);
    else store.leaseDemote();
  }

  /** Seconds the lease has from now on; 0: there is none. */
  renew(lease: bigint): number {
    if (!this.#leads) return notLeading;
    const { store } = this.#around;
    try {
      const { ttl, checkpointed } = store.leaseRenew(lease);
      if (checkpointed) this.#checkpoint([[lease, 0]]);
      return ttl;
    } catch (error) {
      if (error instanceof Error && 'code' in error && error.code === 'lease_not_found') return 0;
      if (error instanceof Error && 'code' in error && error.code === 'not_leader') return notLeading;
      throw error;
    }
  }

  /** Seconds the lease has left; -1: there is none. */
  timeToLive(lease: bigint): number {
    return this.#leads ? this.#around.store.leaseInfo(lease, false).ttl : notLeading;
  }

  #mindLeases(): void {
    if (!this.#leads) return;
    const { store, propose } = this.#around;
    const expired = store.expiredLeases(leaseBatch);
    if (expired.length > 0) propose(expired.map((id) => encodeCommand('leaseRevoke', encodeInteger(1, id))));
    const checkpoints = store.leaseCheckpoints(leaseBatch);
    if (checkpoints.length > 0) this.#checkpoint(checkpoints);
  }

  #checkpoint(checkpoints: readonly (readonly [bigint, number])[]): void {
    const request = LeaseCheckpointRequest.encode({
      checkpoints: checkpoints.map(([ID, remaining]) => ({ ID, remainingTTL: BigInt(remaining) })),
    });
    this.#around.propose([encodeCommand('leaseCheckpoint', request.finish())]);
  }

  #mindSpace(): void {
    const { store, setup, logger, propose } = this.#around;
    const { quotaExceeded, dbSize, quotaBytes } = store.stats();
    if (!quotaExceeded) return;
    // As in etcd, the alarm is raised again if it was disarmed without freeing space.
    const self = BigInt(setup.memberId);
    if (store.alarms().some(({ memberId, alarm }) => memberId === self && alarm === 'nospace')) return;
    logger.error({ dbSize, quotaBytes }, 'the store is over its space quota: writes are refused');
    const alarm = AlarmRequest.encode({ action: 1, memberID: self, alarm: 1 });
    propose([encodeCommand('alarm', alarm.finish())]);
  }

  /** A stop closes the store under a rewrite in flight. No failure of a rewrite may end the member. */
  #reclaimSpace(): Promise<void> {
    return this.#reclaim.poll(performance.now()).catch((err: unknown) => {
      if (!this.#isStopped) this.#around.logger.warn({ err }, 'cannot reclaim the space of past revisions; will retry');
    });
  }

  #dropIdleCaches(): void {
    const { store, logger } = this.#around;
    const { revision } = store.state();
    const isIdle = revision - this.#lastRevision < idle.revisions;
    this.#lastRevision = revision;
    const { recordCacheBytes, blockCacheBytes } = store.stats();
    if (!isIdle || recordCacheBytes + blockCacheBytes <= idleCacheBytes) return;
    store
      .dropCaches()
      .catch((err: unknown) =>
        logger.warn({ err }, "cannot free the idle store's caches, so it uses more memory; will retry"),
      );
  }

  #compactHistory(compaction: AutoCompaction): void {
    const { store } = this.#around;
    const due = compaction.observe(performance.now(), store.state().revision);
    // Every member remembers the revisions; only the leader acts.
    if (due === undefined || !this.#leads || due <= store.state().compactRevision) return;
    this.#compact(due);
  }

  #compact(revision: number): void {
    this.#around.logger.info({ revision }, 'compacting history');
    this.#around.propose([encodeCommand('compaction', encodeInteger(1, BigInt(revision)))]);
  }
}
