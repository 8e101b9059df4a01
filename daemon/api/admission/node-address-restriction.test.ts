import t from 'tap';
import { Agent, request } from 'undici';
import { pod } from '../../apimachinery/testing/objects.ts';
import { serveApi } from '../testing/serve-api.ts';

const network = {
  nodeName: 'server',
  apiAddress: '192.0.2.100',
  loadBalancerPool: ['192.0.2.110-192.0.2.119', '192.0.2.120', '2001:db8::100/120', '127.0.0.9'],
  podCidr: '10.244.0.0/16',
};
const { server, http: admin } = await serveApi(t, { settings: { network } });

const pods = '/api/v1/namespaces/default/pods';
const internal = (...ips: string[]) => ips.map((address) => ({ type: 'InternalIP', address }));
const external = (...ips: string[]) => ips.map((address) => ({ type: 'ExternalIP', address }));
const key = { 'balsa.io/wireguard-public-key': 'key-of-other' };

/** Writes as the node `edge`, whose certificate names `certified`. Returns the reason of a refusal, or `ok`. */
function edge(certified: string, localAddress = '127.0.0.1') {
  const dispatcher = new Agent({
    localAddress,
    connect: { ca: server.ca, ...server.kubeletCertificate('edge', certified) },
  });
  t.teardown(() => dispatcher.destroy());
  return async (path: string, body: object, method = 'PATCH'): Promise<string> => {
    const headers = { 'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json' };
    const response = await request(server.api.url + path, { dispatcher, method, headers, body: JSON.stringify(body) });
    const { message } = (await response.body.json()) as { message: string };
    return response.statusCode < 300 ? 'ok' : message;
  };
}
const write = edge('192.0.2.3');
const status = '/api/v1/nodes/edge/status';
const report = (addresses: object[], by = write) => by(status, { status: { addresses } });

await admin.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
await admin.post('/api/v1/nodes', {
  metadata: { name: 'other', annotations: key },
  spec: { podCIDR: '10.244.2.0/24' },
  status: { addresses: internal('192.0.2.2', '2001:db8::2'), conditions: [{ type: 'Ready', status: 'True' }] },
});
await admin.post('/api/v1/namespaces/default/services', {
  metadata: { name: 'web' },
  spec: { type: 'LoadBalancer', ports: [{ port: 80 }] },
});
await admin.merge('/api/v1/namespaces/default/services/web/status', {
  status: { loadBalancer: { ingress: [{ ip: '192.0.2.110' }, { ip: '2001:db8::101' }] } },
});

await t.test("a node registers without a pod CIDR, and without another's address", async (t) => {
  const register = (more: object) => write('/api/v1/nodes', { metadata: { name: 'edge' }, ...more }, 'POST');
  const refused = /node "edge" is not allowed to set spec.podCIDRs/;
  t.match(await register({ spec: { podCIDR: '10.244.2.0/25' } }), refused);
  t.match(await register({ status: { addresses: internal('192.0.2.100') } }), /--api-address/);
  t.equal(await register({ status: { addresses: internal('192.0.2.3') } }), 'ok');
  t.match(await write('/api/v1/nodes/edge', { spec: { podCIDRs: ['0.0.0.0/1'] } }), refused);
  await admin.merge('/api/v1/nodes/edge', { spec: { podCIDR: '10.244.3.0/24' } });
});

await t.test('an address that has an owner is refused, in the status and in the annotation', async (t) => {
  for (const [address, why] of Object.entries({
    '192.0.2.100': /--api-address/,
    '192.0.2.110': /--load-balancer-pool/,
    '192.0.2.111': /--load-balancer-pool/,
    '2001:DB8:0::101': /--load-balancer-pool/,
    '192.0.2.2': /that of the node other/,
    '2001:db8:0::2': /that of the node other/,
    '192.0.2.1': /a server's/,
    '10.96.0.1': /range of Services or of pods/,
    '10.244.2.5': /range of Services or of pods/,
    '127.0.0.2': /not a global unicast/,
    '169.254.1.1': /not a global unicast/,
    '::ffff:192.0.2.100': /as an IP address/,
    '2001:db8::2%eth0': /as an IP address/,
    localhost: /as an IP address/,
  })) {
    t.match(await report(internal(address)), why, address);
    for (const path of [status, '/api/v1/nodes/edge'])
      t.match(await write(path, { metadata: { annotations: { 'balsa.io/node-ips': address } } }), why);
  }
  t.match(await report(internal('192.0.2.3', '192.0.2.4')), /one internal address of each IP family/);
  t.match(await report(external('web')), /as an IP address/);
  t.match(await report(external(...Array.from({ length: 33 }, (_, i) => `203.0.113.${i}`))), /more than 32/);
});

await t.test('a certificate does not take an address that the API or a Service needs', async (t) => {
  for (const address of ['192.0.2.100', '192.0.2.110', '192.0.2.120'])
    t.match(await report(internal(address), edge(address)), /not allowed to report the address/, address);
});

await t.test('a request that comes from an address does not prove that the node has it', async (t) => {
  await admin.post('/api/v1/nodes', { metadata: { name: 'not-ready' }, status: { addresses: internal('127.0.0.8') } });
  for (const address of ['127.0.0.7', '127.0.0.8', '127.0.0.9'])
    t.match(await report(internal(address), edge('192.0.2.3', address)), /not allowed to report the address/, address);
});

await t.test('honest nodes report what they have', async (t) => {
  const moved = [
    ...internal('192.0.2.4', '2001:db8::104'),
    ...external('192.0.2.2', '203.0.113.1'),
    { type: 'Hostname', address: 'edge' },
  ];
  t.equal(await report(moved), 'ok', 'a new address, both families, and a shared public address');
  for (const address of ['192.0.2.2', '192.0.2.111', '10.100.0.7'])
    t.equal(
      await report(internal(address), edge(address)),
      'ok',
      `${address} at another site, or in an overlapping range`,
    );
  t.equal(await report(internal('192.0.2.2', '2001:db8::2'), edge('192.0.2.2')), 'ok', 'both families at another site');
  t.equal(
    await report(internal('127.0.0.9'), edge('127.0.0.9', '127.0.0.9')),
    'ok',
    'its own address, which the pool lists',
  );
  const ofCloud = internal('10.0.0.3', '10.0.0.4', '192.0.2.2');
  await admin.merge(status, { status: { addresses: ofCloud } });
  const metadata = { annotations: { 'balsa.io/node-ips': '192.0.2.3' } };
  t.equal(await write(status, { metadata, status: { addresses: ofCloud } }), 'ok', "a cloud's addresses stay");
});

await t.test("another node's WireGuard key is refused", async (t) => {
  t.match(await write(status, { metadata: { annotations: key } }), /WireGuard key of the node other/);
  t.equal(await write(status, { metadata: { annotations: { 'balsa.io/wireguard-public-key': 'own' } } }), 'ok');
});

await t.test("a pod's address is in its node's range, or at least nobody else's", async (t) => {
  const give = (name: string, ip: string) =>
    write(`${pods}/${name}/status`, { status: { podIP: ip, podIPs: [{ ip }] } });
  await admin.post(pods, pod('p', { nodeName: 'edge' }));
  const host = pod('host', { nodeName: 'edge' });
  await admin.post(pods, { ...host, spec: { ...host.spec, hostNetwork: true } });
  const foreign = ['192.0.2.2', '192.0.2.100', '10.96.0.1', '127.0.0.1', '169.254.1.1'];
  for (const ip of [...foreign, '10.244.2.5', '203.0.113.9']) t.match(await give('p', ip), /outside its pod CIDRs/, ip);
  const second = { podIP: '10.244.3.5', podIPs: [{ ip: '10.244.3.5' }, { ip: '2001:db8::2' }] };
  t.match(await write(`${pods}/p/status`, { status: second }), /outside its pod CIDRs/);
  for (const ip of [...foreign, '10.244.2.5']) t.match(await give('host', ip), /not allowed to give a pod/, ip);
  t.same([await give('p', '10.244.3.5'), await give('host', '192.0.2.3')], ['ok', 'ok']);

  network.podCidr = undefined;
  t.equal(await give('p', '10.244.2.5'), 'ok', 'another pod network has its own ranges');
  for (const ip of foreign) t.match(await give('p', ip), /not allowed to give a pod/, ip);
  network.podCidr = '10.244.0.0/16';
  t.equal(await write(`${pods}/p/status`, { status: { phase: 'Failed' } }), 'ok', 'an address that a pod has stays');
});
