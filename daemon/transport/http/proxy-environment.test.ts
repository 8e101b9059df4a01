import t from 'tap';
import { bypassProxyFor, originOf, proxyFor } from './proxy-environment.ts';

const proxyOf = (url: string, env: NodeJS.ProcessEnv) => proxyFor(originOf(new URL(url)), env);
const isDirect = (host: string, list = '') => !proxyOf(`https://${host}`, { HTTPS_PROXY: 'p', no_proxy: list });

t.test('NO_PROXY', async (t) => {
  const rows: [list: string, direct: string, proxied: string][] = [
    ['', 'localhost 127.9.0.1:1 [::1] [::ffff:127.0.0.1]', 'a.localhost localhost.test [::2]'],
    ['x, Corp.TEST ,', 'corp.test a.b.CORP.test:8', 'acorp.test corp.test.org'],
    ['.a.test,*.b.test', 'x.a.test x.b.test', 'a.test b.test'],
    ['a.test:443,b.test:', 'a.test x.a.test b.test:9', 'a.test:444'],
    ['192.0.2.1,192.0.2.2:81', '192.0.2.1:5 192.0.2.2:81 [::ffff:192.0.2.1]', '192.0.2.2 192.0.2.11'],
    ['192.0.2.9/29,fd00::5/64', '192.0.2.8 [fd00::1]', '192.0.2.16 [fd01::1] a.test'],
    ['fd00:0::1,[fd00::2]:443,[fd00::3]', '[fd00::1] [fd00::2]', '[fd00::2]:1 [fd00::3]'],
    ['.bücher.test,xn--mnchen-3ya.test', 'a.bücher.test münchen.test', 'bücher.test'],
    [':443,192.0.*,2.1,a.test b.test,https://c.test,0.0.0.0/99', 'localhost', '192.0.2.1 a.test b.test c.test'],
  ];
  for (const [list, direct, proxied] of rows)
    t.same(
      `${direct} ${proxied}`.split(' ').filter((host) => isDirect(host, list)),
      direct.split(' '),
      list,
    );
  t.ok(isDirect('a.test', 'x,*') && isDirect('192.0.2.1', '*'));
  const bypass = bypassProxyFor(() => ['10.42.0.0/16,fd42::/56']);
  t.ok(isDirect('[fd42::1]'));
  bypass.stop();
  t.notOk(isDirect('[fd42::1]'));
});

t.test('which variable counts, and what it may hold', async (t) => {
  t.equal(proxyOf('https://a', { HTTP_PROXY: 'p', ALL_PROXY: 'p' }), undefined);
  t.equal(proxyOf('http://a', { HTTPS_PROXY: 'p' }), undefined);
  t.match(proxyOf('http://a', { HTTP_PROXY: 'upper', http_proxy: 'lower' }), { host: 'upper', port: 80 });
  t.match(proxyOf('http://a', { HTTP_PROXY: '', http_proxy: 'https://[fd00::1]/' }), { host: 'fd00::1', port: 443 });
  t.match(proxyOf('http://a', { HTTP_PROXY: 'me:a%2F@b@p:3128' }), { port: 3128, credentials: 'me:a/@b' });
  for (const value of ['socks5://me:777@p', 'http://me:777/x@p', 'me:777#@p', 'me:777@p:x'])
    t.throws(() => proxyOf('http://a', { HTTP_PROXY: value }), /^HTTP_PROXY (?!.*777)/, value);
});
