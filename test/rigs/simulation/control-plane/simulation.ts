import { createHash } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import type { ApiServer } from '../../../../daemon/api/api-server.ts';
import { raiseFence } from '../../../../daemon/api/registry/fence.ts';
import { startTestingServer, type TestingServer } from '../../../../daemon/api/testing/server.ts';
import type { Identity } from '../../../../daemon/apimachinery/identity.ts';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { backgroundWork } from '../../../../daemon/lib/background-work.ts';
import type { Stoppable } from '../../../../daemon/lib/components/component.ts';
import type { Logger } from '../../../../daemon/lib/logger.ts';
import { Random } from '../random.ts';
import type { Outside } from './add-ons/add-ons.ts';
import { scriptedHelm } from './add-ons/scripted-helm.ts';
import { blockIo } from './blocking-io.ts';
import { ClusterState, type Write } from './cluster-state.ts';
import { Faults } from './faults.ts';
import { FaultyStore } from './faulty-store.ts';
import { unsettled } from './invariants/settled.ts';
import { violationBy } from './invariants/table.ts';
import { startLeader } from './leader.ts';
import { ScriptedDisk } from './scripted-disk.ts';
import { ScriptedNodes } from './scripted-nodes.ts';
import { describe, summarize } from './trace.ts';
import { User } from './user.ts';
import { sleep, VirtualTime } from './virtual-time.ts';
import { commonActions, setUp, windDown, workloads } from './workloads.ts';

const actionsPerRun = 80;
/** Longer than the longest back-off of a work queue, 1000 s. */
const quietMs = 18 * 60_000;
const settleTimeoutMs = 3 * 60 * 60_000;
const maxWrites = 30_000;
const stopTimeoutMs = 10_000;

export interface SimulationOptions {
  /** A key of `workloads`; absent: the seed chooses three. */
  readonly workload?: string | undefined;
  /** The only invariant to check, so that no other hides it. */
  readonly invariant?: string | undefined;
  readonly trace?: ((line: string) => void) | undefined;
}

export interface Outcome {
  readonly violation: string | undefined;
  readonly writes: number;
  /** Of the time, writer and object of every write. */
  readonly digest: string;
}

/** One run: a user acts while faults strike, then both end and the cluster must settle. A process has one at a time. */
export class Simulation {
  readonly #options: SimulationOptions;
  readonly #random: Random;
  readonly #time: VirtualTime;
  readonly #faults: Faults;
  readonly #state: ClusterState;
  readonly #store: FaultyStore;
  readonly #digest = createHash('sha256');
  readonly #directory = mkdtempSync(join(tmpdir(), 'balsa-simulation-'));
  #outside: Outside | undefined;
  #server: TestingServer | undefined;
  #nodes: ScriptedNodes | undefined;
  #leader: Promise<Stoppable> | undefined;
  /** The controllers postpone all that a saturated server may. */
  readonly #isSaturated: boolean;
  #term = 0;
  #writes = 0;
  #hasSettled = false;
  /** The last write that is neither a heartbeat nor an event. */
  #lastChange: Write | undefined;
  #violation: string | undefined;

  constructor(seed: number, options: SimulationOptions) {
    this.#options = options;
    this.#isSaturated = seed % 3 === 0;
    this.#random = new Random(seed);
    this.#time = new VirtualTime(this.#random);
    this.#faults = new Faults(this.#random);
    this.#state = new ClusterState(this.#faults.maxLagMs);
    this.#store = new FaultyStore(this.#faults, (write) => this.#onWrite(write));
    this.#time.replace(backgroundWork, { turn: () => this.#faults.latency() });
    blockIo(this.#time);
  }

  async run(): Promise<Outcome> {
    const crashed = (error: unknown): void => this.#fail(`uncaught: ${error instanceof Error ? error.stack : error}`);
    process.on('unhandledRejection', crashed);
    await this.#time.run(this.#play()).catch(crashed);
    await this.#time.run(this.#stop()).catch(crashed);
    process.off('unhandledRejection', crashed);
    this.#time.restore();
    rmSync(this.#directory, { recursive: true });
    return { violation: this.#violation, writes: this.#writes, digest: this.#digest.digest('hex').slice(0, 12) };
  }

  get #api(): ApiServer {
    return this.#server!.api;
  }

  async #play(): Promise<void> {
    const settings = { serviceCidr: '10.96.0.0/28', nodePortRange: { from: 30000, to: 30007 }, withoutMetrics: true };
    this.#server = await startTestingServer({ store: this.#store, logLevel: 'silent', settings });
    const withHelm = scriptedHelm(await this.#clientOf('helm'), this.#state, this.#faults);
    const manifestsDirectory = join(this.#directory, 'manifests');
    mkdirSync(manifestsDirectory);
    this.#outside = {
      withHelm,
      manifestsDirectory,
      manifestRecords: new Map(),
      localPathDirectory: join(this.#directory, 'local-path'),
    };
    await this.#changeLeader();
    const client = await this.#clientOf('node');
    const onBroken = (invariant: string, volume: string): void => {
      if (invariant === (this.#options.invariant ?? invariant)) this.#fail(`"${invariant}" is broken, by ${volume}`);
    };
    const diskOf = (name: string) => new ScriptedDisk(name, this.#directory, client, this.#state, onBroken);
    this.#nodes = new ScriptedNodes(client, this.#state, this.#random, diskOf);
    const clients = { user: await this.#clientOf('user'), drain: await this.#clientOf('drain') };
    const user = new User(clients, this.#state, this.#nodes, this.#random, manifestsDirectory);
    await setUp(user);
    await sleep(this.#state.lagWindowMs);
    this.#faults.isActive = true;
    await this.#act(user);
    this.#faults.isActive = false;
    this.#trace('faults end');
    await windDown(user);
    await this.#settle();
  }

  async #act(user: User): Promise<void> {
    const random = this.#random;
    const names = [1, 2, 3].map(() => this.#options.workload ?? random.pick(Object.keys(workloads)));
    if (!Object.hasOwn(workloads, names[0]!)) throw new Error(`the workloads are ${Object.keys(workloads).join(', ')}`);
    this.#trace(`workloads ${names}, faults ${JSON.stringify(this.#faults)}`);
    const actions = [...names.flatMap((name) => workloads[name]!), ...commonActions.filter(() => random.chance(0.6))];
    for (let count = 0; count < actionsPerRun && this.#violation === undefined; count++) {
      await user.attempt(random.pick(actions));
      if (this.#faults.strikes('clockJump')) setTimeout(() => this.#jumpClock(), random.below(100));
      await sleep(random.below(random.pick([20, 1000, 8000, 30_000])));
    }
  }

  #jumpClock(): void {
    const seconds = this.#random.pick([-400, -70, -5, 5, 70, 400, 4000]);
    this.#trace(`the clock jumps by ${seconds} s`);
    this.#time.wallOffsetMs += seconds * 1000;
  }

  async #settle(): Promise<void> {
    const startedAt = performance.now();
    while (this.#violation === undefined && performance.now() < Math.max(startedAt, this.#lastChange!.at) + quietMs) {
      if (performance.now() > startedAt + settleTimeoutMs) this.#fail(`never settles: ${describe(this.#lastChange!)}`);
      await sleep(10_000);
    }
    const problem = unsettled(this.#state);
    if (problem !== undefined) this.#fail(`settles wrongly: ${problem}`);
    if (this.#violation !== undefined) return;
    // A new leader reconciles everything, so whatever it changes the last one had missed.
    const last = this.#lastChange;
    this.#hasSettled = true;
    await this.#changeLeader();
    for (let ms = 0; ms < 60_000 && this.#lastChange === last; ms += 1 + ms / 10) await sleep(1 + ms / 10);
    if (this.#lastChange !== last) this.#fail(`work was left for the next leader: ${describe(this.#lastChange!)}`);
  }

  #onWrite(write: Write): void {
    this.#state.apply(write);
    if (this.#violation !== undefined) return;
    this.#digest.update(`${write.at} ${summarize(write)} ${write.object.metadata?.uid}\n`);
    if (this.#options.trace && this.#term > 0 && write.object.kind !== 'Lease') this.#trace(describe(write));
    // Each leader repeats the dry run of a blocked Helm upgrade once, with a token.
    const isDryRun = this.#hasSettled && write.writer === 'balsa-helm' && write.object.kind === 'Secret';
    if (write.object.kind !== 'Lease' && write.object.kind !== 'Event' && !isDryRun) {
      this.#lastChange = write;
      this.#nodes?.wake();
    }
    if (++this.#writes > maxWrites) this.#fail(`never settles: ${describe(write)}`);
    const violation = violationBy(write, this.#state, this.#options.invariant);
    if (violation !== undefined) this.#fail(`${violation}, when ${summarize(write)}`);
    if (write.byLeader && this.#faults.strikes('leaderChange')) void this.#changeLeader();
  }

  /** The previous leader runs on for a while, as one does that has not heard of the election. */
  async #changeLeader(): Promise<void> {
    const previous = this.#leader;
    const logger = this.#loggerOf(++this.#term);
    this.#trace(`term ${this.#term} begins`);
    setTimeout(() => void this.#stopLeader(previous), this.#random.below(2000));
    this.#leader = raiseFence(this.#store).then((fence) =>
      startLeader(
        this.#api,
        (identity: Identity) => {
          const client = this.#api.clientFor(identity, this.#store.fenceFor(identity.name.split(':').at(-1)!, fence));
          return this.#faults.lagWatches(client, (revision) => this.#store.writtenAt(revision));
        },
        this.#outside!,
        logger,
        this.#isSaturated,
      ),
    );
    await this.#leader;
  }

  async #stopLeader(leader: Promise<Stoppable> | undefined): Promise<void> {
    const stopped = leader?.then((components) => components.stop());
    const result = await Promise.race([stopped, sleep(stopTimeoutMs).then(() => 'timeout')]);
    if (result === 'timeout') this.#fail(`a former leader has not stopped after ${stopTimeoutMs} ms`);
  }

  /** An administrator's client, behind a fence that nobody raises again. */
  async #clientOf(name: string): Promise<ApiClient> {
    const key = Buffer.from(`/simulation/${name}`);
    const { revision } = await this.#store.put({ key, value: key });
    return this.#api.clientFor({ name, groups: ['system:masters'] }, this.#store.fenceFor(name, { key, revision }));
  }

  /** A work queue retries a reconcile that throws, so a programming error shows only in the log. */
  #loggerOf(term: number): Logger {
    const write = (line: string): void => {
      const { err, level: _level, ...fields } = JSON.parse(line);
      if (term === this.#term) this.#trace(`log ${JSON.stringify(fields)} ${err?.message ?? err ?? ''}`);
      if (/^(Type|Range|Reference)Error$/.test(err?.type)) this.#fail(`a component threw: ${err.stack}`);
    };
    return pino({ level: 'warn', base: undefined, timestamp: false }, { write });
  }

  async #stop(): Promise<void> {
    this.#nodes?.stop();
    await this.#stopLeader(this.#leader);
    await sleep(stopTimeoutMs);
    await this.#server?.stop();
    await this.#store.stop();
    // Timers of modules, which outlive the run, must not be left pending.
    await sleep(60_000);
  }

  #fail(violation: string): void {
    this.#violation ??= `${violation} (at ${performance.now() / 1000} s)`;
  }

  #trace(line: string): void {
    if (this.#violation === undefined) this.#options.trace?.(`${(performance.now() / 1000).toFixed(3)} ${line}`);
  }
}
