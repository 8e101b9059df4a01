// The gateway's REST client beside restic's own, on the same awkward servers.
import { createHash } from 'node:crypto';
import { basename } from 'node:path';
import t, { type Test } from 'tap';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { runRestic } from '../../../daemon/volumes/backups/restic/run-restic.ts';
import { agentOf, idOf } from '../../../daemon/volumes/backups/restic/testing/test-gateway.ts';
import { answer, type Call, type Files, listen, namesBelow, serveRest } from './backup-servers.ts';

t.setTimeout(600_000);

/** Returns a truthy value if it has dealt with the request. `isFirst`: no earlier request had this method and folder. */
type Quirk = (call: Call, files: Files, isFirst: boolean) => unknown;

const at = (location: string) => ({ location, password: 'password', env: {} });
const directory = t.testdir({ file: 'rows' });
const empty: Files = new Map();

async function start(t: Test, quirk: Quirk, files: Files = new Map(empty)) {
  const seen = new Set<string>();
  const port = await listen(t, (call) => {
    const kind = `${call.method} ${call.path.split('/')[1]}`;
    const isFirst = !seen.has(kind);
    seen.add(kind);
    if (call.request.headers.authorization !== `Basic ${btoa('user:p@ss')}`) return answer(call, 401);
    return quirk(call, files, isFirst) || serveRest(files, call);
  });
  return { files, repository: at(`rest:http://user:p%40ss@127.0.0.1:${port}/`) };
}

await runRestic((await start(t, () => false, empty)).repository, ['init']);

const losesAnswers: Quirk = ({ method, path, body, response }, files, isFirst) =>
  method === 'POST' && isFirst && files.set(path, body) && response.destroy();
const isAppendOnly: Quirk = (call) => call.method === 'DELETE' && !call.path.startsWith('/locks/') && answer(call, 403);

const quirks: Record<string, Quirk> = {
  'loses answers': losesAnswers,
  'keeps half of a broken upload': (call, ...rest) =>
    losesAnswers({ ...call, body: call.body.subarray(0, 50) }, ...rest),
  'is append-only': isAppendOnly,
  'answers 503': (call, _, isFirst) => isFirst && /^\/(data|index)/.test(call.path) && answer(call, 503),
  redirects: (call) =>
    !call.query.has('moved') && answer(call, call.method === 'GET' ? 302 : 308, '', { location: '?moved' }),
  'lists only names, and streams its config': (call, files) => {
    if (call.method === 'GET' && call.path === '/config') return call.response.writeHead(200).end(files.get('/config'));
    const names = namesBelow(files, call.path).map((name) => basename(name));
    return call.path.endsWith('/') && answer(call, 200, names);
  },
};

async function backUp(t: Test, quirk: Quirk, client: string) {
  const { files, repository } = await start(t, quirk);
  const used = client === 'gateway' ? at((await agentOf(t, repository)).location) : repository;
  await runRestic(used, ['backup', directory], { signal: AbortSignal.timeout(90_000) });

  files.delete('/config');
  const stateOf = ([name, file]: [string, Buffer]) =>
    name.endsWith(createHash('sha256').update(file).digest('hex')) ? name.split('/')[1] : `damaged ${name}`;
  t.same([...files].map(stateOf).sort(), ['data', 'data', 'index', 'keys', 'snapshots'], client);
}

for (const [name, quirk] of Object.entries(quirks))
  await t.test(`a server that ${name}`, async (t) => {
    await Promise.all(['restic', 'gateway'].map((client) => backUp(t, quirk, client)));
  });

await t.test('unlike restic, the gateway also survives a lost answer of an append-only server', (t) =>
  backUp(t, (...args) => isAppendOnly(...args) || losesAnswers(...args), 'gateway'),
);

await t.test('restic is told of the failures that it does not retry', async (t) => {
  for (const [status, passed] of [
    [401, 403],
    [403, 403],
    [507, 507],
    [500, 502],
    [302, 502],
  ] as const) {
    const { repository } = await start(
      t,
      (call) => call.method === 'POST' && answer(call, status, '', { location: '/config' }),
    );
    t.match(await (await agentOf(t, repository)).post('data', 'pack'), new RegExp(`^${passed}`), `${status}`);
  }
});

await t.test('a redirect to another server does not carry the password', async (t) => {
  const port = await listen(t, (call) => answer(call, 200, call.request.headers.authorization ?? 'none'));
  const { repository } = await start(t, (call) => answer(call, 307, '', { location: `http://127.0.0.1:${port}/` }));
  t.equal(await (await agentOf(t, repository)).send('GET', 'config'), '200 "none"');
});

await t.test('a pack reaches a slow server once, although restic gives up and sends it again', async (t) => {
  const uploads: Call[] = [];
  const { files, repository } = await start(t, (call) => call.method === 'POST' && uploads.push(call));
  const { send, post } = await agentOf(t, repository);
  const impatient = new AbortController();
  const first = send('POST', `data/${idOf('pack')}`, { body: 'pack', signal: impatient.signal });
  const upload = await eventually('the upload arrives', () => uploads[0]);
  impatient.abort();
  await t.rejects(first, { name: 'AbortError' });

  const second = post('data', 'pack');
  await send('GET', 'config');
  t.notOk(upload.response.destroyed, 'the first upload goes on');
  serveRest(files, upload);
  t.equal(await second, '200 ');
  t.equal(uploads.length, 1);
});

await t.test('a wrong answer to a read gets no earlier file deleted', async (t) => {
  const path = `snapshots/${idOf('an earlier snapshot')}`;
  for (const status of [200, 403, 500]) {
    const { files, repository } = await start(
      t,
      (call) => call.method === 'GET' && answer(call, status, 'oops', { 'content-length': 6 }),
    );
    files.set(`/${path}`, Buffer.from('an earlier snapshot'));
    const { send, post } = await agentOf(t, repository);
    await post('snapshots', 'an earlier snapshot');
    await send('DELETE', path);
    t.ok(files.has(`/${path}`), `${status}`);
  }
});
