import t from 'tap';
import { endpoints, endpointslices, pods, services } from '../../apimachinery/types/resources.ts';
import { ThreeNodes, writesToShare } from '../../node-loss/pods/testing/three-nodes.ts';
import { objectKey } from '../object-key.ts';

const annotation = 'balsa.io/fast-failover';
/** Its pods are not replaced early, so only the endpoints change. */
const recreate = { strategy: { type: 'Recreate' } };

async function serve(t, places: string, { spec = recreate, fields = {}, service = {}, fastFailover = true } = {}) {
  const controllers = ['endpointslice-controller', 'endpoints-controller'];
  const cluster = await ThreeNodes.start(t, { controllers, fastFailover });
  const ports = [{ port: 80, protocol: 'TCP' }];
  const serviceSpec = { clusterIP: '10.96.0.7', selector: { app: 'web' }, ports, ...service };
  cluster.client.seed(services, { metadata: { namespace: 'default', name: 'web' }, spec: serviceSpec });
  await cluster.deploy(places, spec, fields);
  for (const [index, pod] of (await cluster.all(pods)).entries()) {
    const status = { podIPs: [{ ip: `10.244.${index}.2` }] };
    await cluster.patchStatus(pods, objectKey(pod), status);
  }

  const slice = async () => {
    await cluster.advance(1);
    return (await cluster.all(endpointslices))[0]!;
  };
  const nodesOf = (list: { nodeName?: string }[] = []) =>
    list
      .map(({ nodeName }) => nodeName)
      .sort()
      .join('');
  return {
    cluster,
    ready: async () => nodesOf((await slice()).endpoints?.filter(({ conditions }) => conditions?.ready)),
    legacyReady: async () => nodesOf((await cluster.all(endpoints))[0]?.subsets?.[0]?.addresses),
    choice: async () => (await slice()).metadata.annotations?.[annotation],
    optOut: async () => {
      const metadata = { annotations: { [annotation]: 'false' } };
      await cluster.patch(pods, objectKey(await cluster.podOn('a')), { metadata });
    },
  };
}

t.test("a dead node's pods are not ready endpoints, unless they are the last", async (t) => {
  const { cluster, ready, legacyReady } = await serve(t, 'ab');
  await cluster.judge('a', 'DaemonSilent');
  t.equal(await ready(), 'ab', 'the pods of a stopped balsad still serve');
  await cluster.judge('a', 'MachineUnreachable');
  t.equal(await ready(), 'b');
  t.equal(await legacyReady(), 'b');

  await cluster.setCondition(pods, await cluster.podOn('b'), { type: 'Ready', status: 'False' });
  t.equal(await ready(), 'a', 'the other pod has failed');
  await cluster.setCondition(pods, await cluster.podOn('b'), { type: 'Ready', status: 'True' });
  for (const name of 'ab') await cluster.judge(name, 'ManyNodesUnreachable');
  t.equal(await ready(), 'ab', 'all are on dead nodes');
  await cluster.judge('a');
  t.equal(await ready(), 'a');
});

t.test("the leader's suspicion does not wait for a verdict", async (t) => {
  const { cluster, ready } = await serve(t, 'abc');
  cluster.suspectedNodes.set(['c']);
  t.equal(await ready(), 'ab');
  cluster.suspectedNodes.set([]);
  t.equal(await ready(), 'abc');
});

for (const [name, options] of Object.entries({
  'without fast-failover': { fastFailover: false },
  'with publishNotReadyAddresses': { service: { publishNotReadyAddresses: true } },
}))
  t.test(`${name}, a dead node's pods stay ready`, async (t) => {
    const { cluster, ready } = await serve(t, 'ab', options);
    await cluster.judge('a', 'MachineUnreachable');
    t.equal(await ready(), 'ab');
  });

t.test('a pod can opt its Service out', async (t) => {
  const { cluster, ready, choice, optOut } = await serve(t, 'ab');
  t.equal(await choice(), 'true');
  await optOut();
  await cluster.judge('a', 'MachineUnreachable');
  t.equal(await choice(), 'false');
  t.equal(await ready(), 'ab');
});

t.test('the slices allow holds and resets only for pods that may run twice', async (t) => {
  const choiceFor = async (places: string, options: object) => (await serve(t, places, options)).choice();
  t.equal(await choiceFor('a', { spec: {} }), 'true');
  t.equal(await choiceFor('a', { spec: {}, fastFailover: false }), undefined);
  t.equal(await choiceFor('a', { spec: recreate }), undefined);
  t.equal(await choiceFor('a', { spec: {}, fields: writesToShare }), undefined);
  t.equal(await choiceFor('ab', { spec: {}, fields: writesToShare }), 'true');
});
