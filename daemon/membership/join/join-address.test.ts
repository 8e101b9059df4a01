import t from 'tap';
import { parseJoinAddress } from './join-address.ts';

t.test('the port that --join stands for', async (t) => {
  for (const text of ['lb', 'lb:6441', 'lb:6443', 'https://lb:6443'])
    t.strictSame(parseJoinAddress(text), { host: 'lb', port: 6443 });
  t.strictSame(parseJoinAddress('https://lb'), { host: 'lb', port: 443 });
  t.strictSame(parseJoinAddress('lb:7443'), { host: 'lb', port: 7443 });
  t.strictSame(parseJoinAddress('https://[fd00::1]:6443/'), { host: 'fd00::1', port: 6443 });
  t.throws(() => parseJoinAddress('http://server'), /is not <host>/);
});
