import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'smol-toml';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { hostsFilesOf, renderLogins, writeHostsFiles } from './containerd-registries.ts';
import { prefixRewriteOf } from './prefix-rewrite.ts';
import { createPrivateRegistry, withoutPrivateRegistry } from './private-registry.ts';
import { readRegistriesFile } from './registries-file.ts';

const directory = t.testdir();
const file = join(directory, 'registries.yaml');

function read(text: string) {
  writeFileSync(file, text);
  return readRegistriesFile(file);
}

const loginsFor = (image: string, isOwnContainerd = true) =>
  createPrivateRegistry({ file, isOwnContainerd }, directory, createLogger('test', 'silent')).loginsFor(image);

/** By folder: the URLs in containerd's order, with `!` where the certificate is not verified. */
function endpoints(text: string, withoutDefaultEndpoint = false) {
  const files = [...hostsFilesOf({ registries: read(text), withoutDefaultEndpoint })].map(([folder, toml]) => {
    const { host, server = 'itself', ...root } = parse(toml);
    const all = [...Object.entries(host), [server, root]];
    return [folder, all.map(([url, { skip_verify }]) => `${url}${skip_verify ? '!' : ''}`).join(' ')];
  });
  return Object.fromEntries(files);
}

t.test('endpoints are completed as in k3s, and keep their order', async (t) => {
  const text = `mirrors:
  docker.io: {endpoint: [z.example, "localhost:5000", "localhost:443/", "http://a.example/v2/hub/", "https://z.example/v2", docker.io]}
  "[fd00::1]:5000": {endpoint: ["http://[fd00::1]:5000"]}`;
  const hub =
    'https://z.example/v2 http://localhost:5000/v2 https://localhost:443/v2 http://a.example/v2/hub https://registry-1.docker.io/v2';
  t.strictSame(endpoints(text), { 'docker.io': hub, '[fd00::1]:5000': 'http://[fd00::1]:5000/v2 itself' });
  t.strictSame(endpoints(text, true), { 'docker.io': hub, '[fd00::1]:5000': 'http://[fd00::1]:5000/v2' });
});

t.test('the wildcard applies where a registry has no entry', async (t) => {
  const text = `mirrors:
  "*": {endpoint: [m.example]}
configs:
  docker.io:
  own.example: {auth: {username: a}}
  "*": {tls: {insecure_skip_verify: yes}}`;
  t.strictSame(endpoints(text), {
    _default: 'https://m.example/v2! itself!',
    'docker.io': 'https://m.example/v2! itself',
    'own.example': 'itself',
  });
});

t.test('a rewrite that puts a path before the name is done, and no other', async (t) => {
  for (const [pattern, replacement, expected] of [
    ['^(.*)$', 'hub/$1', { prefix: 'hub', isForAll: true }],
    ['(.*)', 'a/b/$1', { prefix: 'a/b', isForAll: true }],
    ['^', 'hub/', { prefix: 'hub', isForAll: true }],
    ['.*', 'hub/$0', { prefix: 'hub', isForAll: true }],
    ['^library\\/(.*)', 'hub/library/$1', { prefix: 'hub', isForAll: false }],
    ['(^rancher/.+)', 'hub/$1', { prefix: 'hub', isForAll: false }],
    ['^rancher/(.*)', 'hub/rancher-images/$1'],
    ['^rancher/(.*)', 'hub/my-rancher/$1'],
    ['rancher/(.*)', 'hub/rancher/$1'],
    ['^(.*)$', 'hub-$1'],
    ['^(.*)$', '../$1'],
    ['^(.*)/(.*)', 'hub/$1'],
  ])
    t.strictSame(prefixRewriteOf(pattern, replacement), expected, `${pattern} ${replacement}`);
  t.strictSame(endpoints('mirrors: {r.example: {endpoint: [m.example, r.example], rewrite: {"(.*)": p/$1}}}'), {
    'r.example': 'https://m.example/v2/p https://r.example/v2',
  });
});

t.test('a login is the text that was written, and is for its host alone', async (t) => {
  const registries = read(`configs:
  https://index.docker.io/v2: {auth: &login {username: 007, password: 1e3}}
  a.example:5000: {auth: {<<: *login, password: "\\"\\n[x]"}}
  b.example: {auth: {auth: ${btoa('user:a:b')}}}
  c.example: {auth: {identity_token: token, password: }}
  d.example/team: {auth: *login}
  "*": {auth: *login}`);
  const hub = { auth: { username: '007', password: '1e3' } };
  t.same(parse(renderLogins(registries)).plugins['io.containerd.grpc.v1.cri'].registry.configs, {
    'registry-1.docker.io': hub,
    'index.docker.io': hub,
    'a.example:5000': { auth: { username: '007', password: '"\n[x]' } },
    'b.example': { auth: { username: 'user', password: 'a:b' } },
    'c.example': { auth: { identitytoken: 'token' } },
  });
  const images = [
    'nginx',
    'a.example:5000/app',
    'a.example/app',
    'b.example/app',
    'c.example/app',
    'd.example/team/app',
  ];
  t.same(
    images.flatMap((image) => loginsFor(image)),
    [
      { serverAddress: 'https://registry-1.docker.io', username: '007', password: '1e3' },
      { serverAddress: 'https://a.example:5000', username: '007', password: '"\n[x]' },
      { serverAddress: 'https://b.example', username: 'user', password: 'a:b' },
      { serverAddress: 'https://c.example', identityToken: 'token' },
    ],
  );
  t.match(registries.problems, [/:6: this entry has no effect/, /:7: the login of "\*"/]);
});

t.test("a pull gets the logins of its mirrors in their order, and then its registry's", async (t) => {
  read(`mirrors:
  r.example: {endpoint: ["http://z.example:5000/v2/r", open.example, m.example]}
  "*": {endpoint: [m.example]}
configs:
  r.example: {auth: {username: r, password: p}}
  m.example: {auth: {username: m, password: p}}
  z.example:5000: {auth: {username: z, password: p}}`);
  const users = (...args: Parameters<typeof loginsFor>) =>
    loginsFor(...args).map(({ username, serverAddress }) => `${username} ${serverAddress}`);
  const [z, m, r] = ['z https://z.example:5000', 'm https://m.example', 'r https://r.example'];
  t.strictSame(users('r.example/app'), [z, m, r]);
  t.strictSame(users('other.example/app'), [m]);
  t.strictSame(users('r.example/app', false), [r], 'another runtime does not have these mirrors');
  const folder = join(directory, 'containerd/certs.d/r.example');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'hosts.toml'), 'server = "http://z.example:5000"\n[host."https://m.example"]\n');
  t.strictSame(users('r.example/app'), [m, z, r], "from the user's hosts.toml");
  writeFileSync(join(directory, 'containerd/config.toml'), renderLogins(readRegistriesFile(file)));
  t.strictSame(users('r.example/app'), [], 'containerd has them already');
});

t.test('mistakes are named by their line, without a password', async (t) => {
  const { problems } = read(`mirrors:
  a.example:
    endpoints: [m.example]
  b.example:
    endpoint: ["ftp://m.example", "https://u:hunter2@m.example"]
configs:
  m.example:
    auth: {password:hunter2}
    tls: {ca_file: absent.crt}`);
  t.match(problems, [/:3: the key endpoints/, /:2: .* no endpoint/, /:5: .*left out/, /:5: the login/, /:9: /, /:8: /]);
  t.notMatch(problems.join(), 'hunter2');
  const withLogin = (login: string) => () => read(`configs:\n  a:\n    auth:\n      ${login}`);
  t.throws(withLogin('username: ""\n      password: hunter2'), { message: /:5: password needs a username[^2]*$/ });
  t.throws(withLogin(`auth: ${btoa(':hunter2')}`), {
    message: /:4: auth must be .* user name must not be empty[^2]*$/,
  });
  t.throws(() => read('configs:\n  a:\n    auth:\n      password: *hunter2'), { message: /not valid YAML: [^2]*$/ });
  t.throws(() => read('configs:\n  a:\n    auth:\n      password: !hunter2'), {
    message: /:4: not valid YAML: [^2]*$/,
  });
  t.throws(() => read('mirrors:\n  a:\n    endpoint: m.example'), /:3: endpoint must be a list/);
  t.throws(() => read('mirrors: {a: {endpoint: ["ftp://m"]}}'), /has no valid item/);
  t.throws(() => read('configs: {a: {tls: {insecure_skip_verify: maybe}}}'), /must be true or false/);
  t.strictSame(read('# nothing\n').problems, []);
});

t.test('a registry that leaves the file loses its hosts.toml', async (t) => {
  const hosts = join(directory, 'hosts');
  for (const name of ['a.example', 'b.example'])
    writeHostsFiles(hosts, { registries: read(`mirrors: {${name}: {endpoint: [m]}}`), withoutDefaultEndpoint: false });
  t.strictSame(readdirSync(hosts), ['b.example']);
});

t.test('another runtime gets the logins with its pulls, and its user is told about the rest', async (t) => {
  read('mirrors: {a.example: {endpoint: [m]}}\nconfigs: {docker.io: {auth: {username: u, password: p}}}');
  const other = createPrivateRegistry({ file, isOwnContainerd: false }, directory, createLogger('test', 'silent'));
  const login = { username: 'u', password: 'p', serverAddress: 'https://registry-1.docker.io' };
  t.strictSame([other.loginsFor('nginx'), other.loginsFor('a.example/app')], [[login], []]);
  t.match(other.advice(), /mirrors cannot be given to/);
  t.match(withoutPrivateRegistry(file).advice(), /only if --private-registry names it/);
  t.equal(withoutPrivateRegistry(join(directory, 'absent.yaml')).advice(), '');
});
