import t from 'tap';
import type { Link, Route } from '../netlink/netlink.ts';
import { findOverlaps } from './overlap.ts';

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
