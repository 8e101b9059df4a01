// Judges on each node which other nodes answer. The proxy, HAProxy, the announcer and the path
// checks each name the nodes that they follow, and share the probes. peer-state.ts has the
// verdicts.
//
// The cost is bounded, because a watch probes only so many nodes in a round. With more nodes,
// detection is slower, and a node on which the leader gives a verdict is probed out of turn. An
// answered probe is 100 bytes of IPv4 packets, and leaves no conntrack entry. Over loopback for
// 20 s on a busy two-core VM, following 2 nodes took 0.2% of a core, and 1,000 nodes took 1%.
//
// A node whose own firewall drops its outgoing packets to the pod range suspects all other nodes.
import { setMaxListeners } from 'node:events';
import { brokenPathsOf } from '../../apimachinery/balsa/pod-network.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { endpointslices, nodes } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Informer, SharedInformers } from '../../client/informer.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import type { Logger } from '../../lib/logger.ts';
import { guarded, inBackground } from '../../lib/uncaught-errors.ts';
import { probeTcp } from '../../transport/tcp-probe.ts';
import { nodeLossOf } from '../rules/node-loss.ts';
import type { PathJudge, PathState, PodPath, ReachabilityWatch, UnreachableNodes } from '../rules/reachability.ts';
import type { GatewayProbe } from './gateway-probe.ts';
import type { PeerTargets } from './peer-state.ts';
import { defaultIntervalMs, ProbeSchedule } from './probe-schedule.ts';
import { type PeerFacts, probeTargets } from './probe-targets.ts';

export interface JudgeOptions extends Pick<PeerFacts, 'daemonPorts' | 'clusterPodCidrs'> {
  /** Acts as `system:kube-proxy`. */
  readonly client: ApiClient;
  readonly nodeName: string;
  readonly probe?: typeof probeTcp;
  readonly probeGateway: GatewayProbe;
  readonly logger: Logger;
}

const probeTimeoutMs = 2500;

/** Sends the probes of a `ProbeSchedule`, and tells the watches of its verdicts. Until a node is followed, it has no timer and no informer. */
export class ReachabilityJudge implements PathJudge {
  readonly #options: JudgeOptions;
  readonly #schedule = new ProbeSchedule((name) => this.#targetsOf(name));
  readonly #watches = new Set<{ readonly onChange: () => void }>();
  readonly #informers: SharedInformers;
  /** The probes of each recent step, with the time at which they are given up. */
  readonly #inFlight = new Map<AbortController, number>();
  #objects: { nodes: Informer<Node>; slices: Informer<EndpointSlice> } | undefined;
  #podPaths: ReadonlyMap<string, readonly PodPath[]> = new Map();
  #announced: UnreachableNodes = this.#schedule.unreachable;
  #timer: NodeJS.Timeout | undefined;
  #timerAt = Infinity;
  #isProbingGateway = false;
  #isStopped = false;

  constructor(options: JudgeOptions) {
    this.#options = options;
    this.#informers = createSharedInformers(options.client, options.logger);
  }

  watch(onChange: () => void, intervalMs = defaultIntervalMs): ReachabilityWatch {
    const watch = { onChange };
    const follow = (nodeNames: Iterable<string>): void => {
      if (!this.#watches.has(watch)) return;
      const names = new Set(nodeNames);
      names.delete(this.#options.nodeName);
      if (names.size > 0) this.#startInformers();
      this.#schedule.follow(watch, names, intervalMs, performance.now());
      // The caller's `onChange` must not run inside its own call.
      queueMicrotask(guarded(this.#options.logger, () => this.#settle()));
    };
    const stop = (): void => {
      follow([]);
      this.#watches.delete(watch);
    };
    this.#watches.add(watch);
    return { follow, stop, unreachable: () => this.#schedule.unreachable };
  }

  setPodPaths(paths: readonly PodPath[]): void {
    this.#podPaths = Map.groupBy(paths, ({ peer }) => peer);
  }

  podPathState({ peer, family }: PodPath): PathState {
    return this.#schedule.peer(peer)?.podPathState(family) ?? 'unknown';
  }

  machineState(nodeName: string): PathState {
    return this.#schedule.peer(nodeName)?.machineState ?? 'unknown';
  }

  hasEverAnswered(nodeName: string): boolean {
    return this.#schedule.peer(nodeName)?.hasEverAnswered ?? false;
  }

  testimonyOn(nodeName: string): PathState {
    // A witness may have begun to follow the node only now. The node's own checks show that it was cut off while it ran.
    const node = this.#objects?.nodes.lister.get(nodeName);
    const hasBrokenPaths = node !== undefined && brokenPathsOf(node)?.status === 'True';
    if (hasBrokenPaths && !this.hasEverAnswered(nodeName)) return 'unknown';
    return this.#schedule.peer(nodeName)?.testimony ?? 'unknown';
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#watches.clear();
    clearTimeout(this.#timer);
    this.#giveUpProbes(Infinity);
    await this.#informers.stop();
  }

  #startInformers(): void {
    if (this.#objects !== undefined) return;

    this.#objects = { nodes: this.#informers.informer(nodes), slices: this.#informers.informer(endpointslices) };
    this.#objects.slices.addIndex('node', ({ endpoints }) => endpoints?.flatMap((each) => each.nodeName ?? []) ?? []);
    this.#objects.nodes.addHandler({
      // In a large cluster the leader may miss a node before its turn comes here.
      onUpdate: (node, old) => {
        if (nodeLossOf(node) === nodeLossOf(old)) return;
        this.#schedule.doubt(node.metadata.name ?? '');
        this.#settle();
      },
    });
    inBackground(this.#options.logger, this.#informers.start());
  }

  #targetsOf(name: string): PeerTargets | undefined {
    const { daemonPorts, clusterPodCidrs } = this.#options;
    const node = this.#objects?.nodes.lister.get(name);
    const slices = (): readonly EndpointSlice[] => this.#objects?.slices.lister.byIndex('node', name) ?? [];
    return node && probeTargets({ node, paths: this.#podPaths.get(name) ?? [], slices, daemonPorts, clusterPodCidrs });
  }

  #step(): void {
    const { probe: send = probeTcp, logger } = this.#options;
    const now = performance.now();
    this.#timerAt = Infinity;
    if (this.#isStopped || now < this.#schedule.dueAt) return;

    this.#giveUpProbes(now);
    const probes = new AbortController();
    setMaxListeners(0, probes.signal);
    this.#inFlight.set(probes, now + probeTimeoutMs);
    for (const { probe, onOutcome } of this.#schedule.step(now)) {
      const noted = send(probe, probes.signal).then((outcome) => {
        onOutcome(outcome);
        this.#settle();
      });
      inBackground(logger, noted);
    }
    if (this.#schedule.needsGateway && !this.#isProbingGateway) inBackground(logger, this.#probeGateway(probes.signal));
  }

  async #probeGateway(signal: AbortSignal): Promise<void> {
    this.#isProbingGateway = true;
    try {
      if (await this.#options.probeGateway(signal)) this.#schedule.noteAnswer();
    } finally {
      this.#isProbingGateway = false;
    }
  }

  #giveUpProbes(now: number): void {
    for (const [probes, giveUpAt] of this.#inFlight) {
      if (giveUpAt > now) return;
      probes.abort('no answer');
      this.#inFlight.delete(probes);
    }
  }

  /** Follows each change of the schedule. */
  #settle(): void {
    if (this.#isStopped) return;
    this.#setTimer();
    this.#announce();
  }

  #setTimer(): void {
    const { dueAt } = this.#schedule;
    if (dueAt === this.#timerAt) return;

    clearTimeout(this.#timer);
    this.#timerAt = dueAt;
    if (dueAt === Infinity) {
      this.#giveUpProbes(Infinity);
      return;
    }
    const step = guarded(this.#options.logger, () => {
      this.#step();
      this.#settle();
    });
    // Timers run before I/O. The answers that have arrived during a stall are read first.
    const delayMs = Math.max(0, Math.ceil(dueAt - performance.now())) + 1;
    this.#timer = setTimeout(() => setImmediate(step), delayMs).unref();
  }

  #announce(): void {
    const { logger } = this.#options;
    const [before, { unreachable }] = [this.#announced, this.#schedule];
    if (before === unreachable) return;

    this.#announced = unreachable;
    for (const [node, verdict] of unreachable) {
      const level = verdict.silence === 'lost' ? 'warn' : 'info';
      if (verdict !== before.get(node)) logger[level]({ node, ...verdict }, 'a node is unreachable: traffic avoids it');
    }
    for (const node of before.keys()) {
      const isBack = !unreachable.has(node) && this.machineState(node) === 'answers';
      if (isBack) logger.info({ node }, 'an unreachable node is reachable again');
    }
    for (const { onChange } of this.#watches) onChange();
  }
}
