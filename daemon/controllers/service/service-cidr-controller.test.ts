import t from 'tap';
import type { IPAddress, ServiceCIDR } from '../../apimachinery/types/networking-v1.ts';
import { ipaddresses, servicecidrs } from '../../apimachinery/types/resources.ts';
import { TestCluster } from '../testing/test-cluster.ts';
import { canGo } from './service-cidr-controller.ts';

const cidr = (name: string, ...cidrs: string[]): ServiceCIDR => ({ metadata: { name }, spec: { cidrs } });
const address = (name: string): IPAddress => ({
  metadata: { name, labels: { 'ipaddress.kubernetes.io/managed-by': 'ipallocator.k8s.io' } },
  spec: { parentRef: { resource: 'services', namespace: 'default', name: 's' } },
});
const finalizer = 'networking.k8s.io/service-cidr-finalizer';

t.test('a range becomes ready, and stays until its last address is free', async (t) => {
  await using cluster = new TestCluster({ controllers: ['service-cidr-controller'] });
  const { client } = cluster;
  client.seed(servicecidrs, cidr('more', '192.0.2.0/24'));
  client.seed(ipaddresses, address('192.0.2.7'));
  await cluster.start();
  await cluster.advance(1);
  const ready = async () => (await cluster.get(servicecidrs, 'more')).status?.conditions;
  t.same((await cluster.get(servicecidrs, 'more')).metadata.finalizers, [finalizer]);
  t.match(await ready(), [{ type: 'Ready', status: 'True', message: 'Kubernetes Service CIDR is ready' }]);

  await client.delete(servicecidrs, { name: 'more' });
  await cluster.advance(30);
  t.match(await ready(), [{ type: 'Ready', status: 'False', reason: 'Terminating' }]);
  await client.delete(ipaddresses, { name: '192.0.2.7' });
  await cluster.advance(2);
  t.same(await cluster.all(servicecidrs), []);
});

t.test('a range may go when others have its addresses', (t) => {
  const inner = cidr('inner', '10.0.0.0/24');
  const used = [address('10.0.0.9')];
  t.notOk(canGo(inner, [inner], used));
  t.ok(canGo(inner, [inner, cidr('outer', '10.0.0.0/16')], used));
  t.ok(canGo(inner, [inner, cidr('part', '10.0.0.0/28')], used), 'the one address is of another range too');
  t.notOk(canGo(inner, [inner, cidr('part', '10.0.0.16/28')], used));
  const leaving = { ...inner, metadata: { name: 'twin', deletionTimestamp: '2026-01-01T00:00:00Z' } };
  t.notOk(canGo(inner, [inner, leaving], used), 'not for a range that is being deleted too');
  t.ok(canGo(inner, [inner], []));
  t.end();
});
