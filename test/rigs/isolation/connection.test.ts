import t from 'tap';
import { methodsAt } from './connection.ts';
import type { Endpoint } from './listeners.ts';

function packagesAt(endpoint: Pick<Endpoint, 'port' | 'service'>): string[] {
  const methods = methodsAt({ name: 'an endpoint', host: 'server', ...endpoint });
  return [...new Set(methods.map(([, { path }]) => path.replace(/\.v1\..*/, '')))];
}

t.test("each service of the API's port has only its own methods", async (t) => {
  t.strictSame(packagesAt({ port: 6443, service: 'api' }), [], 'so the rig sends HTTP requests there');
  t.strictSame(packagesAt({ port: 6443, service: 'join' }), ['/balsa.join']);
  t.strictSame(packagesAt({ port: 6443, service: 'control' }), ['/balsa.control']);
  t.strictSame(packagesAt({ port: 6440 }), ['/balsa.control']);
});
