import t from 'tap';
import type { Link, Route } from '../netlink/netlink.ts';
import { describeLockout, findOverlaps, hostNetworksIn, rangesOfPods } from './overlap.ts';

const links = [
  { index: 2, name: 'eth0', kind: '' },
  { index: 3, name: 'veth1', kind: 'veth' },
] as Link[];
const ranges = { podCidrs: ['10.244.0.0/16', 'fd00:10:244::/56'], serviceCidrs: ['10.96.0.0/12'] };

function overlapping(cidr: string, more: Partial<Route> = {}): string[] {
  const [destination, length] = cidr.split('/');
  const family = cidr.includes(':') ? 'ip6' : 'ip';
  const route = { family, destination, prefixLength: Number(length), index: 2, table: 254, type: 1, ...more } as Route;
  return findOverlaps(ranges, [route], links).map((overlap) => overlap.cidr);
}

t.same(overlapping('10.100.0.0/24'), ['10.96.0.0/12'], 'inside a range');
t.same(overlapping('10.0.0.0/8'), ['10.244.0.0/16', '10.96.0.0/12'], 'around the ranges');
t.same(overlapping('fd00::/8', { table: 52 }), ['fd00:10:244::/56'], 'IPv6, in another table');
t.same(overlapping('10.112.0.0/12'), [], 'adjacent');
t.same(overlapping('0.0.0.0/0'), [], 'the default route');
t.same(overlapping('0.0.0.0/1'), [], "a VPN's half of the default route");
t.same(overlapping('10.244.1.0/24', { protocol: 98 }), [], 'our route to a node');
t.same(overlapping('10.244.0.5/32', { index: 3 }), [], 'the route to a pod');

const via = (gateway: string, prefixLength = 0) => ({ gateway, prefixLength }) as Route;
const lockout = (route: Route, proxyMode = 'auto') =>
  describeLockout({ serviceCidr: '10.96.0.0/12', clusterDns: '10.96.0.10', proxyMode }, [route]);
t.match(lockout(via('10.96.0.10')), /^--service-cidr .* gateway 10.96.0.10,/);
t.match(lockout(via('10.96.0.1'), 'ipvs'), /^--service-cidr .* gateway 10.96.0.1,/);
t.equal(lockout(via('10.96.0.1')), undefined, 'only IPVS makes cluster IPs local');
t.equal(lockout(via('10.244.0.1')), undefined, 'in the pod range');
t.equal(lockout(via('10.96.0.10', 24)), undefined, 'not the default route');

const lan = { destination: '10.244.0.0', prefixLength: 23, index: 2, type: 1, table: 254 } as Route;
t.same(hostNetworksIn(ranges.podCidrs, ['10.244.1.5', '192.0.2.2'], [lan, via('fd00:10:244::1')], links), [
  '10.244.1.5/32',
  'fd00:10:244::1/128',
  '10.244.0.0/23',
]);
t.same(
  rangesOfPods(['10.244.0.0/22', 'fd00::/56'], ['10.244.1.0/24', '10.0.0.0/8', '10.244.0.9/32'], ['10.244.0.0/24']),
  ['10.244.0.0/24', '10.244.2.0/23', 'fd00::/56'],
  "a network that overlaps a node's range counts as the pods'",
);
