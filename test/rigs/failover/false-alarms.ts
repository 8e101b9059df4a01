// Faults that only look like a lost node. None may replace or restart a pod, or end a kept connection.
import { spawn } from 'node:child_process';
import { availableParallelism, loadavg } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { pods } from '../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../daemon/client/api-client.ts';
import { isBeingReplaced } from '../../../daemon/node-loss/rules/pod-replacement.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { previousRelease, programsOf } from '../../stacks/release.ts';
import { log } from '../program.ts';
import { Random } from '../simulation/random.ts';
import { place, settledPods } from './application.ts';
import { type Cluster, poolHolders, waitUntil } from './cluster.ts';
import { delayPackets, losePackets, startDelayPort } from './network-faults.ts';
import { keptFlows, startTraffic, type Traffic, targetsOf } from './traffic.ts';

/** Each lasts for a round, beside any of the others, and returns the function that ends it. */
const conditions: Record<string, (cluster: Cluster, slowNodes: readonly TestNode[]) => () => void> = {
  loss: ({ wires }) => losePackets(wires, 5),
  delay: ({ wires }, slowNodes) => delayPackets(wires, slowNodes),
  cpu() {
    const burners = Array.from({ length: 4 * availableParallelism() }, () => spawn('yes', { stdio: 'ignore' }));
    return () => {
      for (const burner of burners) burner.kill();
    };
  },
};

async function dropLink(node: TestNode, ms: number): Promise<void> {
  node.namespace.connect(false);
  await delay(ms);
  node.namespace.connect(true);
}

async function restart(node: TestNode, cluster: Cluster, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
  await node.signal(signal);
  await cluster.startDaemon(node);
}

/** One of these happens to one node in each round. */
const incidents: Record<string, (node: TestNode, cluster: Cluster) => Promise<void>> = {
  link: (node) => dropLink(node, 2000),
  restart,
  kill: (node, cluster) => restart(node, cluster, 'SIGKILL'),
  async upgrade(node, cluster) {
    for (const programs of [programsOf(previousRelease), node.programs]) {
      node.programs = programs;
      await restart(node, cluster);
    }
  },
  /** A true alarm, to show that the rig notices one. */
  outage: (node) => dropLink(node, 60_000),
};

export const faultNames = [...Object.keys(conditions), ...Object.keys(incidents)];

const waitingMs = 40_000;

const listPods = async (api: ApiClient) =>
  (await waitUntil('the pods are listed', () => api.list(pods, { namespace: 'default' }))).items;

function describePod(pod: Pod): string {
  const restarts = pod.status?.containerStatuses?.[0]?.restartCount ?? 0;
  const isLeaving = pod.metadata.deletionTimestamp || isBeingReplaced(pod);
  return `pod ${pod.metadata.name} on ${pod.spec?.nodeName}, ${restarts} restarts${isLeaving ? ', being replaced' : ''}`;
}

/** Keeps connections from each entry, on each path, to each node. */
async function keepConnections(scope: Scope, cluster: Cluster): Promise<Traffic> {
  const holders = await poolHolders(cluster);
  const started = cluster.entries.map(async (entry) => {
    const poolAddress = cluster.poolAddresses.find((address) => holders.get(address)!.includes(entry));
    const targets = targetsOf('web', cluster, entry, poolAddress);
    const flows = targets.flatMap((target) => keptFlows(target, cluster.nodes, 1000, waitingMs));
    const named = flows.map((flow) => ({ ...flow, name: `${flow.name} through ${entry.name}` }));
    return [...(await startTraffic(scope, entry, named))];
  });
  return new Map((await Promise.all(started)).flat());
}

/** Returns the number of findings. */
export async function runFalseAlarms(
  scope: Scope,
  cluster: Cluster,
  api: ApiClient,
  { seed, minutes, faults }: { seed: number; minutes: number; faults: readonly string[] },
): Promise<number> {
  await place(api, cluster, 'web', cluster.nodes);
  await settledPods(api, 'single', 1);
  await settledPods(api, 'client', cluster.nodes.length);
  await startDelayPort(scope, cluster.wires, 300);
  const traffic = await keepConnections(scope, cluster);

  let situation = 'no fault';
  let findings = 0;
  const report = (finding: string) => log(`FINDING ${++findings}: ${finding}; during ${situation}`);

  const lastHeard = new Map<string, number>();
  const answerMs: number[] = [];
  const connectionChecks = setInterval(() => {
    for (const { flow, began, ended, error } of [...traffic.values()].flatMap((samples) => samples.splice(0))) {
      lastHeard.set(flow, ended);
      if (error) report(`${flow}: ${error}`);
      else answerMs.push(ended - began);
    }
  }, 500);
  scope.teardown(() => clearInterval(connectionChecks));

  let isOver = false;
  const knownPods = new Set((await listPods(api)).map(describePod));
  const podChecks = (async () => {
    while (!isOver) {
      await delay(2000);
      for (const description of (await listPods(api)).map(describePod)) {
        if (!knownPods.has(description)) report(`new or changed ${description}`);
        knownPods.add(description);
      }
    }
  })();

  const random = new Random(seed);
  const deadline = Date.now() + minutes * 60_000;
  for (let round = 1; Date.now() < deadline; round++) {
    const node = random.pick(cluster.nodes);
    const slowNodes = random.pick([[node], cluster.nodes]);
    const drawn = Object.keys(conditions).filter((name) => random.chance(0.5) && faults.includes(name));
    const incident = random.pick(faults.filter((name) => name in incidents)) ?? 'no incident';
    // A server of 0.4.0 cannot read from the store at this delay, and so would never start.
    const lasting = drawn.filter((name) => name !== 'delay' || incident !== 'upgrade');
    const role = cluster.nodesWith('leader').includes(node) ? ' (leader)' : '';
    const others = lasting.map((name) => (name === 'delay' ? `delay of ${slowNodes.map((one) => one.name)}` : name));
    situation = [`round ${round}: ${incident} of ${node.name}${role}`, ...others].join(' + ');
    log(situation);

    const ends = lasting.map((name) => conditions[name]!(cluster, slowNodes));
    await delay(random.between(3000, 13_000));
    const began = Date.now();
    await incidents[incident]?.(node, cluster);
    log(`  ${incident} took ${Date.now() - began} ms, at a load of ${loadavg()[0]}`);
    // Longer than a verdict takes, so that a finding falls into the round that caused it.
    await delay(random.between(20_000, 30_000));
    for (const end of ends) end();

    const times = answerMs.splice(0).sort((a, b) => a - b);
    log(`  ${times.length} answers: median ${times[times.length >> 1]} ms, longest ${times.at(-1)} ms`);
  }

  // A connection can also be lost without a reset.
  situation = 'the calm after the last round';
  const calmAt = Date.now();
  const silent = () => [...lastHeard].filter(([, heardAt]) => heardAt < calmAt);
  while (silent().length > 0 && Date.now() < calmAt + 2 * waitingMs) await delay(1000);
  for (const [flow] of silent()) report(`${flow}: no answer`);
  isOver = true;
  await podChecks;
  log(`${findings} findings on ${traffic.size} kept connections`);
  return findings;
}
