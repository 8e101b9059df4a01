import t from 'tap';
import { mayAcceptPods } from './nftables-rules.ts';

const link = { meta: { key: 'iifname' } };
const port = { payload: { protocol: 'tcp', field: 'dport' } };
const source = { payload: { protocol: 'ip', field: 'saddr' } };

for (const [left, op, right, expected] of [
  [{ ct: { key: 'state' } }, 'in', ['established', 'related'], false],
  [{ ct: { key: 'state' } }, 'in', 'new', true],
  [link, '==', 'lo', false],
  [link, '==', 'veth*', true],
  [link, '!=', 'eth0', true],
  [port, '==', 22, false],
  [port, '==', { set: [53, 6443] }, true],
  [source, '==', '192.0.2.1', false],
  [source, '==', '@trusted', true],
  [{ meta: { key: 'mark' } }, '==', 1, true],
] as const) {
  const rules = [
    { chain: 'input', expr: [{ match: { left, op, right } }, { goto: { target: 'zone' } }] },
    { chain: 'zone', expr: [{ accept: null }] },
  ];
  t.equal(mayAcceptPods(rules, 'input'), expected, JSON.stringify([left, op, right]));
}
