import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { crdVersion, customDefinition } from '../../apimachinery/testing/custom-kind.ts';
import { until } from '../../lib/testing/eventually.ts';
import { compactWithHistory } from '../../store/history-mark.ts';
import { MemoryStore } from '../../store/memory-store.ts';
import { newCa, servingCertificate } from '../testing/certificates.ts';
import { serveApi } from '../testing/serve-api.ts';
import { crds, grantRole } from '../testing/set-up.ts';
import { Journal } from './journal.ts';

const authority = newCa('history');
const serving = servingCertificate(authority, 'IP:127.0.0.1,IP:127.0.0.2,IP:127.0.0.3');
const maps = '/api/v1/namespaces/default/configmaps';
const secrets = '/api/v1/namespaces/default/secrets';
const base64 = (text: string) => Buffer.from(text).toString('base64');

const as = (user: string, group = 'system:authenticated') => ({ 'impersonate-user': user, 'impersonate-group': group });

async function start(t, store, history, { host = '127.0.0.1', port = 0, ...settings } = {}) {
  const { server, http, stop } = await serveApi(t, {
    store,
    authority,
    logLevel: 'silent',
    settings: {
      listen: { host, port },
      advertiseAddress: host,
      tls: { ...serving, clientCa: authority.cert },
      history: history && { retentionMs: 3_600_000, maxBytes: '16Mi', ...history },
      ...settings,
    },
  });
  return {
    http,
    stop,
    port: Number(new URL(server.api.url).port),
    page: async (path: string, query = '', headers = {}) =>
      (await http.get(`${path}?history=true${query}`, headers)).body,
    set: (path: string, data: object, manager = 'setter') => http.merge(`${path}?fieldManager=${manager}`, { data }),
  };
}

const values = (page) => page.changes.map(({ type, object }) => `${type} ${object?.data?.a ?? ''}`.trim());
const revisionOf = (answer) => Number(answer.body.metadata.resourceVersion);

t.test('one server', async (t) => {
  const directory = t.testdir({
    'policy.yaml': '{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: Metadata}]}',
  });
  const audit = { policyFile: join(directory, 'policy.yaml'), logPath: join(directory, 'audit.log') };
  const store = new MemoryStore();
  const { http, page, set } = await start(t, store, { directory: join(directory, 'history') }, { audit });

  await t.test('every change has its true time and manager, deletions and repeats within a second too', async (t) => {
    const windows: number[][] = [];
    for (const write of [
      () => http.post(`${maps}?fieldManager=maker`, { metadata: { name: 'a' }, data: { a: '1' } }),
      () => set(`${maps}/a`, { a: '2' }),
      () => set(`${maps}/a`, { a: null }, 'remover'),
      () => http.send('DELETE', `${maps}/a`, undefined, { 'user-agent': 'deleter/1.0' }),
      () => http.post(`${maps}?fieldManager=maker`, { metadata: { name: 'a' }, data: { a: '3' } }),
    ]) {
      const from = Date.now();
      await write();
      windows.push([from, Date.now()]);
    }
    await store.compact((await store.status()).revision);
    const found = await page(`${maps}/a`);
    t.same(values(found), ['Created 1', 'Modified 2', 'Modified', 'Deleted', 'Created 3']);
    t.same(
      found.changes.map(({ manager }) => manager),
      ['maker', 'setter', 'remover', 'deleter', 'maker'],
    );
    for (const [index, { time, isTimeExact, user }] of found.changes.entries())
      t.ok(
        isTimeExact &&
          user === 'admin' &&
          windows[index][0] <= Date.parse(time) &&
          Date.parse(time) <= windows[index][1],
      );
    t.equal((await http.get(`${maps}?resourceVersionMatch=Exact&resourceVersion=2`)).code, 410);
    t.match(await page(`${maps}/never`), { kind: 'ObjectHistory', changes: { length: 0 }, previous: undefined });
    t.equal((await http.get(`${maps}/a?history=true&before=x`)).code, 400);
  });

  await t.test('pages join without a hole', async (t) => {
    await http.post(maps, { metadata: { name: 'long' }, data: { a: '0', pad: 'x'.repeat(200_000) } });
    for (let i = 1; i < 15; i++) await set(`${maps}/long`, { a: String(i) });
    const pages = [await page(`${maps}/long`)];
    while (pages[0].more) pages.unshift(await page(`${maps}/long`, `&before=${pages[0].changes[0].revision}`));
    t.ok(pages.length > 1);
    t.same(
      pages.flatMap(values),
      Array.from({ length: 15 }, (_, i) => `${i === 0 ? 'Created' : 'Modified'} ${i}`),
    );
    t.equal(pages[1].previous.revision, pages[0].changes.at(-1).revision);
  });

  await t.test("a Secret's values stay on the server unless asked for", async (t) => {
    const annotations = {
      'kubectl.kubernetes.io/last-applied-configuration': '{"stringData":{"a":"first"}}',
      note: 'shown',
    };
    await http.post(secrets, { metadata: { name: 's', annotations }, stringData: { a: 'first', b: 'same' } });
    await set(`${secrets}/s`, { a: base64('second') });
    const hidden = await page(`${secrets}/s`);
    t.notMatch(JSON.stringify(hidden), new RegExp(['first', ...['first', 'second', 'same'].map(base64)].join('|')));
    const [before, after] = hidden.changes.map(({ object }) => object);
    t.same([before.data.a === after.data.a, before.data.b === after.data.b], [false, true]);
    t.equal(after.metadata.annotations.note, 'shown');
    t.equal((await http.post(secrets, { metadata: { name: 'copy' }, data: before.data })).code, 400);
    t.same(values(await page(`${secrets}/s`, '&showSecrets=true')), [
      `Created ${base64('first')}`,
      `Modified ${base64('second')}`,
    ]);
  });

  await t.test('it needs the right to get the object, in this incarnation of the namespace', async (t) => {
    const path = '/api/v1/namespaces/team/configmaps';
    const grant = async (resource: string, scope: string, kind: string, subject: object) => {
      const rbac = `/apis/rbac.authorization.k8s.io/v1${scope}/${kind.toLowerCase()}`;
      const rules = [{ apiGroups: [''], resources: [resource], resourceNames: ['c'], verbs: ['get'] }];
      await http.post(`${rbac}s`, { metadata: { name: 'r' }, rules });
      await http.post(`${rbac}bindings`, {
        metadata: { name: 'r' },
        roleRef: { kind, name: 'r' },
        subjects: [subject],
      });
    };
    await http.post('/api/v1/namespaces', { metadata: { name: 'team' } });
    await http.post(path, { metadata: { name: 'c' }, data: { a: 'old tenant' } });
    await http.delete(`${path}/c`);
    await store.deleteRange({ key: Buffer.from('/registry/namespaces/team') });
    await http.post('/api/v1/namespaces', { metadata: { name: 'team' } });
    t.equal((await page(`${path}/c`, '', as('ann'))).code, 403);
    await grant('configmaps', '/namespaces/team', 'Role', { kind: 'User', name: 'ann' });
    await grant('configmaps', '', 'ClusterRole', { kind: 'Group', name: 'system:nodes' });
    await until(async () => (await page(`${path}/c`, '', as('ann'))).kind === 'ObjectHistory');
    t.notMatch(JSON.stringify(await page(`${path}/c`, '', as('ann'))), 'old tenant');
    await http.post(path, { metadata: { name: 'c' }, data: { a: 'new' } });

    const own = await page(`${path}/c`, '', as('ann'));
    t.same([values(own), own.previous, own.changes[0].user], [['Created new'], undefined, undefined]);
    t.notMatch(
      JSON.stringify(await page(`${path}/c`, `&before=${own.changes[0].revision - 1}`, as('ann'))),
      'old tenant',
    );
    t.same(values(await page(`${path}/c`)), ['Created old tenant', 'Deleted', 'Created new']);
    t.equal((await page(`${path}/other`, '', as('ann'))).code, 403);
    t.equal((await http.get(`${path}/c?history=records&before=99999`, as('ann'))).code, 403);
    const node = as('system:node:a', 'system:nodes');
    await until(async () => (await http.get(`${path}/c`, node)).code === 200);
    t.match(await page(`${path}/c`, '', node), { code: 403, message: 'nodes may not read history' });
    t.equal(
      (await page('/api/v1/namespaces/team/status')).kind,
      'Namespace',
      'a right to a subresource gives no history',
    );

    const isLogged = (line: string) =>
      /"verb":"get"/.test(line) && line.includes(`${path}/c?history=true`) && line.includes('"ann"');
    await until(() => readFileSync(audit.logPath, 'utf8').split('\n').some(isLogged));
  });

  await t.test("a namespace's user gets no earlier value of a Secret, in any way", async (t) => {
    const rbac = '/apis/rbac.authorization.k8s.io/v1/namespaces/team';
    const path = '/api/v1/namespaces/team/secrets';
    const bob = as('bob');
    const rules = [{ apiGroups: [''], resources: ['secrets'], verbs: ['*'] }];
    await http.post(`${rbac}/roles`, { metadata: { name: 'secrets' }, rules });
    await http.post(`${rbac}/rolebindings`, {
      metadata: { name: 'secrets' },
      roleRef: { kind: 'Role', name: 'secrets' },
      subjects: [{ kind: 'User', name: 'bob' }],
    });
    const create = (name: string, a: string) => http.post(path, { metadata: { name }, stringData: { a } });
    const first = revisionOf(await create('kept', 'present'));
    await create('deleted', 'earlier');
    const old = revisionOf(await create('replaced', 'earlier'));
    const deletion = `${path}?watch=true&resourceVersion=${old}&fieldSelector=metadata.name=deleted`;
    await http.delete(`${path}/deleted`);
    await set(`${path}/replaced`, { a: base64('present') });
    await until(async () => (await http.get(path, bob)).code === 200);

    const token = Buffer.from(JSON.stringify({ v: 'meta.k8s.io/v1', rv: old, start: 'a' })).toString('base64url');
    const exact = `${path}?resourceVersionMatch=Exact&resourceVersion=${old}`;
    const ways = [
      ['GET', `${path}/replaced?history=true&showSecrets=true`, 403],
      ['GET', `${path}/deleted?history=true&showSecrets=true`, 403],
      ['GET', exact, 410],
      ['GET', `${path}?limit=10&resourceVersion=${old}`, 410],
      ['GET', `${path}?continue=${token}`, 410],
      ['DELETE', `${exact}&dryRun=All`, 410],
      ['GET', `${path}?watch=true&resourceVersion=${first}&timeoutSeconds=1`, 410],
      ['GET', `${deletion}&timeoutSeconds=1`, 410],
    ] as const;
    const tryWay = async ([method, url, code]: (typeof ways)[number]) => {
      const { text } = await http.send(method, url, undefined, bob);
      t.same([text.includes(`"code":${code}`), text.includes(base64('earlier'))], [true, false], url);
      t.match((await http.send(method, url)).text, base64('earlier'), `an administrator: ${url}`);
    };
    await Promise.all(ways.map(tryWay));

    t.match(values(await page(`${path}/replaced`, '', bob)), [/^Created .hidden/, /^Modified .hidden, changed/]);
    t.match(await http.get(`${exact}&fieldSelector=metadata.name=kept`, bob), { code: 200 });
    const resumed = await http.get(`${deletion.replace('=deleted', '=replaced')}&timeoutSeconds=1`, bob);
    t.match(resumed.body, { type: 'MODIFIED', object: { data: { a: base64('present') } } });
  });

  await t.test('custom resources, in the version asked for and with exact numbers', async (t) => {
    const versions = [crdVersion('v1'), crdVersion('v2')];
    await http.post(crds, customDefinition('Widget', { scope: 'Cluster', versions }));
    const widget = '{"apiVersion":"example.com/v1","kind":"Widget","metadata":{"name":"w"},"size":9007199254740993}';
    await until(async () => (await http.post('/apis/example.com/v1/widgets', widget)).code === 201);
    await http.delete('/apis/example.com/v1/widgets/w');
    const { body, text } = await http.get('/apis/example.com/v2/widgets/w?history=true');
    t.match(body.changes, [
      { type: 'Created', object: { apiVersion: 'example.com/v2' } },
      { type: 'Deleted', isTimeExact: true },
    ]);
    t.match(text, '9007199254740993');
  });

  await t.test('balsactl compact discards it, and the next change still has the state before it', async (t) => {
    await compactWithHistory(store, (await store.status()).revision);
    await until(async () => (await page(`${secrets}/s`)).changes.length === 0);
    await set(`${maps}/a`, { a: '4' });
    const found = await page(`${maps}/a`);
    t.same([found.previous.object.data.a, values(found), found.warnings], ['3', ['Modified 4'], []]);
  });
});

t.test('restarts: what was not recorded is said to be so', async (t) => {
  const history = { directory: t.testdir() };
  const store = new MemoryStore();
  const unrecorded = async (work: (server) => Promise<unknown>) => {
    const server = await start(t, store, undefined);
    t.match(await server.page(`${maps}/a`), { code: 400, message: '--history-retention' });
    await work(server);
    await server.stop();
  };
  const first = await start(t, store, history);
  for (const name of ['a', 'b']) await first.http.post(maps, { metadata: { name }, data: { a: '1' } });
  const before = await first.page(`${maps}/a`);
  await first.stop();

  await unrecorded(({ set }) => set(`${maps}/a`, { a: '2' }, 'meanwhile'));
  const second = await start(t, store, history);
  const caughtUp = await second.page(`${maps}/a`);
  t.same([caughtUp.changes[0], caughtUp.since, caughtUp.warnings], [before.changes[0], before.since, []]);
  t.match(caughtUp.changes[1], { isTimeExact: false, manager: 'meanwhile', user: undefined });
  await second.stop();

  await unrecorded(async ({ set, http }) => {
    await http.delete(`${maps}/b`);
    await set(`${maps}/a`, { a: '3' });
    await set(`${maps}/a`, { a: '4' });
    await store.compact(revisionOf(await http.post(maps, { metadata: { name: 'c' } })));
  });
  const third = await start(t, store, history);
  await until(async () => (await third.page(`${maps}/a`)).warnings.length > 0);
  const withGap = await third.page(`${maps}/a`);
  t.same(values(withGap), ['Created 1', 'Modified 2', 'Modified 4']);
  t.match(withGap.changes[2], { missed: 1, isTimeExact: false, manager: undefined });
  t.match(withGap.warnings, [/may be missing/]);
  t.match((await third.page(`${maps}/b`)).changes[1], { type: 'Deleted', time: undefined });
  await third.stop();

  const brief = await start(t, store, { ...history, retentionMs: 1 });
  await until(async () => (await brief.page(`${maps}/a`)).changes.length === 0);
  t.equal((await brief.page(`${maps}/a`)).previous.object.data.a, '4');
  t.equal((await brief.page(`${maps}/b`)).previous, undefined);
  await brief.stop();
  await (await start(t, store, { ...history, retentionMs: 0 })).stop();
  t.throws(() => readdirSync(history.directory), { code: 'ENOENT' });
  await t.rejects(start(t, store, { ...history, maxBytes: 'lots' }), /--history-max-bytes: "lots" is not a size/);
});

t.test('any server knows what another has written; one without history is named', async (t) => {
  const directory = t.testdir();
  const store = new MemoryStore();
  const one = await start(t, store, { directory: join(directory, '1') });
  await one.http.post(maps, { metadata: { name: 'a' }, data: { a: '1' } });
  const two = await start(t, store, { directory: join(directory, '2') }, { host: '127.0.0.2', port: one.port });
  await two.set(`${maps}/a`, { a: '2' }, 'second');
  await one.http.delete(`${maps}/a`);
  const [first, second] = [await one.page(`${maps}/a`), await two.page(`${maps}/a`)];
  t.same(values(second), ['Created 1', 'Modified 2', 'Deleted']);
  t.same([second.changes, second.since, second.warnings], [first.changes, first.since, []]);
  t.ok(second.changes.every(({ isTimeExact }) => isTimeExact));

  const three = await start(t, store, undefined, { host: '127.0.0.3', port: one.port });
  await three.http.post(`${maps}?fieldManager=third`, { metadata: { name: 'a' }, data: { a: '3' } });
  const mixed = await two.page(`${maps}/a`);
  t.match(mixed.changes[3], { type: 'Created', manager: 'third', isTimeExact: false });
  t.match(mixed.warnings, [/127.0.0.3 keeps no history/]);
});

t.test("a namespace's deleted objects: from disk and from other servers, for those who may list them", async (t) => {
  const directory = t.testdir();
  const store = new MemoryStore();
  const first = await start(t, store, { directory: join(directory, '1') });
  const revisions: number[] = [];
  for (const [path, name] of [
    [maps, 'early'],
    [maps, 'a'],
    [secrets, 'b'],
    [maps.replace('default', 'kube-system'), 'c'],
    [maps, 'late'],
  ]) {
    revisions.push(revisionOf(await first.http.post(path, { metadata: { name } })));
    await first.http.delete(`${path}/${name}`);
  }
  await first.stop();
  const one = await start(t, store, { directory: join(directory, '1') });
  const { http } = await start(t, store, { directory: join(directory, '2') }, { host: '127.0.0.2', port: one.port });
  const between = `/api/v1/namespaces/default?history=deleted&after=${revisions[1]}&before=${revisions[4]}`;
  const deleted = async (headers = {}, query = '') => (await http.get(between + query, headers)).body;
  const all = await deleted();
  t.same(
    [all.items.map(({ served, name }) => `${served.kind} ${name}`), all.warnings],
    [['ConfigMap a', 'Secret b'], []],
  );
  t.same((await deleted({}, `&afterTime=${Date.now() + 1}`)).items, []);

  const grant = (verb: string, resource: string) =>
    grantRole(http, resource, [{ apiGroups: [''], resources: [resource], verbs: [verb] }], 'ann');
  await grant('get', 'namespaces');
  await until(async () => /takes the right to list/.test((await deleted(as('ann'))).message));
  await grant('list', 'configmaps');
  await until(async () => (await deleted(as('ann'))).kind === 'DeletedContents');
  t.match(await deleted(as('ann'), '&records=true'), { items: { length: 1 }, warnings: [/secrets are left out/] });
  await one.stop();
  t.match((await deleted()).warnings.join(), 'objects may be missing');
});

t.test('values reach the disk encrypted, and a removed key harms only its revisions', async (t) => {
  const directory = t.testdir();
  const history = { directory: join(directory, 'history') };
  const encryptionConfig = join(directory, 'keys.json');
  const store = new MemoryStore();
  const startWith = (...names: string[]) => {
    const keys = names.map((name) => ({ name, secret: base64(name.repeat(32)) }));
    const resources = [{ resources: ['secrets'], providers: [{ aesgcm: { keys } }] }];
    writeFileSync(
      encryptionConfig,
      JSON.stringify({ apiVersion: 'apiserver.config.k8s.io/v1', kind: 'EncryptionConfiguration', resources }),
    );
    return start(t, store, history, { encryptionConfig });
  };
  const old = await startWith('a');
  await old.http.post(secrets, { metadata: { name: 's' }, stringData: { a: '1' } });
  await old.stop();
  const rotating = await startWith('b', 'a');
  await rotating.set(`${secrets}/s`, { a: base64('2') });
  await rotating.stop();
  const rotated = await startWith('b');
  t.match((await rotated.page(`${secrets}/s`, '&showSecrets=true')).changes, [
    { type: 'Created', unreadable: 'no key', object: undefined, isTimeExact: true },
    { type: 'Modified', object: { data: { a: base64('2') } } },
  ]);
  await rotated.stop();

  const present = { revision: (await store.status()).revision, at: Date.now() };
  const journal = await Journal.open(history.directory, 1n, present, { retentionMs: 3_600_000, maxBytes: 2 ** 24 });
  const onDisk = new Set<string>();
  for await (const entries of journal.read('secrets/default/s', Infinity))
    for (const { value } of entries!) onDisk.add(value.toString('latin1', 0, 19));
  t.same([...onDisk].sort(), ['k8s:enc:aesgcm:v1:a', 'k8s:enc:aesgcm:v1:b']);
});

t.test('a directory that cannot be written stops no write, and is reported', async (t) => {
  const directory = join(t.testdir({ file: '' }), 'file/history');
  const { http, page } = await start(t, new MemoryStore(), { directory });
  t.equal((await http.post(maps, { metadata: { name: 'a' } })).code, 201);
  t.match(await page(`${maps}/a`), { changes: { length: 0 }, warnings: [/cannot record.*ENOTDIR/] });
});
