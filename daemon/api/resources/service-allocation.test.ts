import * as fc from 'fast-check';
import t from 'tap';
import type { Service, ServiceSpec } from '../../apimachinery/types/core-v1.ts';
import { formatIp, parseIp } from '../../lib/ip.ts';
import { clausesOf } from '../validation/testing/rules.ts';
import { defaultService } from './defaults/service.ts';
import { ServiceAllocator } from './service-allocation.ts';
import { prepareServiceForCreate } from './service-strategy.ts';

const options = { serviceCidrs: ['10.96.0.0/12'], nodePortRange: { from: 30_000, to: 32_767 }, random: () => 0 };

function service(spec: ServiceSpec): Service {
  const object: Service = { metadata: { name: 's' }, spec };
  defaultService(object);
  prepareServiceForCreate(object);
  return object;
}

function words(allocator: ServiceAllocator, object: Service): string[] {
  return clausesOf(allocator.allocate(object).errors);
}

t.test('a cluster IP comes from the upper band, a chosen one from anywhere in the range', async (t) => {
  const allocator = new ServiceAllocator(options);
  const dynamic = service({ ports: [{ port: 80 }] });
  t.same(allocator.allocate(dynamic).errors, []);
  t.match(dynamic.spec, {
    clusterIP: '10.96.1.1',
    clusterIPs: ['10.96.1.1'],
    ipFamilies: ['IPv4'],
    ipFamilyPolicy: 'SingleStack',
  });
  const chosen = service({ clusterIP: '10.96.0.10' });
  t.same(allocator.allocate(chosen).errors, []);
  t.same(words(allocator, service({ clusterIP: '10.96.0.10' })), [
    'spec.clusterIPs: Invalid value: ["10.96.0.10"]: failed to allocate IP 10.96.0.10: provided IP is already allocated',
  ]);
  t.same(words(allocator, service({ clusterIP: '10.0.0.1' })), [
    'spec.clusterIPs: Invalid value: ["10.0.0.1"]: failed to allocate IP 10.0.0.1: the provided network does not match the current range',
  ]);
});

t.test('headless and external services hold no address', async (t) => {
  const allocator = new ServiceAllocator(options);
  const headless = service({ clusterIP: 'None', selector: { a: 'b' } });
  allocator.allocate(headless);
  t.match(headless.spec, { clusterIP: 'None', clusterIPs: ['None'], ipFamilies: ['IPv4'] });
  const external = service({ type: 'ExternalName', externalName: 'example.com' });
  allocator.allocate(external);
  t.notOk('clusterIP' in external.spec);
});

t.test('node ports', async (t) => {
  const allocator = new ServiceAllocator(options);
  const object = service({
    type: 'NodePort',
    ports: [
      { name: 'a', port: 53, protocol: 'TCP' },
      { name: 'b', port: 53, protocol: 'UDP' },
      { name: 'c', port: 80, nodePort: 30_001 },
    ],
  });
  t.same(allocator.allocate(object).errors, []);
  t.same(
    object.spec.ports?.map(({ nodePort }) => nodePort),
    [30_086, 30_086, 30_001],
  );
  const port = (nodePort: number) => service({ type: 'NodePort', ports: [{ port: 80, nodePort }] });
  t.same(words(allocator, port(30_001)), [
    'spec.ports[0].nodePort: Invalid value: 30001: provided port is already allocated',
  ]);
  t.same(words(allocator, port(80)), [
    'spec.ports[0].nodePort: Invalid value: 80: provided port is not in the valid range. The range of valid ports is 30000-32767',
  ]);
  const local = service({ type: 'LoadBalancer', externalTrafficPolicy: 'Local', ports: [{ port: 1 }] });
  t.same(allocator.allocate(local).errors, []);
  t.match(local.spec, { healthCheckNodePort: 30_088, ports: [{ nodePort: 30_087 }] });
});

t.test('what a failed write took is free again; what is stored is not', async (t) => {
  const allocator = new ServiceAllocator(options);
  const first = service({ clusterIP: '10.96.0.20' });
  const allocation = allocator.allocate(first);
  t.equal(words(allocator, service({ clusterIP: '10.96.0.20' })).length, 1);
  allocator.observe(first);
  allocation.release();
  allocation.release();
  t.equal(words(allocator, service({ clusterIP: '10.96.0.20' })).length, 1);
  t.same(allocator.allocate(structuredClone(first), first).errors, [], 'an update keeps its own');
  allocator.forget(first);
  t.same(words(allocator, service({ clusterIP: '10.96.0.20' })), []);
});

t.test('a full range says so', async (t) => {
  const allocator = new ServiceAllocator({ ...options, serviceCidrs: ['10.0.0.0/30'] });
  for (let i = 0; i < 2; i++) t.same(words(allocator, service({})), []);
  t.match(words(allocator, service({}))[0], /range is full/);
});

t.test('dual stack', async (t) => {
  const allocator = new ServiceAllocator({ ...options, serviceCidrs: ['10.96.0.0/12', 'fd00::/112'] });
  const dual = service({ ipFamilyPolicy: 'PreferDualStack' });
  t.same(allocator.allocate(dual).errors, []);
  t.match(dual.spec, { ipFamilies: ['IPv4', 'IPv6'], clusterIPs: ['10.96.1.1', 'fd00::101'] });
  const six = service({ ipFamilies: ['IPv6'] });
  t.same(allocator.allocate(six).errors, []);
  t.match(six.spec, { ipFamilyPolicy: 'SingleStack', clusterIP: 'fd00::102' });
  t.same(words(allocator, service({ ipFamilies: ['IPv4', 'IPv6'] })), [
    `spec.ipFamilyPolicy: Invalid value: "SingleStack": must be 'RequireDualStack' or 'PreferDualStack' when multiple IP families are specified`,
  ]);
});

t.test('families a cluster of one family cannot give', async (t) => {
  const allocator = new ServiceAllocator(options);
  t.same(words(allocator, service({ ipFamilyPolicy: 'RequireDualStack' })), [
    'spec.ipFamilyPolicy: Invalid value: "RequireDualStack": this cluster is not configured for dual-stack services',
  ]);
  t.same(words(allocator, service({ ipFamilies: ['IPv6'] })), [
    'spec.ipFamilies[0]: Invalid value: "IPv6": not configured on this cluster',
  ]);
  t.same(words(allocator, service({ clusterIP: 'fd00::1' })), [
    'spec.clusterIPs[0]: Invalid value: ["fd00::1"]: IPv6 is not configured on this cluster',
  ]);
  const free = service({ clusterIP: 'None' });
  t.same(allocator.allocate(free).errors, [], 'endpoints of the author may be of any family');
  t.match(free.spec, { ipFamilies: ['IPv4', 'IPv6'], ipFamilyPolicy: 'RequireDualStack' });
});

t.test('addresses survive being numbers', async (t) => {
  const check = (text: string) => formatIp(parseIp(text)!) === text;
  await fc.assert(fc.property(fc.ipV4(), check));
  await fc.assert(
    fc.property(fc.ipV6(), (text) => {
      const ip = parseIp(text)!;
      return parseIp(formatIp(ip))?.value === ip.value;
    }),
  );
  t.equal(formatIp(parseIp('0:0:0:0:0:0:0:1')!), '::1');
  t.equal(parseIp('10.0.0.256'), undefined);
});

t.test('addresses of ranges added later', async (t) => {
  const allocator = new ServiceAllocator({ ...options, serviceCidrs: ['10.0.0.0/30'] });
  for (let n = 0; n < 2; n++) allocator.allocate(service({}));
  t.match(words(allocator, service({}))[0], /range is full/);
  allocator.setRanges(['10.0.0.0/30', '192.0.2.0/24']);
  const next = service({});
  t.same(words(allocator, next), []);
  t.match(next.spec.clusterIP, /^192\.0\.2\./);
  t.same(words(allocator, service({ clusterIP: '192.0.2.200' })), []);
  allocator.setRanges(['10.0.0.0/30']);
  t.match(words(allocator, service({ clusterIP: '192.0.2.201' }))[0], /does not match the current range/);
});
