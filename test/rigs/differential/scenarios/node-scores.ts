// For scenarios with `comparesScores`: both schedulers reveal their scores, and give a tie to the first node by name.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import type { SchedulerPlugin } from '../../../../daemon/scheduler/plugin.ts';
import { defaultPlugins } from '../../../../daemon/scheduler/plugins.ts';
import { asRecorded } from './newer.ts';

/** Weights are multiplied by this, so that the tie-break is worth less than one point. */
const scale = 1000;
const upstreamWeights = {
  TaintToleration: 3,
  NodeAffinity: 2,
  PodTopologySpread: 2,
  InterPodAffinity: 2,
  NodeResourcesFit: 1,
  NodeResourcesBalancedAllocation: 1,
  ImageLocality: 1,
  VolumeBinding: 1,
};

export interface NodeScore {
  readonly pod: string;
  readonly plugin: string;
  readonly node: string;
  /** Weighted. */
  readonly score: number;
}

const tieBreak = (name: string, all: readonly string[]): number => all.filter((other) => other > name).length;

/** The feasible nodes of a pod, and each plug-in's scores above its lowest. Empty if the pod had no choice. */
export function describeScores(all: readonly NodeScore[], pod: string): string {
  const scores = all.filter((one) => one.pod === pod);
  const nodes = [...new Set(scores.map(({ node }) => node))].sort();
  const parts = [...new Set(scores.map(({ plugin }) => plugin))].sort().flatMap((plugin) => {
    const row = nodes.map((node) => scores.findLast((one) => one.plugin === plugin && one.node === node)?.score ?? 0);
    const leads = row.map((score) => score - Math.min(...row));
    return leads.some(Boolean) ? `${plugin} ${leads}` : [];
  });
  return [nodes, ...parts].join('; ');
}

/** Our default plug-ins, which also add their scores to `log`. */
export function loggingPlugins(log: NodeScore[]): SchedulerPlugin[] {
  const logging = (plugin: SchedulerPlugin): SchedulerPlugin => ({
    ...plugin,
    weight: plugin.weight * scale,
    scorerFor(cycle, nodes) {
      const scorer = plugin.scorerFor?.(cycle, nodes);
      if (scorer === undefined) return undefined;
      return {
        score: (node) => scorer.score(node),
        normalize(scores) {
          scorer.normalize?.(scores, nodes);
          for (const [index, { name }] of nodes.entries())
            log.push({
              pod: cycle.pod.pod.metadata.name!,
              plugin: plugin.name,
              node: name,
              score: scores[index]! * plugin.weight,
            });
        },
      };
    },
  });
  const scorerFor: SchedulerPlugin['scorerFor'] = (_cycle, nodes) => {
    const names = nodes.map(({ name }) => name);
    return { score: ({ name }) => tieBreak(name, names) };
  };
  return [...defaultPlugins.map(asRecorded).map(logging), { name: 'TieBreak', weight: 1, interests: [], scorerFor }];
}

/** Starts the extender that breaks kube-scheduler's ties, and returns the configuration that uses it. */
export async function startTieBreaker(kubeconfig: string): Promise<{ config: string; stop(): void }> {
  const server = createServer(async (request, response) => {
    const { NodeNames: names } = (await json(request)) as { NodeNames: string[] };
    response.end(JSON.stringify(names.map((name) => ({ Host: name, Score: tieBreak(name, names) }))));
  });
  server.keepAliveTimeout = 0;
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  const urlPrefix = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const enabled = Object.entries(upstreamWeights).map(([name, weight]) => ({ name, weight: weight * scale }));
  const config = JSON.stringify({
    apiVersion: 'kubescheduler.config.k8s.io/v1',
    kind: 'KubeSchedulerConfiguration',
    clientConnection: { kubeconfig, qps: 1000, burst: 1000 },
    profiles: [{ plugins: { score: { enabled } } }],
    extenders: [{ urlPrefix, prioritizeVerb: 'prioritize', weight: 1, nodeCacheCapable: true }],
  });
  return { config, stop: () => void server.close() };
}

/** Makes kube-scheduler log what `scoresInLog` reads. */
export const scoreLogFlag = '--vmodule=schedule_one=10';

export function scoresInLog(log: string): NodeScore[] {
  const lines = log.matchAll(
    /"Plugin scored node for pod".* pod="[^/]+\/(\S+)" plugin="(\w+)" node="(\S+)" score=(\d+)/g,
  );
  return [...lines].map(([, pod = '', plugin = '', node = '', score]) => ({
    pod,
    plugin,
    node,
    score: Number(score) / scale,
  }));
}
