// Expiry and renewal. test/integration/balsactl/kubeconfigs.test.ts compares the fields with kubectl.
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { mock } from 'node:test';
import t, { type Test } from 'tap';
import { stringify } from 'yaml';
import { listenOnLoopback } from '../../../daemon/lib/testing/listen.ts';
import { createCa, issue } from '../../../daemon/transport/tls/certificate.ts';
import { readFound } from '../find-kubeconfig.ts';
import { loginRetryMs } from './credential.ts';
import { credentialsOf, knownTokens } from './user-credentials.ts';

const apiVersion = 'client.authentication.k8s.io/v1beta1';
const hourMs = 3_600_000;

function setUp(t: Test, userIn: (directory: string) => object) {
  const directory = t.testdir({ ca: 'CA' });
  const write = (name: string, content: string) => writeFileSync(join(directory, name), content);
  const read = (name: string) => readFileSync(join(directory, name), 'utf8');
  const config = {
    'current-context': 'c',
    contexts: [{ name: 'c', context: { cluster: 'k', user: 'u' } }],
    clusters: [{ name: 'k', cluster: { server: 'https://127.0.0.1', 'certificate-authority': 'ca' } }],
    users: [
      { name: 'other', user: { token: 'kept' } },
      { name: 'u', user: userIn(directory) },
    ],
  };
  write('config', `# a comment\n${stringify(config)}`);
  const clock = { now: Date.now() };
  mock.method(Date, 'now', () => clock.now);
  t.teardown(() => mock.restoreAll());
  const found = readFound([join(directory, 'config')], 'a test', undefined);
  const user = credentialsOf(found);
  return { write, read, clock, found, user, sent: async () => (await user.headers())['authorization'] };
}

const plugin = (directory: string) => ({ exec: { apiVersion, command: 'cat', args: [join(directory, 'reply')] } });
const reply = (status: object) => JSON.stringify({ apiVersion, kind: 'ExecCredential', status });

t.test('a token file is read again, and may be empty for a moment', async (t) => {
  const { write, sent, found } = setUp(t, () => ({ tokenFile: 'token' }));
  for (const [content, token] of [
    ['one\n', 'one'],
    ['', 'one'],
    ['two\r\n', 'two'],
  ]) {
    write('token', content);
    t.equal(await sent(), `Bearer ${token}`);
  }
  t.same(knownTokens(found), ['two', 'one']);
});

t.test('an exec plugin runs again after an expiry or a refusal, but not for each refusal', async (t) => {
  const { write, sent, clock, user } = setUp(t, plugin);
  write('reply', reply({ token: 'one', expirationTimestamp: new Date(clock.now + hourMs) }));
  t.equal(await sent(), 'Bearer one');
  write('reply', reply({ token: 'two' }));
  clock.now += hourMs - 1;
  t.equal(await sent(), 'Bearer one');
  clock.now++;
  t.equal(await sent(), 'Bearer two');

  for (const token of ['three', 'four']) {
    write('reply', reply({ token }));
    user.source.onRefused?.();
    t.equal(await sent(), 'Bearer three');
  }
});

t.test('a failed plugin is tried again later, and no error quotes its output', async (t) => {
  const { write, sent, clock } = setUp(t, plugin);
  for (const output of [
    'hunter2',
    '{"hunter2',
    reply({ token: 'hunter2\nx', expirationTimestamp: new Date(0) }),
    reply({ clientKeyData: 'hunter2' }),
  ]) {
    clock.now += loginRetryMs;
    write('reply', output);
    await t.rejects(sent(), /^cannot use the context(?!.*hunter2)/s);
  }
  write('reply', reply({ token: 'good' }));
  await t.rejects(sent(), /together with its key/);
  clock.now += loginRetryMs;
  t.equal(await sent(), 'Bearer good');
});

t.test('the oidc auth-provider', async (t) => {
  const idToken = (ms: number) => `e30.${Buffer.from(JSON.stringify({ exp: ms / 1000 })).toString('base64url')}.x`;
  const ca = await createCa('ca', new Date());
  const tls = await issue(ca, { commonName: 'issuer', names: ['127.0.0.1'], usages: ['server'], days: 1 }, new Date());
  const spent: unknown[] = [];
  const server = createServer(tls, async (request, response) => {
    if (request.method === 'GET') return response.end(JSON.stringify({ token_endpoint: `${url}/token` }));
    const form = new URLSearchParams(await text(request));
    if (form.get('client_id') !== 'balsa') return response.writeHead(401).end('{"error":"invalid_client"}');
    spent.push(form.get('refresh_token'));
    return response.end(
      JSON.stringify({ id_token: idToken(Date.now() + hourMs), refresh_token: `refresh-${spent.length}` }),
    );
  });
  const port = await listenOnLoopback(server);
  t.teardown(() => server.close());
  const url = `https://127.0.0.1:${port}`;
  const config = { 'idp-issuer-url': url, 'client-id': 'balsa', 'id-token': idToken(0), 'refresh-token': 'refresh-0' };
  const provider = (more: object) => () => ({ 'auth-provider': { name: 'oidc', config: { ...config, ...more } } });

  await t.test('sends nothing to an issuer that is not verified', async (t) => {
    await t.rejects(setUp(t, provider({})).sent(), /cannot refresh the OIDC id-token: .*certificate/);
    t.same(spent, []);
  });

  await t.test('spends each refresh token once, and shares the file with kubectl', async (t) => {
    const { sent, read, write, clock } = setUp(t, provider({ 'idp-certificate-authority-data': btoa(ca.cert) }));
    const first = idToken(clock.now + hourMs);
    t.same(await Promise.all([sent(), sent()]), [`Bearer ${first}`, `Bearer ${first}`]);
    t.match(read('config'), /^# a comment.*token: kept.*refresh-token: refresh-1/s);

    write('config', read('config').replace(first, idToken(1)).replace('refresh-1', 'of-kubectl'));
    clock.now += hourMs;
    t.equal(await sent(), `Bearer ${idToken(clock.now + hourMs)}`);
    t.same(spent, ['refresh-0', 'of-kubectl']);
  });
});
