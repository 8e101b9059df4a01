import { setTimeout as delay } from 'node:timers/promises';
import * as fc from 'fast-check';
import t from 'tap';
import type { Node, Service, ServiceSpec } from '../apimachinery/types/core-v1.ts';
import { events, nodes, services } from '../apimachinery/types/resources.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { FakeClient } from '../client/testing/fake-client.ts';
import { AddressPool } from '../lib/address-pool.ts';
import { createLogger } from '../lib/logger.ts';
import { until } from '../lib/testing/eventually.ts';
import { candidatesFor, eligibleNodes, succession } from './announcing-node.ts';
import { addressesOf } from './load-balancer-class.ts';
import { startLoadBalancerController } from './load-balancer-controller.ts';

const logger = createLogger('test', 'silent');

t.test('a pool is CIDRs without their edges, ranges and addresses', async (t) => {
  const pool = new AddressPool(['192.0.2.0/30', '198.51.100.7-198.51.100.8', '203.0.113.5', '2001:db8::/127']);
  const all: string[] = [];
  for (const family of [4, 6] as const)
    for (;;) {
      const address = pool.firstFree(family, (candidate) => all.includes(candidate));
      if (address === undefined) break;
      all.push(address);
    }
  t.same(all, ['192.0.2.1', '192.0.2.2', '198.51.100.7', '198.51.100.8', '203.0.113.5', '2001:db8::', '2001:db8::1']);
  for (const address of all) t.ok(pool.includes(address), address);
  for (const address of ['192.0.2.0', '192.0.2.3', '198.51.100.9', '2001:db8::2', 'host'])
    t.notOk(pool.includes(address), address);
});

t.test('what is no pool is refused by name', async (t) => {
  for (const entry of ['', 'ten', '10.0.0.0/33', '10.0.0.9-10.0.0.1', '10.0.0.1-2001:db8::1', '10.0.0.1-2-3'])
    t.throws(() => new AddressPool([entry]), /--load-balancer-pool: .* is not a CIDR/, entry);
});

t.test('the node that answers for an address changes only when it goes', async () => {
  const names = fc.uniqueArray(fc.stringMatching(/^[a-z]{1,6}$/), { minLength: 1, maxLength: 8 });
  await fc.assert(
    fc.property(fc.ipV4(), names, fc.nat(), (address, nodes, pick) => {
      const [chosen] = succession(address, nodes);
      const gone = nodes[pick % nodes.length];
      const [after] = succession(address, nodes.filter((name) => name !== gone).reverse());
      return gone === chosen ? after !== chosen : after === chosen;
    }),
  );
});

t.test('only ready nodes announce, and for a Local policy only those with an endpoint', async (t) => {
  const node = (name: string, ready: string, labels = {}): Node => ({
    metadata: { name, labels },
    spec: {},
    status: { conditions: [{ type: 'Ready', status: ready }] },
  });
  const excluded = { 'node.kubernetes.io/exclude-from-external-load-balancers': '' };
  const eligible = eligibleNodes([
    node('a', 'True'),
    node('b', 'True'),
    node('c', 'Unknown'),
    node('d', 'True', excluded),
  ]);
  t.same(eligible, ['a', 'b']);
  const local: Service = { metadata: { name: 's' }, spec: { type: 'LoadBalancer', externalTrafficPolicy: 'Local' } };
  const slices = [
    {
      metadata: { name: 's' },
      addressType: 'IPv4',
      endpoints: [
        { addresses: ['10.0.0.1'], nodeName: 'b', conditions: { ready: true } },
        { addresses: ['10.0.0.2'], nodeName: 'a', conditions: { ready: false } },
      ],
    },
  ];
  t.same(candidatesFor(local, slices, eligible), ['b']);
  t.same(candidatesFor(local, slices, ['a'], ['b']), ['b'], 'a node that shuts down, while it has the only endpoint');
  t.same(candidatesFor({ ...local, spec: { type: 'LoadBalancer' } }, slices, eligible), ['a', 'b']);
});

const service = (name: string, spec: ServiceSpec = {}): Service => ({
  metadata: { namespace: 'x', name },
  spec: { type: 'LoadBalancer', ...spec },
});

const started = (...seed: Service[]) => startedWith(['10.9.0.1-10.9.0.2'], ...seed);

async function startedWith(pool: string[], ...seed: Service[]) {
  const client = new FakeClient();
  client.seed(nodes, { metadata: { name: 'n' }, status: { addresses: [{ type: 'InternalIP', address: '10.8.0.1' }] } });
  client.seed(services, ...seed);
  const informers = createSharedInformers(client, logger);
  const groups: string[] = [];
  const controller = await startLoadBalancerController({ client, informers, pool, customGroups: () => groups, logger });
  t.teardown(async () => {
    await controller.stop();
    await informers.stop();
  });
  const get = (name: string): Promise<Service> => client.get(services, { namespace: 'x', name });
  /** Waits until the Service has these addresses; tap's own timeout ends a wait in vain. */
  const has = async (name: string, ...addresses: string[]): Promise<void> => {
    await until(async () => addressesOf(await get(name)).join() === addresses.join(), 5);
  };
  const said = async (reason: string): Promise<string> => {
    for (;;) {
      const event = (await client.list(events)).items.find((candidate) => candidate.reason === reason);
      if (event !== undefined) return event.message ?? '';
      await delay(5);
    }
  };
  return { client, groups, get, has, said };
}

t.test('each Service gets one address, the one that it wishes for if that is free', async () => {
  const { client, has, said } = await started(service('wish', { loadBalancerIP: '10.9.0.2' }));
  await has('wish', '10.9.0.2');
  await client.create(services, service('any'));
  await has('any', '10.9.0.1');
  await said('EnsuredLoadBalancer');
});

t.test('an address that is taken, or not ours, is refused with an event', async (t) => {
  const { client, has, said } = await started(service('first', { loadBalancerIP: '10.9.0.1' }));
  await has('first', '10.9.0.1');
  await client.create(services, service('second', { loadBalancerIP: '10.9.0.1' }));
  t.equal(await said('SyncLoadBalancerFailed'), 'Error syncing load balancer: requested address 10.9.0.1 is in use');
});

t.test('an address is taken in every spelling', async (t) => {
  const wishing = (name, loadBalancerIP) => service(name, { loadBalancerIP, ipFamilies: ['IPv6'] });
  const { client, has, said } = await startedWith(['2001:db8::/126'], wishing('first', '2001:db8::1'));
  await has('first', '2001:db8::1');
  await client.create(services, wishing('second', '2001:DB8:0::1'));
  t.match(await said('SyncLoadBalancerFailed'), 'requested address 2001:db8::1 is in use');
});

t.test("a node's address is given out only if the pool lists it alone", async (t) => {
  const wide = await startedWith(['10.8.0.0/29'], service('wish', { loadBalancerIP: '10.8.0.1' }), service('any'));
  await wide.has('any', '10.8.0.2');
  t.match(await wide.said('SyncLoadBalancerFailed'), "requested address 10.8.0.1 is a node's");
  await (await startedWith(['10.8.0.1/32'], service('any'))).has('any', '10.8.0.1');
});

t.test('a pending Service gets an address that another releases', async () => {
  const { client, has, said } = await started(service('a'), service('b'));
  await has('a', '10.9.0.1');
  await has('b', '10.9.0.2');
  await client.create(services, service('c'));
  await said('SyncLoadBalancerFailed');
  await client.delete(services, { namespace: 'x', name: 'a' });
  await has('c', '10.9.0.1');
});

t.test('another class is left alone, and a change of type gives the address back', async (t) => {
  const other = {
    ...service('other', { loadBalancerClass: 'cloud' }),
    status: { loadBalancer: { ingress: [{ ip: '192.0.2.9' }] } },
  };
  const { client, get, has, said } = await started(other, service('mine', { loadBalancerClass: 'balsa.io/pool' }));
  await has('mine', '10.9.0.1');
  await client.patch(services, { namespace: 'x', name: 'mine' }, { spec: { type: 'ClusterIP' } }, { type: 'merge' });
  await has('mine');
  await said('DeletedLoadBalancer');
  t.same(addressesOf(await get('other')), ['192.0.2.9']);
});

for (const [what, addresses] of Object.entries({ replaces: ['192.0.2.9'], removes: [] }))
  t.test(`a Service whose address MetalLB ${what} is left to it, until MetalLB is gone`, async (t) => {
    const { client, groups, get, has, said } = await started(service('web'));
    const key = { namespace: 'x', name: 'web' };
    await has('web', '10.9.0.1');
    groups.push('metallb.io');
    const status = { loadBalancer: { ingress: addresses.map((ip) => ({ ip })) } };
    await client.patch(services, key, { status }, { type: 'merge', subresource: 'status' });
    t.match(await said('AnotherLoadBalancer'), /^left to MetalLB/);
    t.same(addressesOf(await get('web')), addresses);
    groups.pop();
    await client.patch(services, key, { metadata: { labels: { a: 'b' } } }, { type: 'merge' });
    await has('web', '10.9.0.1');
  });

t.test('a Service that asks for the AWS Load Balancer Controller is left to it', async (t) => {
  const { client, groups, get, said } = await started();
  groups.push('elbv2.k8s.aws');
  const web = service('web');
  const annotations = { 'service.beta.kubernetes.io/aws-load-balancer-type': 'external' };
  await client.create(services, { ...web, metadata: { ...web.metadata, annotations } });
  t.match(await said('AnotherLoadBalancer'), /^left to the AWS Load Balancer Controller/);
  t.same(addressesOf(await get('web')), []);
});
