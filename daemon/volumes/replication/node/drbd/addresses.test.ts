import t from 'tap';
import { publicKeyAnnotation } from '../../../../apimachinery/balsa/network-encryption.ts';
import type { Node } from '../../../../apimachinery/types/core-v1.ts';
import { addressesBetween } from './addresses.ts';

const node = (podCIDR: string, ...addresses: string[]): Node => ({
  metadata: {},
  spec: { podCIDR, podCIDRs: [podCIDR] },
  status: { addresses: addresses.map((address) => ({ type: 'InternalIP', address })) },
});
const first = node('10.244.1.0/24', 'fd00::1', '192.0.2.1');
const second = node('10.244.2.0/24', '192.0.2.2', 'fd00::2');

t.test('two nodes agree on an IP family', async (t) => {
  t.same(addressesBetween(first, second), { own: '192.0.2.1', peer: '192.0.2.2' });
  t.same(addressesBetween(second, first), { own: '192.0.2.2', peer: '192.0.2.1' });
  t.same(addressesBetween(first, node('', 'fd00:0::3')), { own: 'fd00::1', peer: 'fd00::3' });
  t.throws(() => addressesBetween(first, node('', 'example.org')), /no addresses/);
});

t.test('they use WireGuard if either has it', async (t) => {
  const encrypting = { ...first, metadata: { annotations: { [publicKeyAnnotation]: 'key' } } };
  t.same(addressesBetween(encrypting, second), { own: '10.244.1.0', peer: '10.244.2.0' });
  t.same(addressesBetween(second, encrypting), { own: '10.244.2.0', peer: '10.244.1.0' });
});
