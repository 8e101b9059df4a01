import t from 'tap';
import { sourcesOf } from './uncaught-errors.ts';

const withStack = (...frames: string[]) =>
  Object.assign(new Error('x'), { stack: ['Error: x', ...frames.map((frame) => `    at ${frame}`)].join('\n') });

t.test('frames are traced to their sources, in a bundle too', async (t) => {
  const bundle = ['// node_modules/a/index.js', '', '// daemon/dns/dns.ts', '', '// daemon/lib/clock.ts', ''];
  const url = `file://${t.testdir({ 'balsad.js': bundle.join('\n') })}/balsad.js`;
  const error = withStack(
    `f (${url}:2:1)`,
    `${url}:6:9`,
    'listOnTimeout (node:internal/timers:5:1)',
    `async g (${url}:4:1)`,
  );
  t.same(sourcesOf(error, url), ['lib/clock.ts', 'dns/dns.ts']);
  t.same(sourcesOf(withStack('Proxy.f (/srv/daemon/balsa/daemon/proxy/proxy.ts:1:1)')), ['proxy/proxy.ts']);
  t.same(sourcesOf('no error'), []);
});
