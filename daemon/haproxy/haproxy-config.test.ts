import t from 'tap';
import { ingressRouting } from '../ingress/routing.ts';
import { haproxyConfig } from './haproxy-config.ts';
import { routeLookup } from './route-lookup.ts';

t.test('metrics are served on loopback alone, and the runtime API only to root', async (t) => {
  const routing = { listeners: [{ port: 80 }], routes: [], boundaries: [], certificates: [], problems: [] };
  const settings = { socket: '/run/x.sock', metricsPort: 10_254, trustedProxies: [] };
  const text = haproxyConfig(routing, settings).files.get('haproxy.cfg');
  const exporters = text.split('\n\n').filter((section) => section.includes('prometheus-exporter'));
  t.strictSame(exporters.join().match(/bind .*/g), ['bind 127.0.0.1:10254']);
  t.strictSame(text.match(/stats .*/g), ['stats socket /run/x.sock mode 600 level admin expose-fd listeners']);
});

t.test('one Ingress cannot multiply its annotations without a bound', async (t) => {
  const configOf = (paths: number, groups: number) => {
    const backend = { service: { name: 'web', port: { number: 80 } } };
    const annotations = { 'nginx.ingress.kubernetes.io/rewrite-target': `/${'$1'.repeat(groups)}` };
    const http = {
      paths: Array.from({ length: paths }, (_, index) => ({
        path: `/${index}${'-'.repeat(1900)}(.*)`,
        pathType: 'ImplementationSpecific',
        backend,
      })),
    };
    const ingress = {
      metadata: { namespace: 'a', name: 'web', annotations },
      spec: { rules: [{ host: 'a.test', http }] },
    };
    const service = { metadata: { namespace: 'a', name: 'web' }, spec: { ports: [{ port: 80 }] } };
    const references = { service: () => service, slices: () => [], slicesOf: () => [], secret: () => undefined };
    const routing = ingressRouting({
      ingresses: [ingress],
      recorded: { hosts: new Map(), exclusive: false },
      references,
      httpPort: 80,
      httpsPort: 0,
    });
    return haproxyConfig(routing, { socket: '/run/x.sock', metricsPort: 0, trustedProxies: [] });
  };
  t.match(configOf(3, 2).files.get('haproxy.cfg'), /regsub/);
  t.throws(() => configOf(1, 900), /use fewer references/);
  t.throws(() => configOf(100, 8), /more than 8 MiB/);
});

t.test('a path that is too long for a map is matched by a rule', async (t) => {
  const site = { host: 'a.test', port: 80, conditions: [], action: {} };
  const routes = [10, 1024].map((length) => ({ ...site, path: { type: 'prefix', value: '/'.padEnd(length, 'a') } }));
  const backends = { nameOf: ({ path }) => `length-${path.value.length}`, files: new Map(), backends: new Map() };
  const { rules } = routeLookup({ listeners: [], routes, boundaries: [] }, backends);
  t.strictSame(rules.join().match(/length-\d+/g), ['length-1024']);
});
