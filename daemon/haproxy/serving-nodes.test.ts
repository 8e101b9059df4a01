import t from 'tap';
import { servingNodes } from './serving-nodes.ts';

t.test('an external address replaces only the internal one of its IP family', async (t) => {
  const addresses = [
    { type: 'InternalIP', address: '10.0.0.1' },
    { type: 'InternalIP', address: 'fd00::1' },
    { type: 'ExternalIP', address: '192.0.2.1' },
  ];
  const node = { metadata: { name: 'a' }, status: { addresses, conditions: [{ type: 'Ready', status: 'True' }] } };
  t.strictSame(servingNodes([node]), [{ name: 'a', addresses: ['192.0.2.1', 'fd00::1'] }]);
});
