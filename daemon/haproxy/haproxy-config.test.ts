import t from 'tap';
import { haproxyConfig } from './haproxy-config.ts';

t.test('metrics are served on loopback alone, and the runtime API only to root', async (t) => {
  const routing = { listeners: [{ port: 80 }], routes: [], boundaries: [], certificates: [], problems: [] };
  const settings = { socket: '/run/x.sock', metricsPort: 10_254, trustedProxies: [] };
  const text = haproxyConfig(routing, settings).files.get('haproxy.cfg');
  const exporters = text.split('\n\n').filter((section) => section.includes('prometheus-exporter'));
  t.strictSame(exporters.join().match(/bind .*/g), ['bind 127.0.0.1:10254']);
  t.strictSame(text.match(/stats .*/g), ['stats socket /run/x.sock mode 600 level admin expose-fd listeners']);
});
