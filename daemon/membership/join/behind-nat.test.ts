import { once } from 'node:events';
import { createServer } from 'node:tls';
import t from 'tap';
import { newCa, servingCertificate } from '../../api/testing/certificates.ts';
import { asDialled, externalAddressesAnnotation } from '../../apimachinery/balsa/server-addresses.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import { FakeClient } from '../../client/testing/fake-client.ts';
import { isPrivateIp } from '../../lib/global-unicast.ts';
import { createCa, issue } from '../../transport/tls/certificate.ts';
import { NodeAddresses } from './node-addresses.ts';
import { reachableServers, requireReachableServer } from './reachable-servers.ts';
import { isReachedAt } from './shared-address.ts';

t.test('a server is used at the address where it answers', async (t) => {
  const ca = newCa('cluster');
  const pair = servingCertificate(ca, 'IP:127.0.0.2,IP:127.0.0.3');
  const [own, external] = [0, 1].map(() =>
    createServer(pair, (socket) => socket.on('error', () => {}).resume()).unref(),
  );
  await once(own.listen(0, '127.0.0.2'), 'listening');
  const { port } = own.address();
  await once(external.listen(port, '127.0.0.3'), 'listening');
  const [ownUrl, externalUrl] = [2, 3].map((last) => `https://127.0.0.${last}:${port}`);
  const choose = (...inUse: string[]) =>
    reachableServers({ apiServers: [ownUrl], externalAddresses: '127.0.0.2=no,127.0.0.2=127.0.0.3' }, inUse, ca.cert);
  t.same(await choose(), [ownUrl]);
  t.same(await choose(externalUrl), [externalUrl], 'what works stays');
  own.setSecureContext(servingCertificate(newCa('stranger'), 'IP:127.0.0.2'));
  t.same(await choose(ownUrl), [externalUrl], 'another host has the private address here');
  await t.rejects(requireReachableServer([ownUrl], '127.0.0.3', ca.cert), /does not answer from here.* --node-ip/);
  await t.resolves(requireReachableServer([ownUrl, externalUrl], 'server.example', ca.cert), 'one server is enough');
  external.close();
  t.same(await choose(externalUrl), [externalUrl], 'a server that is down keeps its address');
});

t.test('pods reach the API where their node does', async (t) => {
  const annotations = {
    [externalAddressesAnnotation]: '10.0.0.1=203.0.113.1,10.0.0.2=2001:db8::2,10.0.0.2=203.0.113.2',
  };
  const endpoints = [1, 2, 3].map((last) => ({ addresses: [`10.0.0.${last}`] }));
  const slice = { metadata: { namespace: 'default', name: 'kubernetes', annotations }, endpoints };
  const addresses = (...dialled: string[]) => asDialled(slice, dialled).endpoints.flatMap((each) => each.addresses);
  t.same(addresses('10.0.0.1'), ['10.0.0.1', '10.0.0.2', '10.0.0.3']);
  t.same(addresses('203.0.113.1'), ['203.0.113.1', '203.0.113.2', '10.0.0.3']);
  t.same(addresses('203.0.113.1', '10.0.0.2'), ['203.0.113.1', '10.0.0.2', '10.0.0.3']);
});

t.test('a node behind NAT holds its address only at its site', async (t) => {
  const client = new FakeClient();
  const address = '192.168.1.2';
  client.seed(nodes, { metadata: { name: 'a' }, status: { addresses: [{ type: 'InternalIP', address }] } });
  client.seed(nodes, { metadata: { name: 'b' } });
  const sites = new Map();
  const addresses = new NodeAddresses(
    client,
    (node) => sites.get(node),
    async () => true,
  );
  t.equal(await addresses.otherHolder('b', address, '203.0.113.2'), 'a', 'not behind NAT');
  sites.set('a', '203.0.113.1');
  t.equal(await addresses.otherHolder('b', address, '203.0.113.1'), 'a', 'the same site');
  t.equal(await addresses.otherHolder('b', address, '203.0.113.2'), undefined);
  t.equal(await addresses.claim('b', address, '192.168.1.9', '203.0.113.2'), undefined);
  t.equal(await addresses.claim('a', address, address, '203.0.113.1'), undefined, 'a renews while b is off');
});

t.test('a node that the server reaches keeps its address, wherever its tunnel comes from', async (t) => {
  const address = '127.0.0.2';
  const leaf = { commonName: 'system:node:a', usages: ['server'], days: 1 } as const;
  const pair = await issue(await createCa('cluster', new Date()), leaf, new Date());
  const kubelet = createServer(pair, (socket) => socket.on('error', () => {}).resume()).unref();
  await once(kubelet.listen(0, address), 'listening');
  const kubeletPort = kubelet.address().port;

  const client = new FakeClient();
  const daemonEndpoints = { kubeletEndpoint: { Port: kubeletPort } };
  client.seed(nodes, {
    metadata: { name: 'a' },
    status: { addresses: [{ type: 'InternalIP', address }], daemonEndpoints },
  });
  const addresses = new NodeAddresses(client, () => '203.0.113.1');
  t.equal(await addresses.otherHolder('b', address, '203.0.113.2'), 'a', 'at a join');
  t.equal(await addresses.claim('b', address, '192.168.1.9', '203.0.113.2'), 'a', 'at a renewal');

  t.ok(await isReachedAt(address, { name: 'a', kubeletPort }, []), 'in another subnet');
  t.notOk(await isReachedAt(address, { name: 'c', kubeletPort }, []), 'another host answers there');
  kubelet.close();
  t.notOk(await isReachedAt(address, { name: 'a', kubeletPort }, []), 'nothing answers');
  t.ok(await isReachedAt(address, { name: 'a', kubeletPort }), "a closed port on the server's own link");
  t.same(['192.168.1.2', 'fd00::2', '203.0.113.1', '2001:db8::1'].map(isPrivateIp), [true, true, false, false]);
});
