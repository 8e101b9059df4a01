import type { Worker } from 'node:worker_threads';
import type { LeaderQuestion_Kind } from '../../../proto/generated/raft/messages.ts';
import { afterMicrotasks } from '../../lib/after-microtasks.ts';
import { InFlight } from '../../lib/in-flight.ts';
import type { Logger } from '../../lib/logger.ts';
import { Buckets } from '../../lib/metrics/buckets.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import { recentLines } from '../../lib/recent-log-lines.ts';
import { startWorker } from '../../lib/worker-thread.ts';
import type { MemberState } from '../../raft/driver.ts';
import type { StoreError } from '../store.ts';
import { MembershipBusyError, storeError } from '../store-error-table.ts';
import { describeFailure, type StoreFailure } from './failure.ts';
import type { AppliedCommand, NativeStore, RequestKind } from './native.ts';
import { encodeCommand } from './native.ts';
import { PeerMetrics } from './peer-metrics.ts';
import {
  diskBounds,
  type FromRaftThread,
  type PeerSetup,
  packBatch,
  type RaftThreadSetup,
  requestTimeoutMs,
  type ToRaftThread,
} from './raft-thread-protocol.ts';

/** Requests in flight beyond which further ones are refused. */
const maxPending = 50_000;
/** A batch costs the store about the same whatever its size, so a smaller number of proposals waits while the store is busy. */
const minHurriedProposals = 12;
/** Reads have stalled when none was answered in so many checks, which are a second apart. A pause of this thread counts as one. */
const stalledAfterChecks = 4;
/** A member that nobody reads from tries a read of its own after so many checks. */
const probeAfterChecks = 3;

interface Pending<T> {
  readonly since: number;
  readonly resolve: (value: T) => void;
  readonly reject: (error: StoreError) => void;
}

export interface RaftThreadEvents {
  onState(state: MemberState): void;
  /** The store has failed and takes nothing any more. */
  onFatal(failure: StoreFailure): void;
  /** This member has been removed from the cluster. */
  onRemoved(): void;
}

/** The store's thread as the API's thread sees it: proposals go over in batches, results come back in batches. */
export class RaftThread {
  readonly #worker: Worker;
  readonly #store: NativeStore;
  readonly #memberId: bigint;
  readonly #events: RaftThreadEvents;
  readonly #logger: Logger;
  /** The worker's word that this member is the only voter and leads: then what it has applied is all there is. */
  readonly #alone: Int32Array;
  /** Seconds that writes to the log have taken until they were on disk. */
  readonly fsyncs: Buckets;
  /** Seconds that batches of committed writes have taken to apply to RocksDB. */
  readonly commits: Buckets;
  #peerMetrics: ReadonlyMap<number, PeerMetrics> = new Map();
  #proposalsFailed = 0;
  #state: MemberState | undefined;
  #leadersSeen = 0;
  #failed: StoreError | undefined;
  #next = 1;
  #batch: Uint8Array[] = [];
  #readBatch: number[] = [];
  #flushing = false;
  #hurrying = false;
  #checksWithoutAnswer = 0;
  #checksWithoutRead = 0;
  readonly #proposals = new InFlight<number, Pending<AppliedCommand>>();
  readonly #reads = new InFlight<number, Pending<void>>();
  readonly #requests = new InFlight<number, Pending<number>>();
  readonly #sweep: Periodic;
  readonly started: Promise<{ readonly host: string; readonly port: number } | undefined>;
  readonly #stopped: Promise<void>;

  constructor(
    store: NativeStore,
    setup: Omit<RaftThreadSetup, 'alone' | 'fsyncs' | 'commits'>,
    events: RaftThreadEvents,
    logger: Logger,
  ) {
    this.#store = store;
    this.#memberId = BigInt(setup.memberId);
    this.#events = events;
    this.#logger = logger;
    const alone = new SharedArrayBuffer(4);
    this.#alone = new Int32Array(alone);
    const fsyncs = Buckets.sharedMemory(diskBounds);
    this.fsyncs = new Buckets(diskBounds, fsyncs);
    const commits = Buckets.sharedMemory(diskBounds);
    this.commits = new Buckets(diskBounds, commits);
    // A restarted member must not answer to what its former life has proposed.
    this.#next = Math.floor(Date.now() * 1000) % 2 ** 50;
    this.#worker = startWorker('raft-worker', import.meta.url, {
      workerData: { ...setup, alone, fsyncs, commits } satisfies RaftThreadSetup,
    });
    const start = Promise.withResolvers<{ host: string; port: number } | undefined>();
    this.started = start.promise;
    this.started.catch(() => {
      // The caller that starts the store awaits this promise. A later failure is reported as fatal.
    });
    this.#stopped = new Promise((resolve) => this.#worker.once('exit', () => resolve()));
    this.#worker.on('error', (error: Error) => {
      start.reject(error);
      this.#fail(describeFailure(error));
    });
    this.#worker.on('exit', () => this.#rejectAll(this.#failed ?? storeError('unavailable')));
    this.#worker.on('message', (message: FromRaftThread) => {
      if (!(message instanceof ArrayBuffer) && message.type === 'started') start.resolve(message.peerAddress);
      else this.failOnThrow(() => this.#receive(message));
    });
    this.#sweep = every(1000, { logger: this.#logger, isAligned: true }, () => {
      this.#giveUp();
      this.#checkReads();
    });
  }

  get state(): MemberState | undefined {
    return this.#state;
  }

  /** How often the leader has become another one, or known again, since this member started. */
  get leadersSeen(): number {
    return this.#leadersSeen;
  }

  /** How many of this member's proposals have timed out since it started. */
  get proposalsFailed(): number {
    return this.#proposalsFailed;
  }

  /** By the ids of the other members. */
  get peerMetrics(): ReadonlyMap<number, PeerMetrics> {
    return this.#peerMetrics;
  }

  /** Whether linearizable reads go unanswered, whatever the cause: a full or hung disk, a long way to catch up, a one-way link. */
  get areReadsStalled(): boolean {
    return this.#checksWithoutAnswer >= stalledAfterChecks;
  }

  /** Whether what is applied here now is linearizable without asking anyone. */
  readsAlone(): boolean {
    return Atomics.load(this.#alone, 0) === 1;
  }

  /** Resolves with the result once the request has been applied here. Rejects when nobody knows whether it ever will be. */
  propose(kind: RequestKind, request: Uint8Array): Promise<AppliedCommand> {
    return new Promise((resolve, reject) => {
      const refused = this.#refusal(this.#proposals.size);
      if (refused !== undefined) throw refused;
      const proposal = this.#next++;
      this.#proposals.set(proposal, { since: performance.now(), resolve, reject });
      this.#batch.push(encodeCommand(kind, request, { proposal, proposer: this.#memberId }));
      this.#flushSoon();
    });
  }

  /** Lets what has been proposed cross over before the end of this turn: for callers that come in batches of their own. */
  hurry(): void {
    if (this.#hurrying) return;
    this.#hurrying = true;
    afterMicrotasks(() => {
      this.#hurrying = false;
      const waiting = this.#batch.length;
      if (waiting >= Math.min(minHurriedProposals, this.#proposals.size)) this.failOnThrow(() => this.#flush());
    });
  }

  /** Resolves when what is applied here is at least as new as everything acknowledged anywhere before the call. */
  confirmRead(): Promise<void> {
    if (this.readsAlone()) return Promise.resolve();
    return new Promise((resolve, reject) => {
      const refused = this.#refusal(this.#reads.size);
      if (refused !== undefined) throw refused;
      this.#checksWithoutRead = 0;
      const read = this.#next++;
      this.#reads.set(read, { since: performance.now(), resolve, reject });
      this.#readBatch.push(read);
      this.#flushSoon();
    });
  }

  /** A rare request that is answered by one number. */
  request(make: (request: number) => ToRaftThread): Promise<number> {
    return new Promise((resolve, reject) => {
      if (this.#failed !== undefined) throw this.#failed;
      const request = this.#next++;
      this.#requests.set(request, { since: performance.now(), resolve, reject });
      this.#worker.postMessage(make(request));
    });
  }

  /** Asks the leader, wherever it is, what it alone knows. Fails with `timeout` when none is found in time. */
  ask(kind: LeaderQuestion_Kind, id: bigint): Promise<number> {
    return this.request((request) => ({ type: 'ask', request, question: { kind, id: BigInt.asUintN(64, id) } }));
  }

  transferLeadership(to: number): void {
    this.#worker.postMessage({ type: 'transfer', to } satisfies ToRaftThread);
  }

  /** Replaces this member's certificate and the CA with which it verifies its peers. */
  renewPeerTls(tls: NonNullable<PeerSetup['tls']>): void {
    this.#worker.postMessage({ type: 'peerTls', tls } satisfies ToRaftThread);
  }

  async stop(): Promise<void> {
    void this.#sweep.stop();
    this.#flush();
    this.#worker.postMessage({ type: 'stop' } satisfies ToRaftThread);
    await this.#stopped;
  }

  /** Runs a step of the delivery of writes. After an exception there, caches and answers could be wrong, so the store fails. */
  failOnThrow(deliver: () => void): void {
    try {
      deliver();
    } catch (error) {
      this.#fail(describeFailure(error));
    }
  }

  #refusal(pending: number): StoreError | undefined {
    return this.#failed ?? (pending >= maxPending ? storeError('too_many_requests') : undefined);
  }

  /** Everything that comes up in this turn of the event loop crosses over together. */
  #flushSoon(): void {
    if (this.#flushing) return;
    this.#flushing = true;
    setImmediate(() => this.failOnThrow(() => this.#flush()));
  }

  #flush(): void {
    this.#flushing = false;
    if (this.#batch.length > 0) {
      const packed = packBatch(this.#batch);
      this.#batch = [];
      this.#worker.postMessage(packed, [packed]);
    }
    if (this.#readBatch.length > 0) {
      const message: ToRaftThread = { type: 'read', reads: this.#readBatch };
      this.#readBatch = [];
      this.#worker.postMessage(message);
    }
  }

  #receive(message: FromRaftThread): void {
    if (message instanceof ArrayBuffer) {
      for (const result of this.#store.decodeApplied(message)) {
        if (!result.mine) continue;
        this.#proposals.take(result.proposal)?.resolve(result);
      }
      return;
    }
    switch (message.type) {
      case 'readable':
        for (const read of message.reads) {
          const pending = this.#reads.take(read);
          if (pending !== undefined) this.#checksWithoutAnswer = 0;
          pending?.resolve();
        }
        return;
      case 'state':
        if (message.state.leader !== 0 && message.state.leader !== this.#state?.leader) this.#leadersSeen++;
        this.#state = message.state;
        this.#events.onState(message.state);
        return;
      case 'answer':
        this.#requests.take(message.request)?.resolve(message.value);
        return;
      case 'refusal': {
        const { request, message: text, isTransient } = message;
        const error = isTransient ? new MembershipBusyError(text) : storeError('unhealthy_cluster', text);
        this.#requests.take(request)?.reject(error);
        return;
      }
      case 'peerMetrics':
        this.#peerMetrics = new Map([...message.peers].map(([id, memory]) => [id, new PeerMetrics(memory)]));
        return;
      case 'line':
        recentLines.add(message.line);
        return;
      case 'removed':
        this.#events.onRemoved();
        return;
      case 'fatal':
        this.#fail(message.failure);
        return;
      default:
        return;
    }
  }

  #fail(failure: StoreFailure): void {
    if (this.#failed !== undefined) return;
    this.#failed = storeError('unavailable');
    this.#rejectAll(this.#failed);
    this.#events.onFatal(failure);
  }

  #rejectAll(error: StoreError): void {
    for (const waiting of [this.#proposals, this.#reads, this.#requests] as InFlight<number, Pending<never>>[]) {
      for (const pending of waiting.takeWhile(() => true)) pending.reject(error);
    }
  }

  /** Clients leave a member whose reads have stalled, so it needs reads of its own to see that it serves again. */
  #checkReads(): void {
    if (this.readsAlone()) this.#checksWithoutAnswer = 0;
    // An election has a time limit of its own.
    else if (!this.#state?.leader) return;
    else if (this.#reads.size > 0) this.#checksWithoutAnswer++;
    else if (this.#checksWithoutAnswer > 0 || ++this.#checksWithoutRead >= probeAfterChecks)
      this.confirmRead().catch(() => {
        // The checks have counted it.
      });
  }

  #giveUp(): void {
    const limit = performance.now() - requestTimeoutMs;
    const proposalsBefore = this.#proposals.size;
    let count = 0;
    for (const waiting of [this.#proposals, this.#reads, this.#requests] as InFlight<number, Pending<never>>[]) {
      for (const pending of waiting.takeWhile(({ since }) => since <= limit)) {
        pending.reject(storeError('timeout'));
        count++;
      }
    }
    this.#proposalsFailed += proposalsBefore - this.#proposals.size;
    if (count > 0) this.#logger.warn({ count, leader: this.#state?.leader ?? 0 }, 'requests timed out');
  }
}
