import t from 'tap';
import { holdSeconds, prolongAddresses } from './address-holder.ts';

t.test('only the expiring addresses of the pool are prolonged', async (t) => {
  const on = (address: string, flags = 0) => ({ index: 2, address, prefixLength: 32, flags });
  const replaced = [];
  await prolongAddresses(['10.0.0.1-10.0.0.9'], ['10.0.0.1'], {
    addresses: async () => [on('10.0.0.1'), on('10.0.0.2'), on('10.0.0.3', 0x80), on('10.0.0.10')],
    addressReplace: async ({ address, validSeconds }) => replaced.push([address, validSeconds]),
  });
  t.same(replaced, [['10.0.0.2', holdSeconds]]);
});
