import t from 'tap';
import { serveApi } from '../testing/serve-api.ts';

const { http } = await serveApi(t);
const pods = '/api/v1/namespaces/default/pods';
const budgets = '/apis/policy/v1/namespaces/default/poddisruptionbudgets';

t.before(async () => {
  await http.post('/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  const metadata = { name: 'a', labels: { app: 'a' }, finalizers: ['example.com/stay'] };
  await http.post(pods, { metadata, spec: { containers: [{ name: 'c', image: 'i' }] } });
  const conditions = [{ type: 'Ready', status: 'True' }];
  await http.merge(`${pods}/a/status`, { status: { phase: 'Running', conditions } });
  await http.post(budgets, { metadata: { name: 'b' }, spec: { selector: { matchLabels: { app: 'a' } } } });
});

const evict = (deleteOptions: object = {}) =>
  http.post(`${pods}/a/eviction`, { metadata: { name: 'a' }, deleteOptions });
const budget = (status: object) => http.merge(`${budgets}/b/status`, { status });

t.test('a budget refuses, and says whether to wait', async (t) => {
  t.match((await evict()).body, {
    code: 429,
    details: {
      retryAfterSeconds: 10,
      causes: [{ message: 'The disruption budget b is still being processed by the server.' }],
    },
  });
  const counts = { disruptionsAllowed: 0, currentHealthy: 1, desiredHealthy: 1, expectedPods: 1 };
  await budget({ observedGeneration: 1, ...counts });
  const { body } = await evict();
  t.match(body.details.causes[0].message, 'The disruption budget b needs 1 healthy pods and has 1 currently');
  t.notOk('retryAfterSeconds' in body.details);
  const lastTransitionTime = '2026-01-01T00:00:00Z';
  await budget({
    conditions: [
      { type: 'DisruptionAllowed', status: 'False', reason: 'SyncFailed', message: 'why', lastTransitionTime },
    ],
  });
  t.match((await evict()).body.details.causes[0].message, 'because it failed sync: why');
});

t.test('an evicted pod says so before it goes', async (t) => {
  await budget({ disruptionsAllowed: 2, conditions: null });
  t.equal((await evict({ preconditions: { uid: 'another' } })).code, 409);
  t.equal((await evict({ dryRun: ['All'] })).code, 201);
  t.notOk((await http.get(`${pods}/a`)).body.metadata.deletionTimestamp);
  await budget({ disruptionsAllowed: 1 });
  const { metadata } = (await http.get(`${pods}/a`)).body;
  t.equal((await evict({ preconditions: { resourceVersion: metadata.resourceVersion } })).code, 201);
  t.match((await http.get(`${pods}/a`)).body, {
    metadata: { deletionTimestamp: String },
    status: { conditions: [{ type: 'Ready' }, { type: 'DisruptionTarget', reason: 'EvictionByEvictionAPI' }] },
  });
  t.match((await http.get(`${budgets}/b`)).body.status, { disruptionsAllowed: 0, disruptedPods: { a: String } });
});
