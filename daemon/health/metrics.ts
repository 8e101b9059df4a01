import { Gauge, Registry } from 'prom-client';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { nodes, pods } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { endsWithin } from '../lib/bounded-wait.ts';
import type { Stoppable } from '../lib/components/component.ts';
import type { Logger } from '../lib/logger.ts';
import { includeInApiMetrics } from '../lib/metrics/metrics.ts';
import { inTimeSlices } from '../lib/time-slices.ts';
import { nodeLossCondition } from '../node-loss/rules/node-loss.ts';
import type { Observe } from './monitor.ts';
import { podsByNode } from './pods-by-node.ts';
import { capacityProblems, type NodeProblem, nodeProblems } from './rules/node-conditions.ts';

const fromCache = { resourceVersion: '0', skipUnreadable: true };
/** Pods are many, so scrapes share a count of them for this long. */
const recountAfterMs = 60_000;
/** A count that takes longer serves the next scrape. */
const countWaitMs = 1000;

/** Shows the problems of all nodes at the API's `/metrics`, since a node that is down cannot. Reads only when scraped. */
export function measureNodeProblems(client: ApiClient, logger: Logger): Stoppable {
  let ofRoom = new Map<string | undefined, NodeProblem[]>();
  let recountAt = 0;
  let collecting: Promise<string> | undefined;

  async function countPods(allNodes: readonly Node[]): Promise<void> {
    recountAt = Number.POSITIVE_INFINITY;
    try {
      const podsOf = await podsByNode((await client.list(pods, fromCache)).items);
      const counted: typeof ofRoom = new Map();
      await inTimeSlices(allNodes, (node) =>
        counted.set(node.metadata.name, capacityProblems(node, podsOf.get(node.metadata.name) ?? [])),
      );
      ofRoom = counted;
    } catch (err) {
      ofRoom.clear();
      logger.warn({ err }, "cannot count the nodes' pods for balsa_node_problem");
    }
    recountAt = performance.now() + recountAfterMs;
  }

  async function collect(): Promise<string> {
    const { items: allNodes } = await client.list(nodes, fromCache);
    if (performance.now() >= recountAt) await endsWithin(countWaitMs, countPods(allNodes));
    const registry = new Registry();
    const gauge = new Gauge({
      name: 'balsa_node_problem',
      help: '1 for each problem that a node has',
      labelNames: ['node', 'problem', 'fault'],
      registers: [registry],
    });
    await inTimeSlices(allNodes, (node) => {
      const name = node.metadata.name ?? '';
      // It passes, or NotReady follows, and one lost node should raise one alert.
      for (const { type, isFault } of [...nodeProblems(node), ...(ofRoom.get(name) ?? [])])
        if (type !== nodeLossCondition) gauge.set({ node: name, problem: type, fault: String(isFault) }, 1);
    });
    return registry.metrics();
  }

  const stop = includeInApiMetrics(() => {
    collecting ??= collect().finally(() => {
      collecting = undefined;
    });
    return collecting;
  });
  return { stop };
}

/** Shows the problems of `balsactl status` at the leader's `/metrics`. The rules run only for a scrape, at most twice a minute. */
export function measureProblems(observe: Observe, isLeader: () => boolean): Stoppable {
  let latest = '';
  let judging: Promise<void> = Promise.resolve();
  let judgeAt = 0;

  async function judge(): Promise<void> {
    judgeAt = Number.POSITIVE_INFINITY;
    try {
      const registry = new Registry();
      const labelNames = ['problem', 'kind', 'level', 'namespace'];
      const gauge = new Gauge({
        name: 'balsa_problem',
        help: '1 for each problem of balsactl status',
        labelNames,
        registers: [registry],
      });
      for (const { id, kind, level, namespace = '' } of (await observe()).problems)
        gauge.set({ problem: id, kind, level, namespace }, 1);
      latest = await registry.metrics();
    } finally {
      judgeAt = performance.now() + recountAfterMs / 2;
    }
  }

  const stop = includeInApiMetrics(async () => {
    if (!isLeader()) return '';
    if (performance.now() >= judgeAt) judging = judge();
    await endsWithin(countWaitMs, judging);
    return latest;
  });
  return { stop };
}
