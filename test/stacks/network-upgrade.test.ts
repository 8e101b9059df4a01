import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { builtPrograms, requireRoot } from '../harness/test-node.ts';
import { checks } from '../integration/network/matrix/checks.ts';
import { ask, type Cluster, startNodesOnNetwork } from '../integration/network/matrix/cluster.ts';
import { expectRoutes } from '../integration/network/matrix/path-faults.ts';
import type { Topology } from '../integration/network/matrix/topology.ts';
import { previousRelease, programsOf } from './release.ts';

/** Pod traffic flows while the last release's nodes are upgraded one by one, over direct routes and through VXLAN. */
requireRoot();
const timeout = 1_200_000;
t.setTimeout(timeout);

/** Every pod connects to every other until `work` has ended. Nothing is tried twice. */
async function withTraffic({ pods }: Cluster, work: () => Promise<void>) {
  const answers: { error?: string }[] = [];
  let isDone = false;
  const clients = pods.map(async (from) => {
    for (let round = 0; !isDone && round < 5000; round++, await delay(200))
      for (const to of pods.filter((pod) => pod !== from))
        answers.push({ from: from.name, ...(await ask(from, 'tcp', { host: to.ips[0], port: 8080, bytes: 5000 })) });
  });
  await Promise.all([work().finally(() => (isDone = true)), ...clients]);
  return answers;
}

await t.test('no connection fails during the upgrade', { timeout }, async (t) => {
  const programs = { ...programsOf(previousRelease) };
  const build = (topology: Topology) => {
    const [near, far] = [topology.subnet('10.77.1'), topology.subnet('10.77.2')];
    topology.route(near, far);
    return [near, near, far].map((subnet) => ({ host: topology.host(subnet), programs }));
  };
  const cluster = await startNodesOnNetwork(t, { name: previousRelease.commit, build }, 'IPv4');
  await checks['pod to pod'](cluster);
  Object.assign(programs, builtPrograms);
  const answers = await withTraffic(cluster, async () => {
    for (const node of cluster.nodes) {
      await node.stop();
      await node.start(180_000);
      await checks['pod to pod'](cluster);
    }
    await expectRoutes(cluster, 'direct', 'vxlan');
  });
  t.same(
    answers.filter(({ error }) => error),
    [],
    `none of ${answers.length} connections failed`,
  );
});
