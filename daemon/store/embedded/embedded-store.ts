// The `Store` of a server with the embedded store. It joins two parts: the Raft thread, which
// orders the writes, and the native store in C++, which applies them and answers reads and watches.
//
// A write takes these steps:
// 1. It is checked and encoded on the calling thread, and crosses to the Raft thread in a batch
//    with other writes.
// 2. Raft commits it, which takes a sync of the log on a majority of the voters.
// 3. The native store applies it, and returns the encoded response. Only then does the call
//    resolve.
//
// A write that times out may still be applied later.
//
// A read never enters the log. It first waits until the leader has confirmed that it still leads,
// and this member has applied all that was committed by then. It then reads the native store on the
// calling thread. So it sees every write that was acknowledged before it began. A serializable read
// skips the wait, and so does the leader of a cluster with one voter.
import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import {
  LeaseCheckpointRequest,
  LeaseGrantRequest,
  LeaseGrantResponse,
} from '../../../proto/generated/etcd/messages.ts';
import { LeaderQuestion_Kind } from '../../../proto/generated/raft/messages.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import { pollUntil } from '../../lib/retry.ts';
import { storedConfig } from '../../raft/replica-disk.ts';
import {
  decodeDeleteRange,
  decodePut,
  decodeTxn,
  encodeDeleteRange,
  encodeInteger,
  encodePut,
  encodeTxn,
} from '../etcd-messages.ts';
import { checkDeleteRange, checkPut, checkRange, checkTxn, maxLeaseTtl } from '../request-rules.ts';
import { type SnapshotStream, streamSnapshotFile } from '../snapshot/snapshot-file.ts';
import {
  type DeleteRangeRequest,
  type KeyValue,
  type LeaseStatus,
  type Member,
  type PutRequest,
  type RangeRequest,
  type RangeResult,
  type Store,
  StoreError,
  type StoreFault,
  type StoreStatus,
  type TxnRequest,
  type TxnResult,
  type Watcher,
  type WatchHandler,
  type WatchRequest,
} from '../store.ts';
import { storeError } from '../store-error-table.ts';
import { DiskGuard } from './disk-guard.ts';
import { MembershipChanges } from './membership.ts';
import type { NativeStore, NativeWatchHub, RequestKind } from './native.ts';
import type { RaftThread } from './raft-thread.ts';
import { loadMembers, requestTimeoutMs } from './raft-thread-protocol.ts';

/** The etcd version that the store reports in its status. */
export const etcdVersion = '3.6.0';
/** Bytes a request may have, as etcd's `--max-request-bytes`. */
export const maxRequestBytes = 1.5 * 1024 * 1024;
/** Milliseconds between two progress reports to a watcher that asked for them. */
const progressIntervalMs = 10 * 60 * 1000;

/**
 * Followers can commit and apply an entry while the leader's own disk still writes it. So a confirmed read says whether a lease exists,
 * and a leader that disagrees is asked again after this pause.
 */
async function waitForLeaderToApply(askedSince: number): Promise<void> {
  if (performance.now() - askedSince > requestTimeoutMs) throw storeError('timeout');
  await delay(50);
}

export class EmbeddedStore implements Store {
  readonly native: NativeStore;
  readonly thread: RaftThread;
  readonly memberId: bigint;
  readonly clusterId: bigint;
  readonly diskGuard: DiskGuard;
  readonly #directory: string;
  readonly #hub: NativeWatchHub;
  readonly #watches = new Map<number, { readonly handler: WatchHandler; readonly progress: boolean }>();
  readonly #leadershipListeners = new Set<(leader: boolean) => void>();
  readonly #progressTimer: Periodic;
  readonly membership: MembershipChanges;
  readonly #closeListeners: (() => void)[] = [];
  #closed = false;

  /** `directory`: where snapshots are made ready. */
  constructor(native: NativeStore, thread: RaftThread, memberId: bigint, clusterId: bigint, directory: string) {
    this.native = native;
    this.#directory = directory;
    this.diskGuard = new DiskGuard(native, directory);
    this.thread = thread;
    this.memberId = memberId;
    this.clusterId = clusterId;
    this.#hub = native.createWatchHub((deliver) => thread.failOnThrow(deliver));
    this.membership = new MembershipChanges(thread, clusterId, () => this.members());
    this.#progressTimer = every(progressIntervalMs, {}, () => {
      for (const [id, { progress }] of this.#watches) if (progress) this.#hub.requestProgress(id);
    });
  }

  async range(request: RangeRequest): Promise<RangeResult> {
    checkRange(request);
    if (!request.serializable && !this.thread.readsAlone()) await this.thread.confirmRead();
    this.#assertOpen();
    return this.native.range(request);
  }

  async put(request: PutRequest): Promise<{ revision: number; prevKv?: KeyValue }> {
    checkPut(request);
    return decodePut(await this.write('put', encodePut(request)));
  }

  async deleteRange(
    request: DeleteRangeRequest,
  ): Promise<{ revision: number; deleted: number; prevKvs: readonly KeyValue[] }> {
    checkDeleteRange(request);
    return decodeDeleteRange(await this.write('deleteRange', encodeDeleteRange(request)));
  }

  async txn(request: TxnRequest): Promise<TxnResult> {
    checkTxn(request);
    this.thread.hurry();
    return decodeTxn(await this.write('txn', encodeTxn(request)));
  }

  /** Proposes an encoded request; the encoded response. Throws what the store answered. */
  async write(kind: RequestKind, request: Uint8Array): Promise<Buffer> {
    if (request.length > maxRequestBytes) throw storeError('request_too_large');
    const result = await this.diskGuard.admit(kind, request, () => this.thread.propose(kind, request));
    if (result.error !== undefined) throw storeError(result.error);
    return result.response;
  }

  async watch(request: WatchRequest, handler: WatchHandler): Promise<Watcher> {
    this.#assertOpen();
    if (request.key.length === 0) throw storeError('empty_key');
    const { id } = this.#hub.watch(request, {
      onEvents: (events, revision) => handler.onEvents(events, revision),
      onProgress: (revision) => handler.onProgress?.(revision),
      onCancel: (reason, compactRevision) => {
        this.#watches.delete(id);
        handler.onCancel(reason, compactRevision);
      },
    });
    this.#watches.set(id, { handler, progress: request.progressNotify === true });
    return {
      requestProgress: () => this.#hub.requestProgress(id),
      cancel: () => {
        this.#watches.delete(id);
        this.#hub.cancel(id);
      },
    };
  }

  async compact(revision: number): Promise<void> {
    await this.write('compaction', encodeInteger(1, BigInt(revision)));
  }

  async leaseGrant(ttlSeconds: number, id = 0n): Promise<{ id: bigint; ttl: number }> {
    const response = LeaseGrantResponse.decode(await this.grantLease(BigInt(Math.trunc(ttlSeconds)), id));
    return { id: response.ID, ttl: Number(response.TTL) };
  }

  /** The encoded response; an id of 0 lets the store choose. */
  async grantLease(ttl: bigint, id: bigint): Promise<Buffer> {
    if (ttl > BigInt(maxLeaseTtl)) throw storeError('lease_ttl_too_large');
    const ID = id === 0n ? randomBytes(8).readBigInt64BE() & 0x7fff_ffff_ffff_ffffn || 1n : id;
    return this.write('leaseGrant', LeaseGrantRequest.encode({ TTL: ttl, ID }).finish());
  }

  async leaseRevoke(id: bigint): Promise<void> {
    await this.write('leaseRevoke', encodeInteger(1, id));
  }

  /**
   * Only the leader keeps a lease's remaining time, and a leader may have been replaced without
   * knowing it.
   *
   * 1. Renew the lease at the leader.
   * 2. Confirm a read. If the term has changed meanwhile, the renewal may be void, so begin again.
   * 3. After that read, this member's own state says whether the lease exists. If it exists
   *    although the leader did not renew it, the leader is behind, so wait and begin again.
   */
  async leaseKeepAlive(id: bigint): Promise<{ ttl: number }> {
    const since = performance.now();
    for (;;) {
      this.#assertOpen();
      const term = this.thread.state?.term;
      const ttl = await this.#renewLease(id);
      // A leader that was replaced and has not heard of it renews in vain: it must have led still after it did.
      if (!this.thread.readsAlone()) await this.thread.confirmRead();
      if (this.thread.state?.term !== term) continue;
      this.#assertOpen();
      if (this.native.leaseInfo(id, false).ttl < 0) throw storeError('lease_not_found');
      if (ttl > 0) return { ttl };
      // The leader has yet to apply the grant, or to revoke the expired lease.
      await waitForLeaderToApply(since);
    }
  }

  /** Renews a lease at the leader, and returns its TTL in seconds, or 0 if the lease does not exist. */
  async #renewLease(id: bigint): Promise<number> {
    if (!this.thread.readsAlone()) return this.thread.ask(LeaderQuestion_Kind.RENEW_LEASE, id);
    try {
      const { ttl, checkpointed } = this.native.leaseRenew(id);
      if (checkpointed) {
        const request = LeaseCheckpointRequest.encode({ checkpoints: [{ ID: id, remainingTTL: 0n }] }).finish();
        await this.write('leaseCheckpoint', request);
      }
      return ttl;
    } catch (error) {
      if (error instanceof StoreError && error.code === 'lease_not_found') return 0;
      throw error;
    }
  }

  async leaseTimeToLive(id: bigint, keys: boolean): Promise<LeaseStatus> {
    const since = performance.now();
    for (;;) {
      if (!this.thread.readsAlone()) await this.thread.confirmRead();
      this.#assertOpen();
      const known = this.native.leaseInfo(id, keys);
      if (known.ttl < 0 || this.thread.state?.leading) return known;
      // Only the leader tracks a lease's remaining time.
      const ttl = await this.thread.ask(LeaderQuestion_Kind.TIME_TO_LIVE, id);
      if (ttl >= 0) return { ...known, ttl };
      await waitForLeaderToApply(since);
    }
  }

  async leases(): Promise<readonly bigint[]> {
    if (!this.thread.readsAlone()) await this.thread.confirmRead();
    this.#assertOpen();
    return this.native.leases();
  }

  async *snapshot(): AsyncGenerator<Buffer> {
    yield* (await this.snapshotStream()).bytes;
  }

  /** Returns a snapshot as a stream, with its length. `label`: a text that `snapshotStatus` gives back. */
  snapshotStream(label?: string): Promise<SnapshotStream> {
    this.#assertOpen();
    return streamSnapshotFile(this.#chunks(), this.#directory, label);
  }

  async *#chunks(): AsyncIterable<Buffer> {
    const snapshot = this.native.snapshot();
    try {
      for (let chunk = await snapshot.read(); chunk !== undefined; chunk = await snapshot.read()) yield chunk;
    } finally {
      snapshot.close();
    }
  }

  async members(): Promise<readonly Member[]> {
    this.#assertOpen();
    const records = loadMembers(this.native);
    // Read after the records: a member that is in them is in here as what it was added as, and never taken for a voter too early.
    const config = storedConfig(this.native);
    const learners = new Set([...config.learners, ...config.learnersNext]);
    return records
      .sort((a, b) => a.id - b.id)
      .map(({ id, name, peerUrls, clientUrls }) => ({
        id: BigInt(id),
        name,
        peerUrls,
        clientUrls,
        isLearner: learners.has(id),
      }));
  }

  faults(): StoreFault[] {
    const faults: StoreFault[] = this.diskGuard.problem() === undefined ? [] : ['DiskFull'];
    if (!this.thread.state?.leader) faults.push('NoLeader');
    else if (this.thread.areReadsStalled) faults.push('ReadsStalled');
    return faults;
  }

  async status(): Promise<StoreStatus> {
    this.#assertOpen();
    const { revision, compactRevision, appliedIndex } = this.native.state();
    const { dbSize, dbSizeInUse, quotaBytes } = this.native.stats();
    const state = this.thread.state;
    const log = this.native.logState();
    const errors = this.native
      .alarms()
      .map(({ memberId, alarm }) => `memberID:${memberId} alarm:${alarm.toUpperCase()} `);
    const diskProblem = this.diskGuard.problem();
    if (diskProblem !== undefined) errors.push(diskProblem);
    if (state === undefined || state.leader === 0) errors.push('etcdserver: no leader');
    return {
      version: etcdVersion,
      clusterId: this.clusterId,
      memberId: this.memberId,
      revision,
      compactRevision: Math.max(compactRevision, 0),
      leader: BigInt(state?.leader ?? 0),
      raftIndex: log.lastIndex,
      raftTerm: state?.term ?? log.hardState.term,
      raftAppliedIndex: appliedIndex,
      dbSize,
      dbSizeInUse,
      dbSizeQuota: quotaBytes,
      isLearner: storedConfig(this.native).learners.includes(Number(this.memberId)),
      errors,
    };
  }

  isLeader(): boolean {
    return !this.#closed && this.thread.state?.leading === true;
  }

  onLeadership(listener: (leader: boolean) => void): () => void {
    this.#leadershipListeners.add(listener);
    return () => this.#leadershipListeners.delete(listener);
  }

  /** Called by whoever watches the thread. */
  leadershipChanged(leader: boolean): void {
    for (const listener of this.#leadershipListeners) listener(leader);
  }

  /** Resolves when that member leads; rejects with `timeout` when it does not within the time of a request. */
  async moveLeader(target: number): Promise<void> {
    this.thread.transferLeadership(target);
    if (!(await pollUntil(() => this.thread.state?.leader === target, { intervalMs: 20, timeoutMs: 5000 })))
      throw storeError('timeout');
  }

  /** Calls back before the native store is closed. */
  onClose(listener: () => void): void {
    this.#closeListeners.push(listener);
  }

  /** Ends every watch; the native store is left to whoever opened it. */
  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    void this.#progressTimer.stop();
    for (const { handler } of this.#watches.values()) handler.onCancel(storeError('unavailable'));
    this.#watches.clear();
    this.#hub.close();
    for (const listener of this.#closeListeners) listener();
  }

  #assertOpen(): void {
    if (this.#closed) throw storeError('unavailable');
  }
}
