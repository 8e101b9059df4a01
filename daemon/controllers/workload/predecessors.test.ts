import t from 'tap';
import { workload } from '../../apimachinery/testing/objects.ts';
import { deployments, pods, replicasets } from '../../apimachinery/types/resources.ts';
import { ThreeNodes, writesToShare } from '../../node-loss/pods/testing/three-nodes.ts';
import { objectKey } from '../object-key.ts';

const web = { namespace: 'default', name: 'web' };
const recreate = { strategy: { type: 'Recreate' } };
const noSurge = { strategy: { type: 'RollingUpdate', rollingUpdate: { maxSurge: 0, maxUnavailable: 1 } } };
const startsAfter = 'balsa.io/starts-after-pods-of';

async function deleteOnA(cluster: ThreeNodes) {
  const pod = await cluster.podOn('a');
  await cluster.client.delete(pods, objectKey(pod), { gracePeriodSeconds: 30 });
  return pod;
}

const end = (cluster: ThreeNodes, pod) => cluster.patchStatus(pods, objectKey(pod), { phase: 'Succeeded' });

for (const [name, spec] of Object.entries({ 'the default strategy': {}, Recreate: recreate, 'maxSurge: 0': noSurge }))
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

t.test('a predecessor on a silent node is replaced only on proof, and the owner is told', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('a', recreate, writesToShare);
  await cluster.judge('a', 'MachineUnreachable');
  const old = await deleteOnA(cluster);
  await cluster.pass(420);
  t.equal(await cluster.layout(), '');
  t.match((await cluster.eventTexts()).join('\n'), /silent node a.*kubectl taint node a \S+out-of-service/);

  await cluster.client.delete(pods, objectKey(old), { gracePeriodSeconds: 0 });
  t.equal(await cluster.layout(), 'pending');
});

t.test('a ReplicaSet without a Deployment waits too', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.client.create(replicasets, workload('web', { replicas: 1 }, writesToShare));
  await cluster.advance(1);
  await cluster.place('a');
  const old = await deleteOnA(cluster);
  t.equal(await cluster.layout(), '');
  await end(cluster, old);
  t.equal(await cluster.layout(), 'pending');
});

t.test('a Deployment that was deleted and created again waits for the pod of the last one', async (t) => {
  const cluster = await ThreeNodes.start(t);
  await cluster.deploy('a', {}, writesToShare);
  const old = await deleteOnA(cluster);
  await cluster.client.delete(deployments, web);
  for (const set of await cluster.all(replicasets)) await cluster.client.delete(replicasets, objectKey(set));
  await cluster.client.create(deployments, workload('web', { replicas: 1 }, writesToShare));
  t.equal(await cluster.layout(), '');
  await end(cluster, old);
  t.equal(await cluster.layout(), 'pending');
});

const mounting = (hostPath: object, readOnly = false) => ({
  volumes: [{ name: 'data', hostPath }],
  container: { volumeMounts: [{ name: 'data', mountPath: '/data', readOnly }] },
});

for (const [name, places, spec, fields, layout] of [
  ['a socket', 'a', {}, mounting({ path: '/var/run/docker.sock' }), 'pending'],
  ['a device', 'a', {}, mounting({ path: '/dev/ttyUSB0' }), 'pending'],
  ['a read-only mount', 'a', {}, mounting({ path: '/srv/films' }, true), 'pending'],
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
