import t from 'tap';
import { findCondition } from '../../apimachinery/conditions.ts';
import { previousPodCidrsAnnotation } from '../../apimachinery/node-addresses.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import { startHollowNode } from '../testing/hollow-node.ts';

t.test('a deleted Node asks for its range again, and its pods move only if it gets another', async (t) => {
  const hollow = { network: '10.1' };
  let configured: string[] = [];
  const node = await startHollowNode(t, {}, { podCidrs: () => configured });
  Object.assign(node.runtime, { nextPodIp: () => `${hollow.network}.0.2` });
  const key = { name: 'n1' };
  const assign = (podCIDR: string) => node.client.patch(nodes, key, { spec: { podCIDR } }, { type: 'merge' });
  await assign('10.1.0.0/24');
  configured = ['10.1.0.0/24'];
  await node.run('web');
  await node.run('host', { hostNetwork: true });
  const [web, host] = [node.containerOf('web'), node.containerOf('host')];

  await node.client.delete(nodes, key);
  await node.restart();
  const { metadata, status } = await node.client.get(nodes, key);
  t.equal(metadata.annotations?.[previousPodCidrsAnnotation], '10.1.0.0/24');
  t.match(findCondition(status?.conditions, 'Ready'), { status: 'False', message: /no pod CIDR yet/ });
  await node.create('new');
  t.match(await node.warning('new', 'NetworkNotReady'), 'set up for 10.1.0.0/24');
  t.equal(node.containerOf('web'), web);

  await assign('10.2.0.0/24');
  hollow.network = '10.2';
  configured = ['10.2.0.0/24'];
  for (const name of ['web', 'new'])
    await node.until(name, (pod) => pod.status?.podIP === '10.2.0.2' && pod.status.containerStatuses?.[0]?.ready);
  t.equal(node.containerOf('host'), host);
});

t.test("a pod that gets its address from another CNI configuration than the node's is told so", async (t) => {
  let configured: string[] = [];
  const node = await startHollowNode(t, {}, { podCidrs: () => configured });
  Object.assign(node.runtime, { nextPodIp: () => '10.85.0.2' });
  await node.client.patch(nodes, { name: 'n1' }, { spec: { podCIDR: '10.1.0.0/24' } }, { type: 'merge' });
  configured = ['10.1.0.0/24'];
  await node.create('web');
  t.match(
    await node.warning('web', 'FailedCreatePodSandBox'),
    /outside the node's range 10\.1\.0\.0.* balsad crio-config/,
  );
  t.same(await node.runtime.listContainers(), []);
  await node.run('host', { hostNetwork: true });
});
