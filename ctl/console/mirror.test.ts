import { PassThrough } from 'node:stream';
import t from 'tap';
import { pods } from '../../daemon/apimachinery/types/resources.ts';
import { until } from '../../daemon/lib/testing/eventually.ts';
import { GrpcError, grpcStatus } from '../../daemon/transport/grpc/status.ts';
import { Mirror } from './mirror.ts';

const versioned = (name, resourceVersion) => ({ metadata: { namespace: 'a', name, resourceVersion } });

t.test('a mirror narrows, pages, resumes, lists again, and says when it is stale', async (t) => {
  const calls = [];
  const client = {
    raw({ path }, { signal }) {
      const call = Object.assign(new PassThrough({ objectMode: true, signal }), { path });
      calls.push(call);
      return call;
    },
  };
  const next = async (path) => {
    const call = await until(() => calls.shift());
    t.equal(call.path, `/api/v1${path}`);
    return {
      reply(...values) {
        for (const value of values) call.write({ chunk: Buffer.from(`${JSON.stringify(value)}\n`) });
        call.end();
      },
      fail: (code) => call.destroy(new GrpcError(code, 'no')),
    };
  };
  const watchFrom = (version) =>
    next(`/namespaces/a/pods?watch=true&resourceVersion=${version}&allowWatchBookmarks=true`);
  const listInNamespace = async () => {
    (await next('/pods?limit=1000')).fail(grpcStatus.permissionDenied);
    return next('/namespaces/a/pods?limit=1000');
  };
  const stopped = new AbortController();
  t.teardown(() => stopped.abort());
  const mirror = new Mirror(client, pods, { namespaces: [undefined, 'a'], signal: stopped.signal });
  const seen = () => [mirror.state, ...mirror.objects.keys()];

  (await listInNamespace()).reply({ metadata: { continue: 'c' }, items: [versioned('one')] });
  (await next('/namespaces/a/pods?limit=1000&continue=c')).reply({
    metadata: { resourceVersion: '5' },
    items: [versioned('two')],
  });
  (await watchFrom(5)).reply(
    { type: 'DELETED', object: versioned('one', '6') },
    { type: 'BOOKMARK', object: versioned(undefined, '9') },
  );
  (await watchFrom(9)).reply({ type: 'ERROR', object: { code: 410 } });
  const again = await listInNamespace();
  t.same(seen(), ['live', 'a/two']);
  again.reply({ metadata: { resourceVersion: '20' }, items: [versioned('three')] });
  (await watchFrom(20)).fail(grpcStatus.unavailable);
  const last = await listInNamespace();
  t.same(seen(), ['stale', 'a/three']);
  last.fail(grpcStatus.permissionDenied);
  await until(() => mirror.state !== 'stale');
  t.same(seen(), ['forbidden']);
});
