import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { decode, encode } from 'dns-packet';
import t from 'tap';
import { checkDns } from './dns-check.ts';

t.test('search domains that hide outside names, and resolvers that fail', async (t) => {
  const codes = { com: 3, good: 3, wild: 0, empty: 0, broken: 2 };
  const socket = createSocket('udp4', (message, from) => {
    const { id, questions } = decode(message);
    const [{ name }] = questions;
    const answers = name.endsWith('.wild') ? [{ name, type: 'A', data: '192.0.2.1' }] : [];
    socket.send(
      encode({ type: 'response', id, questions, answers, flags: codes[name.split('.').at(-1)] }),
      from.port,
      from.address,
    );
  });
  await once(socket.bind(0, '127.0.0.1'), 'listening');
  t.teardown(() => socket.close());
  const servers = ['192.0.2.53', '$(reboot)', 'fe80::1%eth0'];
  const check = (...searches: string[]) =>
    checkDns(`127.0.0.1:${socket.address().port}`, { servers, searches, options: [] });
  t.match(await check('good'), [{ verdict: 'ok' }]);
  t.match(await check('good', 'wild', 'empty', 'broken'), [
    {
      verdict: 'warning',
      found: /wild has a wildcard .* 192.0.2.1/,
      advice: /' 192.0.2.53 fe80::1%eth0 \| .* --resolv-conf/,
    },
    { found: /empty gives ENODATA/ },
    { found: /broken gives ESERVFAIL/ },
  ]);
  codes.com = 2;
  t.match(await check(), [{ verdict: 'warning', found: /cannot resolve names outside/ }]);
});
