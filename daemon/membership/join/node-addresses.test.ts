import t from 'tap';
import { nodes } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { canonicalAddress, NodeAddresses } from './node-addresses.ts';

const [x, y, z] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];

async function cluster() {
  const client = new FakeClient();
  const report = async (name: string, address: string) => {
    const node = await client.get(nodes, { name }).catch(() => client.create(nodes, { metadata: { name }, spec: {} }));
    const status = { addresses: [{ type: 'InternalIP', address }] };
    await client.update(nodes, { ...node, status }, { subresource: 'status' });
  };
  await report('a', x);
  await report('b', y);
  return { client, report, addresses: new NodeAddresses(client) };
}

t.test('an address has one spelling', async (t) => {
  const spellings = ['::FFFF:a00:1', 'FD00:0:0:0:0:0:0:1', 'fe80::1%eth0', 'node', ''];
  t.same(spellings.map(canonicalAddress), [x, 'fd00::1', undefined, undefined, undefined]);
});

t.test("a node gets a free address, not another's", async (t) => {
  const { addresses, client } = await cluster();
  t.equal(await addresses.claim('a', y, x), 'b');
  t.equal(await addresses.claim('a', z, x), undefined);
  t.equal(await new NodeAddresses(client).claim('b', z, y), 'a', 'on any server, before the Node shows it');
});

t.test('two nodes swap their addresses', async (t) => {
  const { addresses } = await cluster();
  t.equal(await addresses.claim('a', y, x), 'b');
  t.equal(await addresses.claim('b', x, y), undefined);
  t.equal(await addresses.claim('a', y, x), undefined);
});

t.test('an old certificate is not renewed for an address that has passed to another node', async (t) => {
  const { addresses, report } = await cluster();
  await addresses.claim('a', z, x);
  await report('joined', x);
  t.equal(await addresses.claim('a', x, x), 'joined');
});

t.test("a wrong address in one Node's status does not keep another from renewing", async (t) => {
  const { addresses, report } = await cluster();
  await report('a', y);
  t.equal(await addresses.claim('b', y, y), undefined);
  t.equal(await addresses.claim('a', y, x), 'b');
});
