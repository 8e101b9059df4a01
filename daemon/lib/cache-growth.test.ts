// Fills the caches as users do, and measures what stays in the heap.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t, { type Test } from 'tap';

// The limits of the smallest heap: 0.25, 2 and 8 MiB.
process.execArgv.push('--max-old-space-size=256');
await import('./heap-size.ts');
process.execArgv.pop();
const { Evaluation } = await import('../api/admission/policy/evaluation.ts');
const { BatchLog, bytesOf } = await import('../api/network-view/batch-log.ts');
const { TestingHttp } = await import('../api/testing/http.ts');
const { startTestingServer } = await import('../api/testing/server.ts');
const { EventCorrelator } = await import('../client/event-correlator.ts');
const { configmaps } = await import('../apimachinery/types/resources.ts');
const { WatchedObjects } = await import('../kubelet/watched-objects.ts');
const { systemClock } = await import('./clock.ts');
const { RecentLines } = await import('./recent-log-lines.ts');

t.setTimeout(3_600_000);
setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc');

async function usedMiB() {
  await nextTurn();
  // The second collection ends the sweep of the buffers that the first has freed.
  collect();
  collect();
  const { heapUsed, external } = process.memoryUsage();
  return (heapUsed + external) / 2 ** 20;
}

async function growsLessThan(t: Test, limitMiB: number, rounds: number, round: (index: number) => unknown) {
  await round(rounds);
  const before = await usedMiB();
  for (let index = 0; index < rounds; index++) await round(index);
  const growth = (await usedMiB()) - before;
  t.ok(growth < limitMiB, `grew by ${growth.toFixed(1)} MiB`);
}

/** A text that shares no memory with another. */
const text = (index: number, length: number) => Buffer.alloc(length, `${index}-`).toString();

t.test('the API server', async (t) => {
  const server = await startTestingServer();
  const http = new TestingHttp(server, server.clientCertificate('user', []));
  const admin = new TestingHttp(server);
  t.teardown(() => Promise.all([http.close(), admin.close()]).then(server.stop));

  await t.test('long Accept headers', (t) =>
    growsLessThan(t, 3, 50, (index) =>
      admin.get('/api/v1/namespaces/default', { accept: `application/json;a=${text(index, 200_000)}` }),
    ),
  );
  await t.test('long paths', (t) => growsLessThan(t, 3, 50, (index) => http.get(`/${text(index, 200_000)}`)));
  await t.test('long tokens', (t) =>
    growsLessThan(t, 4, 50, async (index) => {
      const account = '/api/v1/namespaces/default/serviceaccounts';
      await admin.post(account, { metadata: { name: 'a' } });
      const audiences = [text(index, 100_000)];
      const { token } = (await admin.post(`${account}/a/token`, { spec: { audiences } })).body.status;
      const review = await admin.post('/apis/authentication.k8s.io/v1/tokenreviews', { spec: { token, audiences } });
      if (!review.body.status.authenticated) throw new Error(review.text);
    }),
  );
});

t.test('the schemas of deleted CRDs', async (t) => {
  const { customRows } = await import('../api/customresources/custom-descriptor.ts');
  const { customSchema } = await import('../apimachinery/codec/custom-schemas.ts');
  const rowsOf = (index: number) => {
    const schema = { openAPIV3Schema: { type: 'object', description: text(index, 400_000) } };
    const versions = [{ name: 'v1', served: true, storage: true, schema }];
    const spec = { group: `g${index}.example.com`, names: { kind: 'A', plural: 'as' }, scope: 'Cluster', versions };
    return customRows({ metadata: {}, spec }, 'test');
  };
  const { storage } = rowsOf(100);
  await growsLessThan(t, 3, 50, (index) => void rowsOf(index));
  t.ok(customSchema(storage.handle.definition), 'a schema stays while its resource is served');
});

function evaluate(expression: string, object = '') {
  const result = new Evaluation({ object }).of(expression);
  if (result instanceof Error) throw result;
}

t.test('CEL programs', (t) =>
  growsLessThan(t, 10, 100, (index) => evaluate(`[${'1+1,'.repeat(500)}${index}].size() > 0`)),
);

t.test('short regular expressions with large programs', (t) =>
  growsLessThan(t, 10, 20, (index) => evaluate(`'a'.matches(r'^\\pL{1,${100 + index}}$')`)),
);

t.test('regular expressions whose automata grow as they read', (t) => {
  const input = Array.from({ length: 500 }, (_, index) => (index * 7919).toString(2)).join('');
  return growsLessThan(t, 12, 20, (index) => evaluate(`object.matches('1[01]{${14 + index}}[xy]')`, input));
});

t.test('events of many controllers', (t) => {
  const correlators = Array.from({ length: 10 }, () => new EventCorrelator(systemClock));
  t.teardown(() => correlators.splice(0));
  return growsLessThan(t, 10, 2000, (index) => {
    const correlator = correlators[index % correlators.length];
    const event = { metadata: {}, involvedObject: { name: `pod-${index}` }, message: text(index, 10_000) };
    correlator.written(correlator.observe(event).key, event);
  });
});

t.test("ConfigMaps of a node's pods", (t) => {
  const objects = new WatchedObjects({});
  t.teardown(() => objects.stop());
  const reader = objects.reader({ get: async (_, { name }) => ({ data: { a: text(name, 500_000) } }) });
  return growsLessThan(t, 3, 50, (index) => reader.get(configmaps, { namespace: 'default', name: String(index) }));
});

t.test('log lines', async (t) => {
  const lines = new RecentLines();
  await growsLessThan(t, 3, 200, (index) => lines.add(text(index, 100_000)));
  t.same(lines.last(1), [text(199, 100_000)]);
});

t.test("the network view's log of changes", async (t) => {
  const log = new BatchLog(0);
  for (let revision = 1; revision <= 100; revision++) log.append({ revision, frames: [Buffer.alloc(2 ** 16)] });
  const keptMiB = bytesOf(log.since(log.floor)) / 2 ** 20;
  t.ok(keptMiB <= 2, `keeps ${keptMiB.toFixed(1)} MiB`);
});
