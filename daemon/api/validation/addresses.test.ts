import t from 'tap';
import { canonicalCidr, cidrErrors, ipErrors } from './addresses.ts';
import { create, update } from './testing/rules.ts';

t.test('addresses and ranges that could mean something else', async (t) => {
  for (const fine of ['10.0.0.1', '0.0.0.0', 'fd00::1', 'FD00:0:0::1']) t.same(ipErrors(fine), [], fine);
  t.same(ipErrors('010.0.0.1'), ['must not have leading 0s']);
  t.same(ipErrors('::ffff:1.2.3.4'), ['must not be an IPv4-mapped IPv6 address']);
  for (const bad of ['', '1.2.3', '1.2.3.4.5', 'fe80::1%eth0', 'a'])
    t.match(ipErrors(bad)[0], /^must be a valid IP/, bad);
  for (const fine of ['10.0.0.0/8', '0.0.0.0/0', '::/0', 'fd00::/64', '1.2.3.4/32']) t.same(cidrErrors(fine), [], fine);
  t.same(cidrErrors('10.0.0.5/24'), ['must not have bits set beyond the prefix length']);
  t.same(cidrErrors('10.0.0.0/08'), ['must not have leading 0s in IP or prefix length']);
  t.same(cidrErrors('::ffff:1.2.3.0/120'), ['must not have an IPv4-mapped IPv6 address']);
  for (const bad of ['10.0.0.0', '10.0.0.0/33', '10.0.0.0/8/8', 'a/8', '/8']) {
    t.match(cidrErrors(bad)[0], /^must be a valid CIDR/, bad);
  }
  t.equal(canonicalCidr('FD00:0::/64'), 'fd00::/64');
});

t.test('a range that was let in before may stay', async (t) => {
  const policy = (...ranges: string[]) => ({
    spec: { podSelector: {}, egress: [{ to: ranges.map((cidr) => ({ ipBlock: { cidr } })) }] },
  });
  const message = 'Invalid value: "10.0.0.5/24": must not have bits set beyond the prefix length';
  t.same(create('networkpolicies', policy('10.0.0.5/24')), [`spec.egress[0].to[0].ipBlock.cidr: ${message}`]);
  t.same(update('networkpolicies', policy('10.0.0.5/24'), policy('10.1.0.0/24', '10.0.0.5/24')), []);
  const balancer = (...loadBalancerSourceRanges: string[]) => ({
    spec: { type: 'LoadBalancer', ports: [{ port: 80 }], loadBalancerSourceRanges },
  });
  t.same(create('services', balancer('10.0.0.5/24')), [`spec.LoadBalancerSourceRanges[0]: ${message}`]);
  t.same(update('services', balancer('10.0.0.5/24'), balancer('10.0.0.5/24')), []);
});

t.test('source ranges in an annotation', async (t) => {
  const key = 'service.beta.kubernetes.io/load-balancer-source-ranges';
  const service = (type: string, text: string) => ({
    metadata: { annotations: { [key]: text } },
    spec: { type, ports: [{ port: 80 }] },
  });
  t.same(create('services', service('LoadBalancer', '10.0.0.0/8, 11.0.0.0/8')), []);
  t.match(create('services', service('LoadBalancer', 'all')), [/^metadata\.annotations\[.*\]: .*must be a valid CIDR/]);
  t.match(create('services', service('ClusterIP', '10.0.0.0/8')), [/may only be used when `type` is 'LoadBalancer'$/]);
});
