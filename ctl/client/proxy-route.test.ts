import { syncBuiltinESMExports } from 'node:module';
import os from 'node:os';
import t from 'tap';
import { proxyRoute } from './proxy-route.ts';

t.test('balsactl uses a proxy as kubectl does, except on a server', async (t) => {
  t.capture(os, 'networkInterfaces', () => ({ eth0: [{ address: '192.0.2.9', internal: false }] }));
  syncBuiltinESMExports();
  const env = { https_proxy: 'http://me:a%40b@proxy.test:3128' };
  t.strictSame(proxyRoute('192.0.2.1:6440', ['192.0.2.1'], env), {
    target: 'dns:proxy.test:3128',
    settings: { 'grpc.http_connect_target': 'dns:192.0.2.1:6440', 'grpc.http_connect_creds': 'me:a@b' },
    proxy: { protocol: 'http', host: 'proxy.test', port: 3128, credentials: 'me:a@b' },
  });
  t.equal(proxyRoute('192.0.2.1:6440', ['192.0.2.1', '192.0.2.9'], env), undefined);
  t.equal(proxyRoute('192.0.2.1:6440', [], { ...env, NO_PROXY: '192.0.2.0/24' }), undefined);
  t.equal(proxyRoute('[::1]:6440', [], env), undefined);
});
