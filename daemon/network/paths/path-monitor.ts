import { isDeepStrictEqual } from 'node:util';
import { Gauge } from 'prom-client';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import { nodeMetrics } from '../../lib/metrics/metrics.ts';
import { SyncLoop } from '../../lib/sync-loop.ts';
import { isSuspectedDown } from '../../node-loss/rules/node-loss.ts';
import type { PathJudge, PodPath, ReachabilityWatch } from '../../node-loss/rules/reachability.ts';
import { DirectProbes } from './direct-probes.ts';
import { findingsOn, type PathFindings, writeFindings } from './node-writer.ts';
import { type CheckedPath, describeBrokenPaths, losesLargePackets, pathsToCheck, podPathsOf } from './path-checks.ts';
import type { Peer } from './peers.ts';
import { type SendProbe, sendProbe } from './probe.ts';
import { hasReached, type RoutingReport, reachedFields, routingReportOf } from './routing-report.ts';

export interface PathMonitorOptions {
  /** May write this node's Node; undefined while the node runs from its checkpoint. */
  readonly nodeClient: ApiClient | undefined;
  readonly mode: RoutingReport['mode'];
  /** Absent: routes are chosen, but no path is checked. */
  readonly reachability?: PathJudge | undefined;
  readonly send?: SendProbe;
  readonly clock?: Clock;
  readonly logger: Logger;
}

/** The pod network as the last sync has left it. */
export interface NetworkState {
  readonly own: Node;
  readonly peers: readonly Peer[];
  readonly subnets: readonly string[];
  readonly isEncrypted: boolean;
  readonly mtu: number;
  /** Why some routes could not be written. */
  readonly failure?: string | undefined;
  /** How this host's firewall denies pod traffic. Reported in place of the paths that it breaks. */
  readonly blocked?: string | undefined;
}

const roundIntervalMs = 10_000;
/** A full-size probe costs as much as 16 others, and the network's MTU rarely changes while a path stays up. */
const mtuRecheckMs = 180_000;
/** Outlasts a join, and a change of route. */
const reportAfterMs = 15_000;

const pathUp = new Gauge({
  name: 'balsa_pod_network_path_up',
  help: "Whether the last check of the path to another node's pods passed, with packets of the pods' MTU.",
  labelNames: ['peer', 'ip_family', 'route'],
  registers: [nodeMetrics],
});

/**
 * Probes direct routes and the MTU, and publishes the results on the Node, with the paths that the judge of reachability finds dead.
 * A node that is alone runs no timer.
 */
export class PathMonitor {
  readonly #options: PathMonitorOptions;
  readonly #stopped = new AbortController();
  readonly #send: SendProbe;
  readonly #rounds: SyncLoop;
  /** A loop of its own, so that a server that does not answer holds up no check. */
  readonly #writes: SyncLoop;
  readonly #watch: ReachabilityWatch | undefined;
  /** The paths that have carried a full-size packet since the last recheck. */
  readonly #mtuPassed = new Set<string>();
  #mtuRecheckedAt = 0;
  #state!: NetworkState;
  #direct!: DirectProbes;
  #problem: string | undefined;
  /** Since when each path has failed. Undefined before the first check. */
  #brokenSince: Map<string, number> | undefined;

  constructor(options: PathMonitorOptions) {
    const { nodeClient, logger } = options;
    this.#options = options;
    this.#send = options.send ?? ((probe) => sendProbe(probe, this.#stopped.signal));
    this.#rounds = new SyncLoop({
      sync: () => this.#round(),
      minInterval: 500,
      maxInterval: roundIntervalMs,
      failure: 'cannot check the paths to other nodes',
      logger,
    });
    this.#watch = options.reachability?.watch(() => this.#state && this.#rounds.request(), roundIntervalMs);
    this.#writes = new SyncLoop({
      sync: async () => nodeClient && writeFindings(nodeClient, this.#state.own, this.#findings()),
      minInterval: 200,
      maxInterval: 60_000,
      failure: "cannot write the state of the pod network's paths to the Node",
      logger,
    });
  }

  update(state: NetworkState): void {
    const previous: NetworkState | undefined = this.#state;
    this.#state = state;
    if (previous === undefined) {
      const report = routingReportOf(state.own);
      const reached = state.peers.map(({ cidr }) => cidr).filter((cidr) => hasReached(report, cidr));
      this.#direct = new DirectProbes(this.#send, reached);
      this.#problem = findingsOn(state.own).problem;
    }
    this.#direct.setPeers(state.isEncrypted ? [] : state.peers);
    this.#publish();
    if (previous !== undefined && outlineOf(previous) === outlineOf(state)) return;

    this.#options.reachability?.setPodPaths(podPathsOf(state.peers, state.isEncrypted));
    if (state.peers.length > 0 || (this.#problem ?? state.blocked) !== undefined) this.#rounds.request();
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    this.#watch?.stop();
    await Promise.all([this.#rounds.stop(), this.#writes.stop()]);
    pathUp.reset();
  }

  #findings(): PathFindings {
    const { peers } = this.#state;
    const subnets = peers.length === 0 ? [] : this.#state.subnets;
    const report: RoutingReport = {
      mode: this.#options.mode,
      subnets,
      ...reachedFields(this.#direct.reached, peers.length),
      knowsGateways: true,
      hasGuard: true,
    };
    return { routing: JSON.stringify(report), problem: this.#problem };
  }

  #publish(): void {
    if (!isDeepStrictEqual(findingsOn(this.#state.own), this.#findings())) this.#writes.request();
  }

  async #round(): Promise<void> {
    const { own, peers, isEncrypted, mtu } = this.#state;
    const paths = this.#watch === undefined ? [] : pathsToCheck(own.metadata.name ?? '', peers, isEncrypted);
    this.#watch?.follow(paths.map(({ peer }) => peer));
    const [hasUnprobed, checked] = await Promise.all([
      this.#direct.run(this.#answeringDirectly(paths)).finally(() => this.#publish()),
      this.#check(paths, mtu),
    ]);
    if (this.#stopped.signal.aborted) return;
    pathUp.reset();
    for (const { peer, family, route, state } of checked)
      pathUp.set({ peer, ip_family: family, route }, Number(state === 'up'));
    // No remedy for a path applies to a machine that is gone.
    const gone = peers.filter(({ node }) => isSuspectedDown(node)).map(({ node }) => node.metadata.name);
    const broken = checked.filter(({ peer, state }) => state !== 'up' && !gone.includes(peer));
    const isComplete = checked.length === paths.length;
    // After a restart, the report stays as it is until every path has a result.
    if (isComplete || this.#brokenSince !== undefined) {
      const lasting = this.#lasting(broken);
      this.#setProblem(describeBrokenPaths(lasting, mtu));
      if (lasting.length < broken.length) this.#rounds.request();
    }
    if (hasUnprobed || !isComplete) this.#rounds.request();
  }

  /** The pod CIDRs whose direct route the judge probes anyway, and finds working. */
  #answeringDirectly(paths: readonly PodPath[]): Set<string> {
    const { reachability } = this.#options;
    const answering = paths.filter((path) => path.route === 'direct' && reachability?.podPathState(path) === 'answers');
    return new Set(answering.map(({ cidr }) => cidr));
  }

  /** Leaves out the paths on which the judge has no result yet. */
  async #check(paths: readonly PodPath[], mtu: number): Promise<CheckedPath[]> {
    const { reachability, clock = systemClock } = this.#options;
    const keyOf = ({ to, route }: PodPath): string => `${to} ${route} ${mtu}`;
    const answering = paths.filter((path) => reachability?.podPathState(path) === 'answers');
    const dead = paths.filter((path) => reachability?.podPathState(path) === 'silent');
    for (const path of dead) this.#mtuPassed.delete(keyOf(path));

    if (clock.elapsed() - this.#mtuRecheckedAt >= mtuRecheckMs) {
      this.#mtuRecheckedAt = clock.elapsed();
      this.#mtuPassed.clear();
    }

    const checkMtu = async (path: PodPath): Promise<CheckedPath> => {
      if (!this.#mtuPassed.has(keyOf(path)) && (await losesLargePackets(path, mtu, this.#send)))
        return { ...path, state: 'loses-large-packets' };
      this.#mtuPassed.add(keyOf(path));
      return { ...path, state: 'up' };
    };
    const alive = await Promise.all(answering.map(checkMtu));
    return [...dead.map((path): CheckedPath => ({ ...path, state: 'dead' })), ...alive];
  }

  /** Returns the paths that have been broken for long enough, or were reported before a restart. */
  #lasting(broken: readonly CheckedPath[]): CheckedPath[] {
    const now = (this.#options.clock ?? systemClock).elapsed();
    const known = this.#brokenSince;
    const wasReported = known === undefined && this.#problem !== undefined;
    const keyOf = ({ peer, family }: CheckedPath): string => `${peer} ${family}`;
    const since = (path: CheckedPath): number => known?.get(keyOf(path)) ?? (wasReported ? -Infinity : now);
    this.#brokenSince = new Map(broken.map((path) => [keyOf(path), since(path)]));
    return broken.filter((path) => now - since(path) >= reportAfterMs);
  }

  #setProblem(description: string | undefined): void {
    const { failure, blocked } = this.#state;
    const problem = blocked ?? (description && failure ? `${failure}; ${description}` : description);
    if (problem === this.#problem) return;
    if (problem === undefined) this.#options.logger.info('all network paths to other nodes pass their checks again');
    else if (blocked === undefined) this.#options.logger.warn(problem);
    this.#problem = problem;
    this.#publish();
  }
}

/** Returns the state whose change triggers a path check at once. Other syncs, as for each new pod, do not. */
const outlineOf = ({ peers, isEncrypted, mtu, blocked }: NetworkState): string =>
  JSON.stringify([
    isEncrypted,
    mtu,
    blocked,
    peers.map(({ node, cidr, ownCidr, ip, route, probeVia, report }) => [
      [node.metadata.name, cidr, ownCidr, ip, route, probeVia, report !== undefined, isSuspectedDown(node)],
      hasReached(report, ownCidr),
    ]),
  ]);
