import t from 'tap';
import { internalIpsOf } from '../../apimachinery/node-addresses.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import { startHollowNode } from '../testing/hollow-node.ts';
import { type CloudOptions, newNodeSpec, unappliedCloudOption } from './cloud-provider.ts';

const key = { name: 'n1' };
const external = { nodeIps: ['192.0.2.1'], providedIps: ['192.0.2.1'] };
const taints = [{ key: 'node.cloudprovider.kubernetes.io/uninitialized', value: 'true', effect: 'NoSchedule' }];

t.test("a new Node waits for the cloud, and keeps the cloud's addresses", async (t) => {
  const { client, restart } = await startHollowNode(t, {}, { cloud: { external, providerId: 'test://1' } });
  t.has(await client.get(nodes, key), {
    metadata: { annotations: { 'alpha.kubernetes.io/provided-node-ip': '192.0.2.1' } },
    spec: { providerID: 'test://1', taints },
    status: { addresses: [{ type: 'InternalIP', address: '192.0.2.1' }, { type: 'Hostname' }] },
  });
  const addresses = [{ type: 'InternalIP', address: '10.0.0.7' }];
  await client.patch(nodes, key, { spec: { taints: null } }, { type: 'merge' });
  await client.patch(nodes, key, { status: { addresses } }, { type: 'merge', subresource: 'status' });
  await restart();
  const node = await client.get(nodes, key);
  t.same([node.spec.taints, node.status.addresses, internalIpsOf(node)], [undefined, addresses, ['192.0.2.1']]);
});

t.test('an existing Node gets its provider ID, and the command for its taint', async (t) => {
  const cloud: CloudOptions = {};
  const { client, restart, warning } = await startHollowNode(t, {}, { cloud });
  Object.assign(cloud, { external, providerId: 'test://1' });
  await restart();
  t.same((await client.get(nodes, key)).spec, { providerID: 'test://1' });
  t.match(await warning('n1', 'CloudOptionNotApplied'), /kubectl taint node n1 \S+uninitialized=true:NoSchedule/);
});

t.test('options that do not fit the Node', async (t) => {
  const problem = (cloud, spec) => unappliedCloudOption(cloud, { metadata: key, spec });
  t.match(problem({ providerId: 'b' }, { providerID: 'a' }), /cannot replace the Node's a;/);
  t.match(problem({}, { taints }), /uninitialized-$/);
  t.same([problem({ external }, { taints }), problem({ external }, { providerID: 'a' })], [undefined, undefined]);
  t.same(newNodeSpec({ external }, taints), { taints }, 'a taint that --node-taint has too');
});
