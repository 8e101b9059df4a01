import { join } from 'node:path';
import t from 'tap';
import { resolveName } from './resolve.ts';

const answer = (value) => () => (Array.isArray(value) ? Promise.resolve(value) : Promise.reject({ code: value }));

t.test('the hosts file comes first, and a silent name server is not taken for a missing name', async (t) => {
  const hosts = join(
    t.testdir({ hosts: '\ufeff192.0.2.1\tother Shop.example\r\n# 192.0.2.2 blog.example\r\n' }),
    'hosts',
  );
  const resolve = (name, v4, v6) => resolveName(name, { resolve4: answer(v4), resolve6: answer(v6) }, hosts);
  t.strictSame(await resolve('shop.example', 'ETIMEOUT', 'ETIMEOUT'), ['192.0.2.1']);
  t.strictSame(await resolve('blog.example', ['192.0.2.3'], 'ETIMEOUT'), ['192.0.2.3']);
  t.strictSame(await resolve('blog.example', 'ENOTFOUND', 'ENODATA'), []);
  await t.rejects(resolve('blog.example', 'ETIMEOUT', 'ENODATA'), /give no answer: ETIMEOUT/);
});
