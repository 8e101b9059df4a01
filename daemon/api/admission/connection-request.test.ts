import t from 'tap';
import { parseRequest } from '../filters/request-info.ts';
import { connectionRequest } from './connection-request.ts';

function optionsOf(path: string) {
  const info = parseRequest('GET', `/api/v1/namespaces/${path}`)!;
  const context = { exchange: {}, info, request: info.resource };
  return connectionRequest(context as never, { handle: { kind: 'Pod' } } as never).object as Record<string, unknown>;
}

t.test('admission sees the path and the ports that are used', async (t) => {
  for (const path of [
    'a/pods/p/proxy/admin',
    'proxy/pods/p/proxy/admin',
    'a/pods/p/%70roxy/admin',
    'a/pods/p/proxy%2f%61dmin',
  ]) {
    t.equal(optionsOf(path)['path'], '/admin', path);
  }
  t.same(optionsOf('a/pods/p/portforward?ports=80,22&ports=443')['ports'], [80, 22, 443]);
});
