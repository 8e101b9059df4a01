import t from 'tap';
import { deployments, pods } from '../../apimachinery/types/resources.ts';
import { objectKey } from '../object-key.ts';
import { ThreeNodes, writesToShare } from '../replacement/testing/three-nodes.ts';

const web = { namespace: 'default', name: 'web' };
const recreate = { strategy: { type: 'Recreate' } };
const noSurge = { strategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } } };
const startsAfter = 'balsa.io/starts-after-pods-of';

async function deleteOnA(cluster: ThreeNodes) {
  const pod = await cluster.podOn('a');
  await cluster.client.delete(pods, objectKey(pod), { gracePeriodSeconds: 30 });
  return pod;
}

const end = (cluster: ThreeNodes, pod) =>
  cluster.client.patch(
    pods,
    objectKey(pod),
    { status: { phase: 'Succeeded' } },
    { type: 'merge', subresource: 'status' },
  );

for (const [name, spec] of Object.entries({ Recreate: recreate, 'maxSurge: 0': noSurge }))
  t.test(`with ${name}, a deleted writer is replaced once it has stopped`, async (t) => {
    const cluster = await ThreeNodes.start(t, { fastFailover: false });
    await cluster.deploy('a', spec, writesToShare);
    const old = await deleteOnA(cluster);
    await cluster.pass(20);
    t.equal(await cluster.layout(), '');
    const waits = (await cluster.eventTexts()).filter((text) => text.includes(`Waiting for pod ${old.metadata.name}`));
    t.equal(waits.length, 1);

    await end(cluster, old);
    t.equal(await cluster.layout(), 'pending');
    t.equal((await cluster.podOn(undefined)).metadata.annotations?.[startsAfter], 'web');
  });

t.test('a rollout with maxSurge: 0 waits for the pod of the old set', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('a', noSurge, { ...writesToShare, terminationGracePeriodSeconds: 30 });
  const old = await cluster.podOn('a');
  const template = { metadata: { annotations: { restarted: 'now' } } };
  await cluster.client.patch(deployments, web, { spec: { template } }, { type: 'merge' });
  await cluster.pass(10);
  t.equal(await cluster.layout(), '');
  await end(cluster, old);
  t.equal(await cluster.layout(), 'pending');
});

t.test("a predecessor on a node that stays silent does not outlast Kubernetes' rules", async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('a', recreate, writesToShare);
  await cluster.judge('a', 'MachineUnreachable');
  await deleteOnA(cluster);
  t.equal(await cluster.layout(), '');
  await cluster.pass(60);
  t.equal(await cluster.layout(), 'pending');
});

for (const [name, places, spec, fields, layout] of [
  ['the default strategy', 'a', {}, writesToShare, 'pending'],
  ['no volume', 'a', recreate, {}, 'pending'],
  ['two replicas', 'ab', noSurge, writesToShare, 'b pending'],
] as const)
  t.test(`with ${name}, a deleted pod is replaced at once`, async (t) => {
    const cluster = await ThreeNodes.start(t);
    await cluster.deploy(places, spec, fields);
    await deleteOnA(cluster);
    t.equal(await cluster.layout(), layout);
    t.equal((await cluster.podOn(undefined)).metadata.annotations?.[startsAfter], undefined);
  });
