import { setTimeout as delay } from 'node:timers/promises';
import type { ApiClient } from '../../../daemon/client/api-client.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import type { NotificationReceiver } from '../../harness/receiver.ts';
import type { TestNode } from '../../harness/test-node.ts';
import type { Random } from '../simulation/random.ts';
import { type App, place } from './application.ts';
import { type Cluster, poolHolders } from './cluster.ts';
import { calmMs, isCalm, type Measure, type Row } from './measures.ts';
import { type Flow, paths, type Sample, startTraffic, type Target, type Traffic, targetsOf } from './traffic.ts';

/** One fault of one node, with the clients that watch it. */
export class Trial {
  readonly cluster: Cluster;
  readonly victim: TestNode;
  /** The surviving node that the clients use. */
  readonly entry: TestNode;
  readonly api: ApiClient;
  readonly rows: Row[] = [];
  traffic: Traffic = new Map();
  /** Only what ends after this moment is measured. */
  faultAt = 0;
  /** If set, a fault lasts until it is notified. */
  receiver: NotificationReceiver | undefined;
  readonly scope: Scope;
  readonly #patienceMs: number;
  readonly #leadInMs: number;

  constructor(scope: Scope, cluster: Cluster, victim: TestNode, random: Random, patienceMs: number) {
    this.scope = scope;
    this.#patienceMs = patienceMs;
    // Shifts the fault against the nodes' heartbeats.
    this.#leadInMs = random.below(3000);
    this.cluster = cluster;
    this.victim = victim;
    this.entry = random.pick(cluster.entries.filter((node) => node !== victim));
    const api = cluster.connect(this.entry);
    scope.teardown(() => api.close());
    this.api = api;
  }

  /** Puts a replica on the victim, and returns the ways to the application. The pool address is one of the victim's. */
  async prepare(app: App): Promise<Target[]> {
    const { api, cluster, victim, entry } = this;
    await place(api, cluster, app, app === 'web' ? cluster.nodes : [victim]);
    if (app === 'single') return targetsOf(app, cluster, entry);

    const holders = await poolHolders(cluster);
    const held = cluster.poolAddresses.find((address) => holders.get(address)!.includes(victim));
    return targetsOf(app, cluster, entry, held ?? cluster.poolAddresses[0]);
  }

  async start(flows: readonly Flow[]): Promise<void> {
    this.traffic = await startTraffic(this.scope, this.entry, flows);
    await delay(this.#leadInMs);
    this.faultAt = Date.now();
  }

  samplesOf(flow: Flow): Sample[] {
    return this.traffic.get(flow)!.filter(({ ended }) => ended >= this.faultAt);
  }

  /** Returns false if the patience ends first. */
  async watchUntil(isDone: () => boolean | Promise<boolean>, patienceMs = this.#patienceMs): Promise<boolean> {
    while (!(await isDone())) {
      if (Date.now() > this.faultAt + patienceMs) return false;
      await delay(500);
    }
    return true;
  }

  async watchUntilCalm(flows: readonly Flow[], patienceMs?: number): Promise<void> {
    await delay(calmMs);
    await this.watchUntil(() => flows.every((flow) => isCalm(this.samplesOf(flow))), patienceMs);
  }

  /** Ends a fault. With a receiver, the fault must give one message, and its end one all-clear. */
  async withNotifications(mend: () => unknown): Promise<void> {
    const next = () => this.receiver?.next().catch(() => ['none in time']);
    const sent = await next();
    await mend();
    const cleared = await next();
    if (sent === undefined) return;

    const isMet = sent.length === 1 && sent[0].startsWith('+') && `${cleared}` === sent[0].replaceAll('+', '-');
    const cell = { text: [...sent, ...cleared].join(', '), isMet };
    this.rows.push({ title: 'notifications', goal: 'one, and its all-clear', cells: { 'node port': cell } });
  }

  measure(title: string, measure: Measure, flows: readonly Flow[]): void {
    const cells: Row['cells'] = {};
    for (const path of paths) {
      const onPath = flows.filter((flow) => flow.path === path);
      const samples = onPath.flatMap((flow) => this.samplesOf(flow));
      if (onPath.length > 0) cells[path] = measure.of(samples, this.faultAt);
    }
    this.rows.push({ title, goal: measure.goal, cells });
  }
}
