import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import * as fc from 'fast-check';
import t from 'tap';
import { events, nodes, services } from '../apimachinery/types/resources.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { createLogger } from '../lib/logger.ts';
import { until } from '../lib/testing/eventually.ts';
import { listeningPorts } from './listening-ports.ts';
import { addressesOf } from './load-balancer-class.ts';
import { assignNodes } from './node-assignment.ts';
import { NodeBalancer } from './node-balancer.ts';
import { startNodeBalancerController, withdrawNodeAddresses } from './node-balancer-controller.ts';
import { conditionType, portsAnnotation, portsOf } from './node-balancing.ts';

const logger = createLogger('test', 'silent');

const node = (
  name: string,
  ip: string,
  { ports = '80/TCP=free,81/TCP=free,82/TCP=free', external = '', labels = {}, ready = 'True' } = {},
) => ({
  metadata: { name, labels, annotations: { [portsAnnotation]: ports } },
  spec: {},
  status: {
    conditions: [{ type: 'Ready', status: ready }],
    addresses: [{ type: 'InternalIP', address: ip }, ...(external ? [{ type: 'ExternalIP', address: external }] : [])],
  },
});
const service = (name: string, ports: number[], spec = {}, status = {}) => ({
  metadata: { name, namespace: 'default' },
  spec: { type: 'LoadBalancer', ports: ports.map((port) => ({ port })), ...spec },
  status,
});
const servedStatus = (port: number) => ({
  conditions: [{ type: conditionType, status: 'True', reason: 'Served' }],
  loadBalancer: { ingress: [{ ip: '192.0.2.1', ipMode: 'Proxy', ports: [{ port, protocol: 'TCP' }] }] },
});
const two = [node('a', '192.0.2.1'), node('b', '192.0.2.2', { external: '203.0.113.2' })];
const both = ['192.0.2.1', '203.0.113.2'];

/** The addresses of each Service, or why it has none. */
function assign(all, view = {}) {
  const defaults = {
    nodes: two,
    slicesOf: () => [],
    hostPortUser: () => undefined,
    otherLoadBalancer: () => undefined,
  };
  const assignments = assignNodes({ services: all, ...defaults, ...view });
  return all.map((one) => assignments.get(one)).map((one) => (one?.addresses.length ? one.addresses : one?.message));
}

t.test('which nodes serve', async (t) => {
  const web = [service('web', [80])];
  t.same(assign(web), [both], 'the external address where there is one');
  const withThird = (options) => assign(web, { nodes: [...two, node('c', '192.0.2.3', options)] });
  t.same(withThird({ ready: 'Unknown' }), [both]);
  const dead = node('c', '192.0.2.3');
  dead.status.conditions.push({ type: 'HeartbeatLost', status: 'True', reason: 'MachineUnreachable' });
  t.same(assign(web, { nodes: [...two, dead] }), [both], 'not one that is declared unreachable');
  t.same(assign(web, { nodes: [dead] }), [['192.0.2.3']], 'unless it is the last');
  t.same(withThird({ ports: '' }), [both], 'not one that has not reported the port');
  t.same(withThird({ ports: '80/TCP=host' }), [both]);
  t.same(withThird({ labels: { 'svccontroller.k3s.cattle.io/enablelb': 'true' } }), [['192.0.2.3']]);
  t.same(assign(web, { hostPortUser: (name) => (name === 'a' ? 'x/y' : undefined) }), [['203.0.113.2']]);
  t.match(assign(web, { lacksProxy: true }), [/--disable proxy/]);
  const local = [service('web', [80], { externalTrafficPolicy: 'Local' })];
  t.same(assign(local, { slicesOf: () => [{ endpoints: [{ nodeName: 'b' }] }] }), [['203.0.113.2']]);
  t.match(assign(local), [/no node has a ready endpoint/]);
  t.same(assign([service('web', [80], { loadBalancerIP: '192.0.2.1' })]), [['192.0.2.1']]);
  t.match(assign([service('web', [80], { loadBalancerIP: '192.0.2.77' })]), [/no Ready node's address/]);
  t.match(assign([service('web', [80], { loadBalancerClass: 'balsa.io/pool' })]), [/needs --load-balancer-pool/]);
  t.same(assign([service('web', [80], { loadBalancerClass: 'example.com/lb' })]), [undefined]);
});

t.test("k3s's pools of nodes, each with its own ports", async (t) => {
  const [enable, pool] = ['enablelb', 'lbpool'].map((name) => `svccontroller.k3s.cattle.io/${name}`);
  const inPool = (name: string, value: string) => {
    const one = service(name, [80]);
    return { ...one, metadata: { ...one.metadata, labels: { [pool]: value } } };
  };
  const pooled = ['1', '2'].map((n) => node(n, `192.0.2.${n}`, { labels: { [enable]: 'true', [pool]: n } }));
  const all = [inPool('a', '1'), inPool('b', '2'), inPool('c', '2'), inPool('d', '3'), service('e', [80])];
  t.match(assign(all, { nodes: pooled, hasNodePools: true }), [
    { 0: '192.0.2.1', length: 1 },
    { 0: '192.0.2.2', length: 1 },
    /used by the Service default\/b/,
    /no Ready node has .*lbpool=3/,
    /used by the Service default\/a/,
  ]);
  const inBoth = { [enable]: 'true', [pool]: '1', 'lbpool.svccontroller.k3s.cattle.io/2': 'true' };
  const overlapping = { nodes: [node('1', '192.0.2.1', { labels: inBoth }), pooled[1]], hasNodePools: true };
  t.same(assign([all[1]], overlapping), [['192.0.2.1', '192.0.2.2']], 'a node may be in several pools');
  t.match(assign(all.slice(0, 2), overlapping)[1], /used by the Service default\/a/, 'which then share their ports');
  t.same(assign([all[0]], { nodes: pooled }), [['192.0.2.1', '192.0.2.2']], "not without k3s's names");
  t.same(assign([all[0]], { hasNodePools: true }), [both], 'not until a node has enablelb, as in k3s');
});

t.test('a port stays with the Service that has it', async (t) => {
  const holder = service('z-holder', [80], {}, servedStatus(80));
  const conflict = /port 80\/TCP of the nodes is used by the Service default\/z-holder/;
  t.match(assign([service('new', [80]), holder]), [conflict, both]);
  t.match(assign([service('changed', [80], {}, servedStatus(81)), holder]), [conflict, both]);
  const waiting = { conditions: [{ type: conditionType, status: 'False', reason: 'Waiting' }] };
  t.match(
    assign([service('new', [80]), service('z-holder', [80], { externalTrafficPolicy: 'Local' }, waiting)])[0],
    conflict,
  );
  for (const spec of [
    { type: 'NodePort', ports: [{ port: 1, nodePort: 80 }] },
    { type: 'ClusterIP', externalIPs: ['192.0.2.1'] },
  ])
    t.match(assign([service('new', [80]), service('z-holder', [80], spec)])[0], conflict);
  await fc.assert(
    fc.property(fc.array(fc.subarray([80, 81, 82], { minLength: 1 }), { minLength: 1 }), (wishes) => {
      const all = wishes.map((ports, index) => service(`s${index}`, ports));
      const results = assign(all);
      const served = all.filter((_, index) => Array.isArray(results[index])).flatMap(portsOf);
      return served.length > 0 && new Set(served).size === served.length;
    }),
  );
});

t.test("another load balancer's Services are left alone, and so are new ones", async (t) => {
  const vip = { loadBalancer: { ingress: [{ ip: '198.51.100.1', ipMode: 'VIP' }] } };
  const results = assign([
    service('theirs', [80], {}, vip),
    service('new', [81]),
    service('ours', [82], {}, servedStatus(82)),
  ]);
  t.equal(results[0], undefined);
  t.match(results.slice(1), [/because it gave default\/theirs an address/, both]);
  const taken = service('taken', [80], {}, servedStatus(80));
  const fieldsV1 = { 'f:status': { 'f:loadBalancer': { 'f:ingress': {} } } };
  Object.assign(taken.metadata, { managedFields: [{ manager: 'cloud', subresource: 'status', fieldsV1 }] });
  t.same(assign([taken]), [undefined], 'also one that it has taken over with the same ipMode');
  t.same(assign([taken, service('new', [81])]), [undefined, both], "a Service's owner can write its managedFields");
});

async function startCluster(t, customGroups: string[] = []) {
  const client = new FakeClient();
  client.seed(nodes, node('a', '192.0.2.1', { ports: '' }));
  const informers = createSharedInformers(client, logger);
  const host = new Set(['22/TCP']);
  const balancer = new NodeBalancer({
    informers,
    client,
    nodeName: 'a',
    addresses: ['192.0.2.1'],
    clusterPorts: ['6443/TCP'],
    ingressPorts: [],
    listening: async () => new Set(host),
    checkIntervalMs: 10,
    releaseDelayMs: 0,
    onChange() {},
    logger,
  });
  const controller = await startNodeBalancerController({ client, informers, customGroups: () => customGroups, logger });
  await balancer.frontends();
  t.teardown(async () => {
    await Promise.all([balancer.stop(), controller.stop()]);
    await informers.stop();
  });
  const get = (name: string) => client.get(services, { namespace: 'default', name });
  const told = (name: string, text: RegExp) =>
    until(async () =>
      (await client.list(events)).items.find((one) => one.involvedObject.name === name && text.test(one.message)),
    );
  const patch = (name: string, body: object, options = {}) =>
    client.patch(services, { namespace: 'default', name }, body, { type: 'merge', ...options });
  return { client, host, get, told, patch, served: async () => [...(await balancer.frontends()).keys()] };
}

t.test('a node serves the ports that are free on its host, and gives one back without a server', async (t) => {
  const { client, host, get, told, served, patch } = await startCluster(t);
  for (const [name, port] of Object.entries({ web: 80, git: 22, api: 6443 }))
    await client.create(services, service(name, [port]));
  t.match(await told('git', /22\/TCP on the node a is used by a program of the host/), { type: 'Warning' });
  await told('api', /reserved for Balsa itself/);
  await until(async () => (await served()).length > 0);
  t.same(await served(), ['default/web 80/TCP']);
  t.match((await get('web')).status.loadBalancer.ingress, [{ ip: '192.0.2.1', ipMode: 'Proxy' }]);
  t.same(addressesOf(await get('git')), []);

  const restore = client.react(({ verb }) => {
    if (verb === 'patch') throw new Error('no server');
  });
  host.add('80/TCP');
  await until(async () => (await served()).length === 0);
  restore();
  await until(async () => addressesOf(await get('web')).length === 0);
  host.clear();
  await until(async () => (await served()).length === 2);

  await patch('web', { spec: { type: 'ClusterIP' } });
  await until(async () => !(await get('web')).status.conditions?.length);
  t.same(addressesOf(await get('web')), []);
  await patch('git', { status: { loadBalancer: { ingress: null } } }, { subresource: 'status' });
  await told('git', /left to another load balancer, because it removed/);
  t.same(addressesOf(await get('git')), []);
});

t.test("--disable load-balancer takes the nodes' addresses away, and no others", async (t) => {
  const client = new FakeClient();
  const vip = { loadBalancer: { ingress: [{ ip: '198.51.100.1' }] } };
  client.seed(services, service('ours', [80], {}, servedStatus(80)), service('theirs', [81], {}, vip));
  await withdrawNodeAddresses(client);
  t.same((await client.list(services)).items.map(addressesOf), [[], ['198.51.100.1']]);
});

t.test('with MetalLB installed, a Service gets an event and no address', async (t) => {
  const { client, get, told } = await startCluster(t, ['metallb.io']);
  await client.create(services, service('web', [80]));
  await told('web', /CRDs of MetalLB/);
  t.same(addressesOf(await get('web')), []);
});

t.test('a Service that asks for the AWS controller is left to it, and no other is', async (t) => {
  const groups: string[] = [];
  const { client, get, told, patch } = await startCluster(t, groups);
  const annotations = { 'service.beta.kubernetes.io/aws-load-balancer-type': 'external' };
  const annotated = (name, port) => ({
    ...service(name, [port]),
    metadata: { name, namespace: 'default', annotations },
  });
  await client.create(services, annotated('without-controller', 81));
  await told('without-controller', /Served/);
  groups.push('elbv2.k8s.aws');
  await client.create(services, annotated('nlb', 82));
  await told('nlb', /asks for the AWS Load Balancer Controller/);
  t.same(addressesOf(await get('nlb')), []);
  await patch('nlb', { status: { loadBalancer: { ingress: [{ hostname: 'nlb.test' }] } } }, { subresource: 'status' });
  await client.create(services, service('plain', [83]));
  await told('plain', /Served/);
});

t.test("the host's ports are those at the node's addresses and at all addresses", async (t) => {
  // An address that no other test process has.
  const own = `127.${(process.pid >> 16) + 128}.${(process.pid >> 8) & 255}.${process.pid & 255}`;
  const tcp = createServer().listen(0, own);
  const udp = createSocket('udp4').bind(0, own);
  const everywhere = createServer().listen(0);
  await Promise.all([tcp, udp, everywhere].map((one) => once(one, 'listening')));
  t.teardown(() => [tcp, udp, everywhere].map((one) => one.close()));
  const ports = [`${tcp.address().port}/TCP`, `${udp.address().port}/UDP`, `${everywhere.address().port}/TCP`];
  const found = async (address: string) =>
    await listeningPorts([address]).then((all) => ports.map((port) => all.has(port)));
  t.same(await found(own), [true, true, true]);
  t.same(await found('192.0.2.1'), [false, false, true]);
});
