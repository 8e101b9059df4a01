import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { parse } from 'yaml';
import { readKubeconfig, writeKubeconfig } from '../../daemon/client/kubeconfig.ts';
import { startingWith } from '../../daemon/lib/testing/starting-with.ts';
import { temporaryDirectory } from '../../daemon/lib/testing/temporary-directory.ts';
import { createCa } from '../../daemon/transport/tls/certificate.ts';
import { mergeKubeconfig } from './merge.ts';
import { mergeIntoFile } from './user-file.ts';

t.setTimeout(300_000);

const pair = async (name: string) => {
  const { cert, key } = await createCa(name, new Date());
  return { cert, key };
};
const servers = ['https://192.0.2.1:6443', 'https://192.0.2.2:6443'];
const source = {
  server: servers[0]!,
  servers,
  controlPort: 7440,
  ca: (await pair('ca')).cert,
  ...(await pair('admin')),
};
const merge = (text: string, changes = {}) => mergeKubeconfig(text, 'config', { ...source, ...changes });

const existing = `# Mine
apiVersion: v1
kind: Config
clusters:
- name: work # the office
  cluster: &work
    server: work.example.com
- name: "no"
  cluster: *work
users:
# Ask Ann
- name: kubernetes-admin
  user:
    password: 000123456789012345678901
contexts:
- name: work
  context: { cluster: work, user: kubernetes-admin }
current-context: work
`;

const directory = temporaryDirectory(t);
fs.chmodSync(directory, 0o755);
const modeOf = (path: string) => fs.statSync(path).mode & 0o777;

t.test('every line stays, and a second merge changes nothing', async (t) => {
  const { text, ...names } = merge(existing);
  t.same(names, { context: 'balsa', currentContext: 'work' });
  t.same(
    existing.split('\n').filter((line) => !text.split('\n').includes(line)),
    [],
  );
  t.equal(merge(text).text, text);
  const path = join(directory, 'switched');
  fs.writeFileSync(path, text.replace('current-context: work', 'current-context: balsa'));
  t.strictSame(readKubeconfig(path), source);
});

t.test('a kubeconfig without a context gets this one as its current', async (t) => {
  const path = join(directory, 'empty');
  const ofKubectl = 'clusters: null # Mine\ncontexts: []\ncurrent-context: ""\npreferences: {}\nusers:\n';
  for (const text of ['', '# Mine', '---\n', '{}', '{"users": null}', '\uFEFFkind: Config\r\n', ofKubectl]) {
    fs.writeFileSync(path, text);
    mergeIntoFile(path, source);
    t.strictSame(readKubeconfig(path), source, JSON.stringify(text));
    for (const kept of ['# Mine', '\r\n']) t.equal(fs.readFileSync(path).includes(kept), text.includes(kept));
  }
});

t.test("an earlier copy is renewed, and keeps the user's settings", async (t) => {
  const old = merge('').text.replace(/( +)user: balsa-admin\n/, '$&$1namespace: shop\n');
  const renewed = await pair('admin');
  const { users, contexts } = parse(merge(old, renewed).text);
  t.same(
    users.map(({ user }) => atob(user['client-key-data'])),
    [renewed.key],
  );
  t.equal(contexts[0].context.namespace, 'shop');
});

t.test('a name that stands for something else is left to it', async (t) => {
  for (const old of [
    merge('', { ca: (await pair('ca')).cert }).text,
    merge('', { server: 'https://127.0.0.1:16443' }).text,
    merge('', await pair('ann')).text,
    existing.replace('name: kubernetes-admin', 'name: balsa-admin'),
    existing.replace('user: kubernetes-admin', 'user: balsa-admin'),
    existing.replace('name: work\n', 'name: balsa\n'),
  ]) {
    const { text, context } = merge(old);
    t.equal(context, 'balsa-2');
    const kept = parse(old);
    for (const list of ['clusters', 'users', 'contexts']) kept[list] = startingWith(...kept[list]);
    t.has(parse(text), kept);
    t.equal(merge(text).text, text);
  }
});

t.test('a file that cannot be merged whole, or is locked, is not touched', async (t) => {
  const path = join(directory, 'refused');
  const aliased = 'x: &list [{name: a}]\nusers: *list';
  for (const text of [
    'a: [',
    'kind: Pod',
    'users: {}',
    '- a',
    `${existing}---\n${existing}`,
    existing + existing,
    aliased,
  ]) {
    fs.writeFileSync(path, text);
    t.throws(() => mergeIntoFile(path, source), { name: 'InputError' });
    t.equal(fs.readFileSync(path, 'utf8'), text);
  }
  fs.writeFileSync(`${path}.lock`, '', { flag: 'wx' });
  t.throws(() => mergeIntoFile(path, source), /another program/);
  t.ok(fs.existsSync(`${path}.lock`));
});

t.test('a link and a mode stay, unless everybody could read the key', async (t) => {
  const [link, target] = [join(directory, 'link'), join(directory, 'target')];
  fs.symlinkSync('target', link);
  mergeIntoFile(link, source);
  t.equal(modeOf(target), 0o600);
  for (const [before, after] of [
    [0o660, 0o660],
    [0o644, 0o600],
  ] as const) {
    fs.writeFileSync(target, existing);
    fs.chmodSync(target, before);
    mergeIntoFile(link, source);
    t.equal(modeOf(target), after);
  }
  t.equal(fs.readlinkSync(link), 'target');
});

t.test('under sudo, the command writes as the caller', { timeout: 300_000 }, async (t) => {
  const [uid, gid] = process.getuid!() === 0 ? [65534, 65534] : [process.getuid!(), process.getgid!()];
  const [home, admin] = [join(directory, 'home'), join(directory, 'admin.kubeconfig')];
  fs.mkdirSync(home);
  fs.chownSync(home, uid, gid);
  fs.writeFileSync(admin, writeKubeconfig('balsa', 'kubernetes-admin', source), { mode: 0o600 });
  const env = { HOME: home, KUBECONFIG: admin, SUDO_UID: String(uid), SUDO_GID: String(gid) };
  const main = join(import.meta.dirname, '../../dist/balsactl.js');
  const { stderr } = spawnSync(process.execPath, [main, 'kubeconfig'], { env, encoding: 'utf8' });
  t.match(stderr, /^hint: kubectl reads another file/);
  t.strictSame(readKubeconfig(join(home, '.kube/config')), source);
  for (const path of ['.kube', '.kube/config']) t.has(fs.statSync(join(home, path)), { uid, gid });
});
