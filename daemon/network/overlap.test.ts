import t from 'tap';
import type { Link, Route } from '../netlink/netlink.ts';
import { describeLockout, findOverlaps } from './overlap.ts';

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

const settings = { podCidr: ranges.podCidrs.join(), serviceCidr: '10.96.0.0/12', clusterDns: '10.96.0.10' };
const lockout = (nodeIp: string, gateway: string, prefixLength = 0) =>
  describeLockout({ ...settings, nodeIp }, [{ gateway, prefixLength } as Route]);
t.match(lockout('10.244.0.50', '10.244.0.1'), /^--pod-cidr .* address 10.244.0.50,/);
t.match(lockout('192.0.2.2', 'fd00:10:244::1'), /^--pod-cidr .* gateway fd00:10:244::1,/);
t.match(lockout('10.96.0.50', '10.96.0.1'), /^--service-cidr .* gateway 10.96.0.1,/);
t.match(lockout('10.96.0.10', '10.96.0.254'), /^--service-cidr .* address 10.96.0.10,/);
t.equal(lockout('10.100.0.2', '10.100.0.1'), undefined, 'elsewhere in the Service range');
t.equal(lockout('192.0.2.2', '10.244.1.0', 24), undefined, 'a route that an earlier cluster left');
