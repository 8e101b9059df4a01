import { setTimeout as sleep } from 'node:timers/promises';
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { AlarmRequest } from '../../../proto/generated/etcd/messages.ts';
import { type HashAnswer, type LeaderQuestion, LeaderQuestion_Kind } from '../../../proto/generated/raft/messages.ts';
import { errorMessage } from '../../lib/errors.ts';
import { createLogger, type Logger } from '../../lib/logger.ts';
import { Buckets } from '../../lib/metrics/buckets.ts';
import { recentLines } from '../../lib/recent-log-lines.ts';
import { allowSlowLinks } from '../../lib/slow-links.ts';
import { bootstrapEntries } from '../../raft/bootstrap.ts';
import type { ConfigChange } from '../../raft/config-change.ts';
import { RaftDriver } from '../../raft/driver.ts';
import { askUntilAnswered, notLeading, TermEnd } from '../../raft/leader-question.ts';
import type { connectPeers, PeerServer } from '../../raft/peer-transport.ts';
import { ProposalRefusedError } from '../../raft/refusals.ts';
import { storeCallStatus, storeError } from '../store-error-table.ts';
import { CorruptionCheck } from './corruption-check.ts';
import { describeFailure } from './failure.ts';
import { LeaderDuties } from './leader-duties.ts';
import { encodeCommand, type NativeStore, openStore } from './native.ts';
import { anyMine, proposalNumberOf } from './native-packing.ts';
import { PeerMetrics } from './peer-metrics.ts';
import { PositionWriter } from './position-file.ts';
import {
  diskBounds,
  type FromRaftThread,
  loadMembers,
  type MemberRecord,
  memberKeyPrefix,
  type RaftThreadSetup,
  requestTimeoutMs,
  type ToRaftThread,
  unpackBatch,
} from './raft-thread-protocol.ts';

const slowSyncMs = 1000;
const slowSyncWarning =
  "slow fdatasync: the store's disk holds up writes; use a faster disk, or keep other programs off it";

allowSlowLinks();

// Copied, never transferred: large buffers from the addon are external memory, which cannot change threads.
const tell = (message: FromRaftThread): void => parentPort?.postMessage(message);

const hashKv = async (store: NativeStore, revision: number): Promise<HashAnswer> => {
  const { hash, compactRevision } = await store.hashKv(revision);
  return { hash, compactRevision: BigInt(compactRevision) };
};

/** The store's own thread: Raft, the log and apply, with nothing user-driven in it. */
async function run(): Promise<void> {
  const port = parentPort;
  if (port === null) throw new Error('the Raft worker is started by the embedded store');
  const setup = workerData as RaftThreadSetup;
  const logger = createLogger('store', setup.logLevel);
  recentLines.follow((line) => tell({ type: 'line', line }));
  const store = openStore(setup.dataDir);

  if (setup.bootstrap !== undefined && store.logState().lastIndex === 0) {
    const entries = bootstrapEntries(setup.bootstrap.map((member) => ({ id: member.id, context: member })));
    await store.appendLog(entries, { term: 1, vote: 0n, commit: entries.length });
  }

  await new LocalMember(setup, store, logger).start(port);
}

/** This server's member of the Raft group. */
class LocalMember {
  readonly #setup: RaftThreadSetup;
  readonly #store: NativeStore;
  readonly #logger: Logger;
  #positions: PositionWriter | undefined;
  /** Aborted when the member begins to stop. */
  readonly #life = new AbortController();
  readonly #termEnd = new TermEnd();
  readonly #aloneFlag: Int32Array;
  #peers: PeerServer | undefined;
  #peerMetrics = new Map<number, PeerMetrics>();
  /** A peer's question may arrive before the driver exists. */
  #driver: RaftDriver | undefined;
  #duties: LeaderDuties | undefined;
  #corruptionCheck: CorruptionCheck | undefined;
  #hasBelonged: boolean;

  constructor(setup: RaftThreadSetup, store: NativeStore, logger: Logger) {
    this.#setup = setup;
    this.#store = store;
    this.#logger = logger;
    this.#aloneFlag = new Int32Array(setup.alone);
    this.#hasBelonged = setup.knownPeers.length === 0;
  }

  /** Starts Raft, and serves the main thread on `port`. */
  async start(port: MessagePort): Promise<void> {
    const [setup, store, logger] = [this.#setup, this.#store, this.#logger];
    if (setup.peer !== undefined) await this.#connectPeers(setup.peer);
    const peers = this.#peers;
    const driver = this.#createDriver();
    this.#driver = driver;
    this.#duties = new LeaderDuties({ store, setup, logger, propose: (commands) => driver.propose(commands) });
    this.#corruptionCheck = startCorruptionCheck({ setup, driver, peers }, store, logger);
    this.#setPeers();
    driver.start();
    const ask = (question: LeaderQuestion): Promise<number> =>
      // The caller times out first, with an error of its own.
      askUntilAnswered(() => this.#askLeader(question), 2 * requestTimeoutMs, this.#life.signal);
    port.on('message', messageHandler({ setup, driver, peers, ask, stop: () => this.#stop(port) }));
    tell({ type: 'started', peerAddress: peers?.address });
  }

  async #stop(port: MessagePort): Promise<void> {
    if (this.#life.signal.aborted) return;
    this.#life.abort();
    this.#duties?.stop();
    this.#corruptionCheck?.stop();
    await this.#driver?.stop();
    await this.#peers?.stop();
    await this.#positions?.stop();
    this.#store.close();
    port.close();
  }

  async #connectPeers(peer: NonNullable<RaftThreadSetup['peer']>): Promise<void> {
    const [setup, store] = [this.#setup, this.#store];
    // Only a member with peers pays for loading the transport.
    const { connectPeers } = await import('../../raft/peer-transport.ts');
    this.#peers = await connectPeers({
      id: setup.memberId,
      clusterId: setup.clusterId,
      ...peer,
      logger: this.#logger,
      handler: () => this.#driver,
      takeSnapshot: () => {
        const config = this.#driver!.config;
        return { config, snapshot: store.snapshot() };
      },
      installSnapshot: () => snapshotInstall(store, setup),
      answer: (question) => this.#answerAsLeader(question),
      hashKv: (revision) => hashKv(store, revision),
      statusOf: storeCallStatus,
      onSendFailed: (to, count) => this.#peerMetrics.get(to)?.countSendFailures(count),
      onRoundTrip: (to, milliseconds) => this.#peerMetrics.get(to)?.observeRoundTrip(milliseconds / 1000),
    });
  }

  #createDriver(): RaftDriver {
    const setup = this.#setup;
    const fsyncs = new Buckets(diskBounds, setup.fsyncs);
    const commits = new Buckets(diskBounds, setup.commits);
    if (setup.positionFile) this.#positions = new PositionWriter(setup.positionFile, setup, this.#logger);
    return new RaftDriver({
      id: setup.memberId,
      disk: this.#store,
      onSynced: (milliseconds, position) => {
        fsyncs.observe(milliseconds / 1000);
        this.#positions?.record(position);
        if (milliseconds > slowSyncMs) this.#logger.warn({ milliseconds: Math.round(milliseconds) }, slowSyncWarning);
      },
      onBatchWritten: (milliseconds) => commits.observe(milliseconds / 1000),
      ...(this.#peers === undefined ? {} : { transport: this.#peers }),
      heartbeatInterval: setup.heartbeatInterval,
      electionTimeout: setup.electionTimeout,
      proposalNumber: proposalNumberOf(BigInt(setup.memberId)),
      keepEntries: setup.peer === undefined ? 500 : 5000,
      onApplied: (results) => {
        // Results of other members' proposals are not passed on, because no caller here waits for them.
        if (anyMine(results)) tell(results);
      },
      onReadable: (reads) => tell({ type: 'readable', reads }),
      onState: (state) => {
        this.#duties?.follow(state);
        this.#termEnd.follow(state.term);
        const { voters, votersOutgoing } = state.config;
        const alone = voters.length === 1 && voters[0] === setup.memberId && votersOutgoing.length === 0;
        Atomics.store(this.#aloneFlag, 0, alone && state.leading ? 1 : 0);
        tell({ type: 'state', state });
      },
      onConfig: (config) => {
        // With more voters, another member may lead. The next state report says whether this member is still alone.
        if (config.voters.length > 1) Atomics.store(this.#aloneFlag, 0, 0);
        this.#setPeers();
        const { voters, votersOutgoing, learners } = config;
        const member = [...voters, ...votersOutgoing, ...learners].includes(setup.memberId);
        // A joining member replays configurations from before it joined, which must not count as its removal.
        if (!member && this.#hasBelonged && voters.length > 0) tell({ type: 'removed' });
        this.#hasBelonged ||= member;
      },
      describeChange,
      onFatal: (error) => tell({ type: 'fatal', failure: describeFailure(error) }),
    });
  }

  #setPeers(): void {
    const { knownPeers, memberId } = this.#setup;
    const others = [...knownPeers, ...loadMembers(this.#store)].filter((member) => member.id !== memberId);
    this.#peers?.setPeers(new Map(others.map((member) => [member.id, member.peerUrls])));

    // `knownPeers` still names a member after its removal, but its metrics must go.
    const { voters, votersOutgoing, learners } = this.#driver!.config;
    const ids = [...voters, ...votersOutgoing, ...learners].filter((id) => id !== memberId);
    this.#peerMetrics = new Map(ids.map((id) => [id, this.#peerMetrics.get(id) ?? new PeerMetrics()]));
    tell({ type: 'peerMetrics', peers: new Map([...this.#peerMetrics].map(([id, { memory }]) => [id, memory])) });
  }

  #answerAsLeader({ kind, id }: LeaderQuestion): number {
    const [driver, duties] = [this.#driver, this.#duties];
    if (driver === undefined || duties === undefined || driver.node.raft.role !== 'leader') return notLeading;
    if (kind === LeaderQuestion_Kind.CAUGHT_UP) return driver.isCaughtUp(Number(id)) ? 1 : 0;
    if (kind === LeaderQuestion_Kind.SILENCE) return driver.silenceOf(Number(id)) ?? -1;
    const lease = BigInt.asIntN(64, id);
    return kind === LeaderQuestion_Kind.RENEW_LEASE ? duties.renew(lease) : duties.timeToLive(lease);
  }

  #askLeader(question: LeaderQuestion): number | Promise<number> {
    const leader = this.#driver?.node.raft.leader ?? 0;
    if (leader === this.#setup.memberId) return this.#answerAsLeader(question);
    if (this.#peers === undefined || leader === 0 || this.#life.signal.aborted) return notLeading;
    return this.#peers.ask(leader, question, this.#termEnd.signal);
  }
}

function snapshotInstall(
  store: NativeStore,
  setup: RaftThreadSetup,
): ReturnType<Parameters<typeof connectPeers>[0]['installSnapshot']> {
  const install = store.installSnapshot();
  return {
    write: async (chunk) => {
      if (store.makeRoom(0) === Number.POSITIVE_INFINITY) return install.write(chunk);
      // The leader sends the snapshot again as soon as this one fails.
      await sleep(setup.electionTimeout);
      throw storeError('no_space', `the disk of ${setup.name} is full`);
    },
    discard: () => install.abort(),
    install: async (hardState) => {
      await install.finish({ ...hardState, vote: BigInt(hardState.vote) });
    },
  };
}

interface Member {
  readonly setup: RaftThreadSetup;
  readonly driver: RaftDriver;
  readonly peers: PeerServer | undefined;
}

function startCorruptionCheck(
  { setup, driver, peers }: Member,
  store: NativeStore,
  logger: Logger,
): CorruptionCheck | undefined {
  if (peers === undefined) return undefined;
  return new CorruptionCheck({
    interval: setup.corruptionCheck * 1000,
    self: setup.memberId,
    others: () => loadMembers(store).flatMap(({ id }) => (id === setup.memberId ? [] : [id])),
    leads: () => driver.node.raft.role === 'leader',
    revision: () => store.state().revision,
    hashOf: (member, revision) =>
      member === setup.memberId ? hashKv(store, revision) : peers.hashKv(member, revision),
    raiseAlarm: (member) => {
      const alarm = AlarmRequest.encode({ action: 1, memberID: BigInt(member), alarm: 2 });
      driver.propose([encodeCommand('alarm', alarm.finish())]);
    },
    logger,
  });
}

interface RunningMember extends Member {
  readonly ask: (question: LeaderQuestion) => Promise<number>;
  readonly stop: () => Promise<void>;
}

/** Returns the listener for the main thread's messages. */
function messageHandler({ setup, driver, peers, ask, stop }: RunningMember): (message: ToRaftThread) => void {
  const answer = (request: number, result: Promise<unknown>) => {
    result.then(
      (value) => tell({ type: 'answer', request, value: typeof value === 'number' ? value : 0 }),
      (error: unknown) => {
        const isTransient = error instanceof ProposalRefusedError && error.isTransient;
        tell({ type: 'refusal', request, message: errorMessage(error), isTransient });
      },
    );
  };

  return (message: ToRaftThread) => {
    if (message instanceof ArrayBuffer) {
      driver.propose(unpackBatch(message));
      return;
    }
    switch (message.type) {
      case 'read':
        driver.read(message.reads);
        return;
      case 'changeMembers': {
        const { request, step, member } = message;
        const id = `${setup.memberId}.${request}.${Date.now()}`;
        answer(request, driver.changeMembers(id, { transition: 'auto', steps: [step] }, member));
        return;
      }
      case 'peerTls':
        peers?.renewTls(message.tls);
        return;
      case 'transfer':
        driver.transferLeadership(message.to);
        return;
      case 'handOver':
        answer(message.request, driver.handOver());
        return;
      case 'ask':
        answer(message.request, ask(message.question));
        return;
      default:
        void stop();
    }
  };
}

/** The member's record comes and goes with its membership. */
function describeChange(change: ConfigChange): { key: string; value?: Uint8Array }[] {
  const { context } = change.context === '' ? { context: undefined } : JSON.parse(change.context);
  const member = context as MemberRecord | undefined;
  return change.steps.flatMap((step) => {
    const key = `${memberKeyPrefix}${step.id}`;
    if (step.type === 'remove') return [{ key }];
    if (member === undefined || member.id !== step.id) return [];
    return [{ key, value: Buffer.from(JSON.stringify(member)) }];
  });
}

await run();
