// Drains and shutdowns, with the real controllers and scheduler.
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { drainedLabel } from '../apimachinery/balsa/drained-label.ts';
import { isNodeReady, isPodActive, isPodReady } from '../apimachinery/conditions.ts';
import { workload } from '../apimachinery/testing/objects.ts';
import type { DeploymentStrategy } from '../apimachinery/types/apps-v1.ts';
import type { PodSpec } from '../apimachinery/types/core-v1.ts';
import { deployments, nodes, poddisruptionbudgets, pods, services } from '../apimachinery/types/resources.ts';
import { objectKey } from '../controllers/object-key.ts';
import { HollowRuntime } from '../kubelet/hollow/hollow-runtime.ts';
import { startHollowKubelet } from '../kubelet/testing/hollow-node.ts';
import { eventually } from '../lib/testing/eventually.ts';
import { drain } from '../membership/drain/drain.ts';
import type { Drainer } from '../membership/drain/node-obstacles.ts';
import { isBeingReplaced } from '../node-loss/rules/pod-replacement.ts';
import { administrator, systemUser } from './identities.ts';
import { startInProcessCluster } from './testing/in-process-cluster.ts';

t.setTimeout(600_000);
const namespace = 'default';
/** It fits on no other node, although it is not pinned to its own. */
const notOnN2 = { key: 'kubernetes.io/hostname', operator: 'NotIn', values: ['n2'] };
const nodeSelectorTerms = [{ matchExpressions: [notOnN2] }];
const onlyOnN1 = {
  affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms } } },
};

/** Starts the node n1, which leads. A pod becomes Ready only through `makeReady`. */
async function setUp(t: Test, fastFailover = true) {
  const cluster = await startInProcessCluster({ controllers: { fastFailover }, scheduler: true });
  t.teardown(() => cluster.stop());
  const client = cluster.api.clientFor(administrator);

  async function addNode(name: string) {
    const kubelet = await startHollowKubelet(new HollowRuntime({ images: ['app:v1'] }), {
      client: cluster.api.clientFor({ name: `system:node:${name}`, groups: ['system:nodes', 'system:authenticated'] }),
      proxyClient: cluster.api.clientFor(systemUser('kube-proxy')),
      nodeName: name,
      dataDir: mkdtempSync(join(cluster.directory, name)),
    });
    t.teardown(() => kubelet.stop());
    await eventually(`${name} takes pods`, async () => !(await client.get(nodes, { name })).spec?.taints?.length);
    return kubelet;
  }
  const podsOf = async (app: string) =>
    (await client.list(pods, { namespace, labelSelector: `app=${app}` })).items.filter(isPodActive);
  const placesOf = async (app: string) =>
    (await podsOf(app))
      .map((pod) => `${pod.spec.nodeName} ${isPodReady(pod) ? 'ready' : 'unready'}`)
      .sort()
      .join();
  const reaches = (app: string, places: string) =>
    eventually(`${app}: ${places}`, async () => (await placesOf(app)) === places);
  async function makeReady(app: string) {
    const patch = { status: { conditions: [{ type: 'gate', status: 'True' }] } };
    for (const pod of await podsOf(app))
      await client.patch(pods, objectKey(pod), patch, { type: 'strategic', subresource: 'status' });
  }
  async function deploy(app: string, more: Partial<PodSpec> = {}, strategy: DeploymentStrategy = {}) {
    const fields = { image: 'app:v1', readinessGates: [{ conditionType: 'gate' }], ...more };
    await client.create(services, {
      metadata: { namespace, name: app },
      spec: { selector: { app }, clusterIP: 'None' },
    });
    await client.create(deployments, workload(app, { strategy }, fields));
    await reaches(app, 'n1 unready');
    await makeReady(app);
    await reaches(app, 'n1 ready');
  }

  const lead = { leader: 1n };
  const members = [1n, 2n].map((id) => ({ id, name: `n${id}` }));
  const store = {
    store: { status: async () => lead, members: async () => members },
    moveLeader: async (leader: bigint) => Object.assign(lead, { leader }),
  } as unknown as Drainer['store'];
  const drainN1 = (seconds = 600) => drain({ client, store, fastFailover }, { node: 'n1', seconds });
  return { client, n1: await addNode('n1'), addNode, podsOf, placesOf, reaches, makeReady, deploy, lead, drainN1 };
}

t.test('a drain replaces a safe pod first, and leaves nothing behind when it is cut short', async (t) => {
  const { client, addNode, podsOf, placesOf, reaches, makeReady, deploy, lead, drainN1 } = await setUp(t);
  await deploy('web');
  await addNode('n2');

  const uncordoned = t.rejects(drainN1(), /n1 was uncordoned/);
  await reaches('web', 'n1 ready,n2 unready');
  t.equal(lead.leader, 2n);
  const label = async () => (await client.get(nodes, { name: 'n1' })).metadata.labels?.[drainedLabel];
  t.equal(await label(), 'true');
  await client.patch(nodes, { name: 'n1' }, { spec: { unschedulable: null } }, { type: 'merge' });
  t.equal(await label(), undefined, 'so a later cordon moves no pool address');
  await uncordoned;
  await reaches('web', 'n1 ready');

  const budget = { namespace, name: 'web' };
  const spec = { maxUnavailable: 0, selector: { matchLabels: { app: 'web' } } };
  await client.create(poddisruptionbudgets, { metadata: budget, spec });
  const [before] = await podsOf('web');
  const held = `default/${before?.metadata.name}`;
  t.has(await drainN1(2), { left: [held], warnings: [`pod ${held} is held by a PodDisruptionBudget`] });
  t.same(await podsOf('web'), [before], 'a pod that its budget holds is not touched');
  const minimum = { spec: { maxUnavailable: null, minAvailable: 1 } };
  await client.patch(poddisruptionbudgets, budget, minimum, { type: 'merge' });

  const drained = drainN1();
  await reaches('web', 'n1 ready,n2 unready');
  await makeReady('web');
  t.same(await drained, { left: [], warnings: [], replacesFirst: true });
  t.equal(await placesOf('web'), 'n2 ready');
});

t.test('a drain evicts a pod whose replacement does not fit or is late, and says so', async (t) => {
  const { addNode, deploy, drainN1 } = await setUp(t);
  await Promise.all([deploy('slow'), deploy('pinned', onlyOnN1), deploy('single', {}, { type: 'Recreate' })]);
  await addNode('n2');

  t.match((await drainN1(0)).warnings, Array(3).fill(/needs more time/));
  const { left, warnings } = await drainN1(15);
  t.same(left, []);
  t.match(warnings.sort().join('\n'), /^pod default\/pinned.* fits on no node: 0\/2 .*\n.*slow.* after 5 s$/);
});

t.test('a shutdown replaces the safe pods, and the others are unready until the next boot', async (t) => {
  const { client, n1, addNode, podsOf, placesOf, reaches, makeReady, deploy } = await setUp(t);
  await Promise.all([deploy('web'), deploy('pinned', onlyOnN1), deploy('single', {}, { type: 'Recreate' })]);
  await n1.handOver?.();
  t.ok(isNodeReady(await client.get(nodes, { name: 'n1' })), 'the only node hands nothing over');

  await addNode('n2');
  const handedOver = n1.handOver?.();
  await reaches('web', 'n1 ready,n2 unready');
  await makeReady('web');
  await handedOver;
  t.equal(await placesOf('web'), 'n2 ready');
  for (const app of ['pinned', 'single']) {
    t.notOk((await podsOf(app)).some(isBeingReplaced), `nothing waits for ${app}`);
    await reaches(app, 'n1 unready');
  }

  await n1.stop();
  await addNode('n1');
  await reaches('single', 'n1 ready');
});

t.test('without fast-failover, the same pods run again after a reboot', async (t) => {
  const { n1, addNode, podsOf, deploy } = await setUp(t, false);
  await deploy('web');
  await addNode('n2');
  await n1.handOver?.();
  t.same((await podsOf('web')).map(isBeingReplaced), [false]);
});

t.test('without fast-failover, a drain only evicts, and outlasts an uncordon', async (t) => {
  const { client, addNode, deploy, lead, drainN1 } = await setUp(t, false);
  await deploy('web');
  await addNode('n2');
  const spec = { minAvailable: 1, selector: {} };
  await client.create(poddisruptionbudgets, { metadata: { namespace, name: 'web' }, spec });

  const drained = drainN1();
  await eventually('the cordon', async () => (await client.get(nodes, { name: 'n1' })).spec?.unschedulable);
  const uncordon = { unschedulable: null, taints: [{ key: 'repair', effect: 'NoSchedule' }] };
  await client.patch(nodes, { name: 'n1' }, { spec: uncordon }, { type: 'merge' });
  await client.delete(poddisruptionbudgets, { namespace, name: 'web' });
  t.same(await drained, { left: [], warnings: [], replacesFirst: false });
  t.equal(lead.leader, 1n);
});

t.test('nodes that shut down together move nothing', async (t) => {
  const { n1, addNode, placesOf, deploy } = await setUp(t);
  await deploy('web');
  const n2 = await addNode('n2');
  await Promise.all([n1.handOver?.(), n2.handOver?.()]);
  t.equal(await placesOf('web'), 'n1 ready');
});
