import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { loadConfig } from '../../daemon/config/config.ts';
import { K3sCopies } from './k3s-copies.ts';
import {
  k3sCommandOf,
  k3sVariablesOf,
  loadWithK3s,
  unreadInstallerVariables,
  withK3sWordsLast,
} from './k3s-installer.ts';

const wordsOf = (words, environment, dataDir = '/absent') =>
  withK3sWordsLast(words, (word) => word === '--role', environment, { BALSA_DATA_DIR: dataDir }).join(' ');

t.test("the forms of k3s's install.sh mean the same", async (t) => {
  for (const [exec, ...words] of [
    ['--disable=traefik'],
    ['server --disable "traefik"'],
    ['server', '--disable=traefik'],
    ['--disable traefik', 'server'],
    ['', 'server', '--disable', 'traefik'],
  ])
    t.equal(wordsOf(words, { INSTALL_K3S_EXEC: exec }), '-- server --disable=traefik', exec);
  t.equal(
    wordsOf(['--max-pods=9'], { K3S_URL: 'https://a', INSTALL_K3S_SKIP_START: 'true' }),
    '--max-pods=9 --no-start -- agent',
  );
  t.match(unreadInstallerVariables({ INSTALL_K3S_VERSION: 'v1', INSTALL_K3S_EXEC: 'agent' }), [
    /^INSTALL_K3S_VERSION: not/,
  ]);
});

t.test("Balsa's own command lines stay as they are", async (t) => {
  t.equal(wordsOf(['--role', 'server', '--disable', 'dns'], {}), '--role server --disable dns');
  t.equal(wordsOf(['--join=a'], { K3S_TOKEN: 'a' }), '--join=a');
  t.equal(wordsOf(['--disable=dns'], { K3S_TOKEN: 'a' }, t.testdir({ pki: {} })), '--disable=dns');
});

t.test("a file outside k3s's directories is copied only if it names one inside", async (t) => {
  const directory = t.testdir({ k3s: { 'ca.pem': 'CA' }, 'plain.yaml': 'a: b', root: {} });
  const [ca, registries] = [join(directory, 'k3s/ca.pem'), join(directory, 'registries.yaml')];
  writeFileSync(registries, `# see: ${ca}\ntls: {ca_file: "${ca}"}\n`);
  const copies = new K3sCopies(join(directory, 'k3s'));
  t.equal(copies.keep(join(directory, 'plain.yaml')), join(directory, 'plain.yaml'));
  const copy = copies.keep(registries);
  copies.write(join(directory, 'root'));
  const read = (path) => readFileSync(join(directory, 'root', path), 'utf8');
  t.equal(read(copy), `# see: ${ca}\ntls: {ca_file: "/etc/balsa/k3s/files${ca}"}\n`);
  t.equal(read(`/etc/balsa/k3s/files${ca}`), 'CA');
});

t.test('a first server that starts gets a token, which node-token offers to agents', async (t) => {
  const root = t.testdir({ 'config.yaml': '' });
  const command = k3sCommandOf(['server']);
  const load = (k3sConfig, k3s, environment = {}) =>
    loadConfig({ k3sConfig, dataDir: join(root, 'data'), k3s }, environment);
  const install = (starts) => {
    const copies = new K3sCopies(undefined);
    const variables = k3sVariablesOf(load(join(root, 'config.yaml'), command), command, copies, starts);
    copies.write(root);
    return load(join(root, variables['BALSA_K3S_CONFIG']), command).k3s.secrets;
  };
  t.same(install(false), {}, 'an image has none');
  const { tokenFile } = install(true);
  const file = join(root, 'var/lib/rancher/k3s/server/node-token');
  const agent = load(join(root, 'config.yaml'), undefined, {
    K3S_URL: 'https://a',
    K3S_TOKEN: readFileSync(file, 'utf8'),
  });
  t.match(tokenFile, /^\w{64}$/);
  t.same(agent.k3s.secrets, { tokenFile });
  t.equal(statSync(file).mode & 0o777, 0o600);
});

t.test('at a second installation, a variable replaces what the first has copied', async (t) => {
  const root = t.testdir({ 'config.yaml': 'server: https://old:6443\nnode-label: a=b' });
  const installed = { BALSA_K3S_CONFIG: join(root, 'config.yaml'), BALSA_DATA_DIR: join(root, 'data') };
  const config = loadWithK3s({}, k3sCommandOf(['agent']), installed, { K3S_URL: 'https://new:6443' });
  t.same([config.join, config.nodeLabel], ['new', ['a=b']]);
});
