import t from 'tap';
import { bracketHost, hostOf, hostPort, httpsUrl, unbracketHost } from './host-port.ts';

t.test('only IPv6 addresses get brackets', async (t) => {
  for (const [host, written] of [
    ['10.0.0.1', '10.0.0.1'],
    ['example.com', 'example.com'],
    ['fd00::1', '[fd00::1]'],
  ] as const) {
    t.equal(bracketHost(host), written);
    t.equal(unbracketHost(written), host);
    t.equal(hostPort(host, 80), `${written}:80`);
    t.equal(httpsUrl(host, 6443), `https://${written}:6443`);
    t.equal(hostOf(httpsUrl(host, 6443)), host);
  }
});
