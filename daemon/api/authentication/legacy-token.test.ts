import t from 'tap';
import { controllerRows } from '../../controllers/controller-table.ts';
import { until } from '../../lib/testing/eventually.ts';
import { startInProcessCluster } from '../../node/testing/in-process-cluster.ts';
import { type Answer, TestingHttp } from '../testing/http.ts';

const rows = controllerRows.filter(({ name }) => name === 'serviceaccount-token-controller');
const server = await startInProcessCluster({ controllers: { rows } });
const admin = new TestingHttp(server);
t.teardown(async () => {
  await admin.close();
  await server.stop();
});

const secrets = '/api/v1/namespaces/default/secrets';
const accounts = '/api/v1/namespaces/default/serviceaccounts';

const bodyWhen = (path: string, holds: (answer: Answer) => unknown): Promise<Answer['body']> =>
  until(async () => {
    const answer = await admin.get(path);
    return Boolean(holds(answer)) && answer.body;
  });

const isGone = ({ code }: Answer) => code === 404;

const askFor = (name: string, account: string, annotations = {}) =>
  admin.post(secrets, {
    type: 'kubernetes.io/service-account-token',
    metadata: { name, annotations: { 'kubernetes.io/service-account.name': account, ...annotations } },
  });

async function tokenOf(name: string): Promise<string> {
  await admin.post(accounts, { metadata: { name }, secrets: [{ name }] });
  await askFor(name, name);
  return atob((await bodyWhen(`${secrets}/${name}`, ({ body }) => body.data)).data.token);
}

async function whoIs(token: string, audiences: string[] = []): Promise<string | undefined> {
  // A read brings the caches up to date.
  await admin.get(accounts);
  return (await admin.post('/apis/authentication.k8s.io/v1/tokenreviews', { spec: { token, audiences } })).body.status
    .user?.username;
}

t.test('a Secret gets a token, which counts until the Secret is deleted', async (t) => {
  const token = await tokenOf('a');
  t.equal(await whoIs(token), 'system:serviceaccount:default:a');
  t.equal(await whoIs(token, ['vault']), undefined, 'for this API alone');
  t.match(await bodyWhen(`${secrets}/a`, ({ body }) => body.metadata.labels), {
    metadata: {
      labels: { 'kubernetes.io/legacy-token-last-used': /^\d{4}-\d\d-\d\d$/ },
      annotations: { 'kubernetes.io/service-account.uid': (await admin.get(`${accounts}/a`)).body.metadata.uid },
    },
    data: { namespace: btoa('default'), 'ca.crt': btoa(server.ca) },
  });
  await admin.delete(`${secrets}/a`);
  t.equal(await whoIs(token), undefined);
  await bodyWhen(`${accounts}/a`, ({ body }) => body.secrets === undefined);
});

t.test('a token must be signed, be the one that is kept, and not be marked', async (t) => {
  const token = await tokenOf('b');
  const forged = token.replace(/[^.]+$/, (signature) => 'A'.repeat(signature.length));
  await admin.merge(`${secrets}/b`, { stringData: { token: forged } });
  t.same([await whoIs(token), await whoIs(forged)], [undefined, undefined]);
  await admin.merge(`${secrets}/b`, { stringData: { token } });
  t.ok(await whoIs(token));
  await admin.merge(`${secrets}/b`, {
    metadata: { labels: { 'kubernetes.io/legacy-token-invalid-since': '2026-01-01' } },
  });
  t.equal(await whoIs(token), undefined);
});

t.test('Secrets go with their account, and so do those that never had one', async (t) => {
  const token = await tokenOf('c');
  await askFor('orphan', 'none');
  await askFor('former', 'c', { 'kubernetes.io/service-account.uid': 'other' });
  for (const name of ['orphan', 'former']) await bodyWhen(`${secrets}/${name}`, isGone);
  await admin.delete(`${accounts}/c`);
  t.equal(await whoIs(token), undefined);
  await bodyWhen(`${secrets}/c`, isGone);
});

t.test('a finalizer keeps no token alive: a bound one has a minute more', async (t) => {
  const legacy = await tokenOf('d');
  const bound = (await admin.post(`${accounts}/d/token`, {})).body.status.token;
  await admin.merge(`${accounts}/d`, { metadata: { finalizers: ['example.com/never'] } });
  await admin.delete(`${accounts}/d`);
  t.same([await whoIs(legacy), await whoIs(bound)], [undefined, 'system:serviceaccount:default:d']);
  const { now } = Date;
  t.capture(Date, 'now', () => now() + 61_000);
  t.equal(await whoIs(bound), undefined);
});
