import { keyOf } from '../../../../../daemon/apimachinery/object-key.ts';
import * as resources from '../../../../../daemon/apimachinery/types/resources.ts';
import { nodes, pods } from '../../../../../daemon/apimachinery/types/resources.ts';
import {
  namespaceNames,
  randomLabels,
  randomNode,
  randomPod,
} from '../../../../../daemon/scheduler/testing/random-objects.ts';
import { Random } from '../../../simulation/random.ts';
import type { ScenarioCluster } from '../cluster.ts';
import { type Scenario, type Scenarios, seeds } from '../scenario.ts';
import { addNamespace, addPriorities, decisions, schedule } from '../scheduling-steps.ts';

const podCount = 80;
const podsPerRound = 20;
const nodeNames = ['n0', 'n1', 'n2', 'n3', 'n4', 'n5', 'n6'];

async function setup(cluster: ScenarioCluster, random: Random): Promise<void> {
  const { client } = cluster;
  await addNamespace(cluster, 'other');
  await addPriorities(cluster, podCount);
  const overhead = { podFixed: { cpu: '250m', memory: '120Mi' } };
  await client.create(resources.runtimeclasses, { metadata: { name: 'vm' }, handler: 'vm', overhead });
  const metadata = { namespace: 'default', name: 'a' };
  await client.create(resources.services, { metadata, spec: { selector: { app: 'a' }, ports: [{ port: 80 }] } });
  await client.create(resources.poddisruptionbudgets, {
    metadata,
    spec: { selector: { matchLabels: { app: 'b' } }, minAvailable: podCount },
  });
  const present = [
    { names: ['large:1'], sizeBytes: 2e9 },
    { names: ['untagged:latest'], sizeBytes: 3e8 },
  ];
  for (const name of nodeNames) {
    await cluster.kubelets.add(name, randomNode(random));
    await cluster.patchStatus(nodes, name, { images: present.filter(() => random.chance(0.4)) });
  }
}

/** A pod that fits nowhere is deleted, because pending pods would race for the next room. */
async function addPod(cluster: ScenarioCluster, random: Random, name: string, priority: number): Promise<void> {
  const wanted = randomPod(random, name, {
    // Their scores differ on purpose: see placement.ts.
    resources: undefined,
    priorityClassName: `p${priority}`,
    ...(random.chance(0.1) && { runtimeClassName: 'vm' }),
  });
  await schedule(cluster, wanted);
  const { spec, status } = await cluster.get(pods, keyOf(wanted));
  if (spec.nodeName) return;
  if (status?.nominatedNodeName) await cluster.quiet(500);
  const victims = (await cluster.pods()).filter(({ metadata }) => metadata.deletionTimestamp);
  cluster.note(name, victims.length > 0 ? `preempts ${victims.map(keyOf)}` : status?.conditions?.[0]?.message);
  for (const one of [wanted, ...victims]) await cluster.delete(pods, keyOf(one), { gracePeriodSeconds: 0 });
}

async function change(cluster: ScenarioCluster, random: Random): Promise<void> {
  const { labels, taints } = randomNode(random);
  await cluster.patch(nodes, random.pick(nodeNames), { metadata: { labels }, spec: { taints, unschedulable: false } });
  await cluster.patch(resources.namespaces, random.pick(namespaceNames), {
    metadata: { labels: { team: random.pick(['a', 'a', 'b']) } },
  });
  for (const one of await cluster.pods()) {
    if (random.chance(0.15)) await cluster.delete(pods, keyOf(one), { gracePeriodSeconds: 0 });
    else if (random.chance(0.1)) await cluster.kubelets.report(one, 0);
    else if (random.below(10) === 0)
      await cluster.patch(pods, keyOf(one), { metadata: { labels: randomLabels(random) } });
  }
}

const generated = (seed: number): Scenario => ({
  ...decisions,
  nodes: {},
  setup: (cluster) => setup(cluster, new Random(seed + 2 ** 32)),
  async run(cluster) {
    const random = new Random(seed);
    await cluster.until('the new nodes to lose their not-ready taints', async () => {
      const { items } = await cluster.client.list(nodes);
      return !items.some(({ spec }) => spec?.taints?.some(({ key }) => key === 'node.kubernetes.io/not-ready'));
    });
    await cluster.quiet();
    cluster.kubelets.holds = () => true;
    // No two pods have the same priority, so preemption meets no ties.
    const priorities = Array.from({ length: podCount }, (_, index) => index);
    for (let count = 1; count <= podCount; count++) {
      await addPod(cluster, random, `pod${count}`, priorities.splice(random.below(priorities.length), 1)[0]!);
      if (count % podsPerRound !== 0) continue;
      await cluster.quiet(500);
      await change(cluster, random);
      await cluster.settle(`${count} pods`, 1000);
    }
  },
});

export const scenarios: Scenarios = Object.fromEntries(seeds(3).map((seed) => [`seed ${seed}`, generated(seed)]));
