import { execFileSync, spawn } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { imageArchive } from '../../../scripts/image-archive.mjs';
import { staticBusybox } from '../../../scripts/prerequisites.mjs';
import { fetched } from '../../harness/fetched-programs.ts';
import { write } from '../../harness/files.ts';
import { otherRuntime } from '../../harness/other-runtime.ts';
import { builtPrograms, createTestNodesOf, eventually, requireRoot } from '../../harness/test-node.ts';

/** Images from a real registry: plain HTTP, a private CA and mirrors, by `hosts.toml` in both of its directories. */
requireRoot();
t.setTimeout(600_000);
t.jobs = 1;

const registryProgram = join(fetched.registry(), 'usr/bin/docker-registry');

// The daemon sees a directory of the test's as /etc/containerd.
const withOwnEtc = `for flag; do case $flag in --data-dir=*) mount --bind "\${flag#*=}/../etc" /etc/containerd;; esac; done`;
const balsad = ['unshare', '--mount', 'sh', '-euc', `${withOwnEtc}; exec "$@"`, 'sh', ...builtPrograms.balsad];
const node = createTestNodesOf(t, otherRuntime ? builtPrograms : { ...builtPrograms, balsad }, 1)[0]!;
const { namespace, directory } = node;
const [plain, secure] = [`${namespace.address}:5000`, `${namespace.address}:5443`];
const [certificate, key] = [join(directory, 'registry.crt'), join(directory, 'registry.key')];
const places = { data: join(node.dataDir, 'containerd/certs.d'), etc: join(directory, 'etc/certs.d') };

/** It ends with the node's namespace. */
function startRegistry(name: string, http: object, auth?: object): void {
  const storage = { filesystem: { rootdirectory: join(directory, 'registry') } };
  const config = join(directory, `${name}.yaml`);
  write(config, JSON.stringify({ version: '0.1', storage, http, auth }));
  spawn(...namespace.enter([registryProgram, 'serve', config]), { stdio: 'ignore' }).unref();
}

/** Pushes an image that prints its own name. */
async function push(name: string): Promise<void> {
  const files = [{ name: 'busybox', mode: 0o755, content: readFileSync(staticBusybox()!) }];
  const { archive } = await imageArchive([{ name: `${name}:1`, files, config: { Cmd: ['/busybox', 'echo', name] } }]);
  const layout = join(directory, 'images', name);
  mkdirSync(layout, { recursive: true });
  execFileSync('tar', ['-xC', layout], { input: archive });
  const curl = (...args: string[]) => namespace.exec(['curl', '-fsS', '--noproxy', '*', ...args]);
  const blob = (hex: string) => `@${join(layout, 'blobs/sha256', hex)}`;
  for (const hex of readdirSync(join(layout, 'blobs/sha256'))) {
    const upload = await curl('-XPOST', '-w', '%header{location}', `http://${plain}/v2/${name}/blobs/uploads/`);
    const type = 'Content-Type: application/octet-stream';
    await curl('-XPUT', '-H', type, '--data-binary', blob(hex), `${upload}&digest=sha256:${hex}`);
  }
  const [{ digest, mediaType }] = JSON.parse(readFileSync(join(layout, 'index.json'), 'utf8')).manifests;
  const manifest = `http://${plain}/v2/${name}/manifests/1`;
  await curl('-XPUT', '-H', `Content-Type: ${mediaType}`, '--data-binary', blob(digest.slice(7)), manifest);
}

/** Returns what a pod of `image` prints, or why the image was not pulled. */
async function outcome(name: string, image: string, ...flags: string[]): Promise<string> {
  await node.kubectl(['run', name, `--image=${image}`, '--restart=Never', ...flags]);
  return eventually(`pod ${name} ends or cannot pull`, async () => {
    const { status } = JSON.parse(await node.kubectl(['get', 'pod', name, '-o', 'json']));
    const waiting = status.containerStatuses?.[0]?.state.waiting;
    if (/Pull/.test(waiting?.reason ?? '')) return waiting.message;
    return status.phase === 'Succeeded' && node.kubectl(['logs', name]);
  });
}

/** In the words of containerd, Docker and CRI-O. */
const needsLogin = /401 Unauthorized|no basic auth credentials|authentication required/;
const authFile = join(directory, 'auth.json');
const providerRequests = join(directory, 'provider-requests');

/** An empty node-wide login, and a credential provider for one repository of the private registry. */
function configureCredentials(): void {
  const apiVersion = 'credentialprovider.kubelet.k8s.io/v1';
  const auth = { [`${namespace.address}:5001`]: { username: 'anna', password: 'secret' } };
  const response = JSON.stringify({ apiVersion, kind: 'CredentialProviderResponse', cacheKeyType: 'Registry', auth });
  const [config, bin] = [join(directory, 'providers.yaml'), join(directory, 'providers')];
  mkdirSync(bin);
  writeFileSync(join(bin, 'login'), `#!/bin/sh\ncat >>${providerRequests}\necho '${response}'\n`, { mode: 0o755 });
  const matchImages = [`${namespace.address}:5001/provided`];
  const providers = [{ name: 'login', apiVersion, matchImages, defaultCacheDuration: '1h' }];
  write(
    config,
    JSON.stringify({ apiVersion: 'kubelet.config.k8s.io/v1', kind: 'CredentialProviderConfig', providers }),
  );
  write(authFile, '{"auths":{}}');
  node.configure(
    `--registry-auth-file=${authFile}`,
    `--image-credential-provider-config=${config}`,
    `--image-credential-provider-bin-dir=${bin}`,
  );
}

await t.test('a node and two registries start', async (t) => {
  mkdirSync(places.etc, { recursive: true });
  const subject = ['-subj', '/CN=registry', '-addext', `subjectAltName=IP:${namespace.address}`];
  const files = ['-keyout', key, '-out', certificate];
  execFileSync('openssl', ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', ...subject, ...files], { stdio: 'ignore' });
  startRegistry('plain', { addr: plain });
  startRegistry('secure', { addr: secure, tls: { certificate, key } });
  configureCredentials();
  await node.start();
  t.ok(await eventually('the default ServiceAccount', () => node.kubectl(['get', 'serviceaccount', 'default'])));
});

await t.test('a private CA is not trusted untold', async (t) => {
  await push('untrusted');
  t.match(await outcome('untrusted', `${secure}/untrusted:1`), /unknown authority/);
});

const trusting = `[host."https://${secure}"]\n  ca = "${certificate}"\n`;
const cases = [
  { name: 'http', place: places.data, registry: plain, hosts: `[host."http://${plain}"]\n` },
  { name: 'private-ca', place: places.etc, registry: secure, hosts: trusting },
  { name: 'mirror-in-data', place: places.data, registry: 'one.invalid', hosts: trusting },
  { name: 'mirror-in-etc', place: places.etc, registry: 'two.invalid', hosts: `[host."http://${plain}"]\n` },
];

for (const { name, place, registry, hosts } of cases)
  await t.test(`${name}: pulled without a restart`, async (t) => {
    await push(name);
    write(join(place, registry, 'hosts.toml'), hosts);
    t.equal(await outcome(name, `${registry}/${name}:1`), `${name}\n`);
  });

await t.test('an image volume with the pull policy Always is pulled and mounted', async (t) => {
  for (const name of ['volume', 'reader']) await push(name);
  const image = `${plain}/reader:1`;
  const volumeMounts = [{ name: 'data', mountPath: '/data' }];
  const spec = {
    volumes: [{ name: 'data', image: { reference: `${plain}/volume:1`, pullPolicy: 'Always' } }],
    containers: [{ name: 'app', image, command: ['/busybox', 'ls', '/data'], volumeMounts }],
  };
  t.equal(await outcome('volume', image, `--overrides=${JSON.stringify({ apiVersion: 'v1', spec })}`), 'busybox\n');
});

await t.test('a private image is given only to pods that could pull it, also after a restart', async (t) => {
  const registry = `${namespace.address}:5001`;
  const path = join(directory, 'htpasswd');
  // The bcrypt hash of `secret`.
  write(path, 'anna:$2b$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW\n');
  startRegistry('private', { addr: registry }, { htpasswd: { realm: 'private', path } });
  write(join(places.data, registry, 'hosts.toml'), `server = "http://${registry}"\n[host."http://${registry}"]\n`);
  await push('private');
  const image = `${registry}/private:1`;
  const login = async (name: string, password: string): Promise<string> => {
    const credentials = [`--docker-server=${registry}`, '--docker-username=anna', `--docker-password=${password}`];
    await node.kubectl(['create', 'secret', 'docker-registry', name, ...credentials]);
    return `--overrides={"spec":{"imagePullSecrets":[{"name":"${name}"}]}}`;
  };
  t.equal(await outcome('owner', image, await login('right', 'secret')), 'private\n');
  await node.stop();
  await node.start();
  t.match(await outcome('guest', image), needsLogin);
  t.match(
    await outcome('guesser', image, await login('wrong', 'guess')),
    /401|[Uu]nauthorized|authentication required/,
  );
  const never = '--image-pull-policy=Never';
  t.match(await outcome('guest-never', image, never), /not present with pull policy of Never/);
  t.equal(await outcome('colleague', image, never, await login('same', 'secret')), 'private\n', 'without a pull');
});

await t.test("the node's credentials serve every pod, for the images that they match", async (t) => {
  const registry = `${namespace.address}:5001`;
  const [provided, image] = [`${registry}/provided:1`, `${registry}/private:1`];
  await push('provided');
  t.equal(await outcome('provided', provided), 'provided\n');
  t.equal(await outcome('provided-again', provided, '--image-pull-policy=Always'), 'provided\n');
  t.match(JSON.parse(readFileSync(providerRequests, 'utf8')), { image: `${registry}/provided` }, 'asked once');
  t.match(await outcome('unmatched', image), needsLogin);

  write(authFile, JSON.stringify({ auths: { [registry]: { auth: btoa('anna:secret') } } }));
  const wrongSecret = '--overrides={"spec":{"imagePullSecrets":[{"name":"wrong"}]}}';
  t.equal(await outcome('logged-in', image, wrongSecret), 'private\n', "after the pod's own, without a restart");
  t.equal(await outcome('anyone', image, '--image-pull-policy=Never'), 'private\n');
});

await t.test('a registry that stalls holds up neither other pulls nor the deletion of its pods', async (t) => {
  const registry = `${namespace.address}:5002`;
  const program = `require('node:http').createServer((request, response) => {
    const type = 'application/vnd.oci.image.manifest.v1+json';
    response.writeHead(200, { 'content-type': type, 'content-length': 500, 'docker-content-digest': 'sha256:' + 'a'.repeat(64) });
    if (request.method === 'HEAD') return response.end();
    response.write('{');
    console.log('stalled');
    response.on('close', () => console.log('closed'));
  }).listen(5002, () => console.log('listening'))`;
  const server = spawn(...namespace.enter([process.execPath, '-e', program]), { env: { PATH: process.env['PATH'] } });
  t.teardown(() => server.kill());
  let said = '';
  server.stdout.on('data', (text) => {
    said += text;
  });
  await eventually('the registry listens', async () => said.includes('listening'));
  write(join(places.data, registry, 'hosts.toml'), `server = "http://${registry}"\n[host."http://${registry}"]\n`);
  // The second waits for the first, as it wants the same image.
  for (const name of ['stalled', 'queued']) await node.kubectl(['run', name, `--image=${registry}/stalled:1`]);
  await eventually('the pull stalls', async () => said.includes('stalled'));

  await push('meanwhile');
  t.equal(await outcome('meanwhile', `${plain}/meanwhile:1`), 'meanwhile\n');
  for (const name of ['queued', 'stalled']) await node.kubectl(['delete', 'pod', name, '--timeout=90s']);
  await eventually('the pull is cancelled', async () => said.includes('closed'));
  t.notMatch(await node.kubectl(['get', 'events', '--field-selector=involvedObject.name=stalled']), /Warning/);

  said = '';
  await node.kubectl(['run', 'overdue', `--image=${registry}/stalled:1`]);
  await eventually('the pull stalls', async () => said.includes('stalled'));
  await node.kubectl(['patch', 'pod', 'overdue', '-p', '{"spec":{"activeDeadlineSeconds":2}}']);
  await node.kubectl(['wait', '--for=jsonpath={.status.reason}=DeadlineExceeded', 'pod/overdue', '--timeout=45s']);
  await eventually('the pull is cancelled at the deadline', async () => said.includes('closed'));
});

await t.test("k3s's registries.yaml", async (t) => {
  const [guarded, mutual, loggedIn] = [5001, 5444, 5003].map((port) => `${namespace.address}:${port}`);
  startRegistry('mutual', { addr: mutual, tls: { certificate, key, clientcas: [certificate] } });
  startRegistry('second', { addr: loggedIn }, { htpasswd: { realm: 'second', path: join(directory, 'htpasswd') } });
  const closed = `http://${namespace.address}:1`;
  write(
    join(directory, 'registries.yaml'),
    `mirrors:
  docker.io:
    endpoint: ["${closed}", "http://${guarded}/v2/first", "http://${plain}/v2/second"]
  rewritten.invalid:
    endpoint: ["${mutual}"]
    rewrite: {"^team/(.*)": "cache/team/$1", "^old/(.*)": "new/$1"}
  other-host.invalid:
    endpoint: ["http://${loggedIn}"]
  two.invalid:
    endpoint: ["${closed}"]
  "${mutual}":
    endpoint: ["${closed}"]
  unverified.invalid:
    endpoint: ["https://${secure}"]
configs:
  "${guarded}":
    auth: {username: anna, password: secret}
  other-host.invalid:
    auth: {auth: "${btoa('anna:secret')}"}
  "${mutual}":
    tls: {ca_file: registry.crt, cert_file: "${certificate}", key_file: "${key}"}
  "${secure}":
    tls: {insecure_skip_verify: true}
`,
  );
  const restartWith = async (flag: string): Promise<void> => {
    await node.stop();
    node.configure(flag);
    await node.start();
  };
  const names = ['first/library/both', 'second/library/both', 'second/library/last', 'cache/team/app', 'as-it-is'];
  for (const name of names) await push(name);
  await restartWith(`--private-registry=${join(directory, 'registries.yaml')}`);
  const pull = (name: string, image: string) => outcome(name, image, '--image-pull-policy=Always');
  const pulls = {
    'first-mirror': ['both:1', 'first/library/both\n'],
    'last-mirror': ['last:1', 'second/library/last\n'],
    rewritten: ['rewritten.invalid/team/app:1', 'cache/team/app\n'],
    'not-rewritten': ['rewritten.invalid/as-it-is:1', 'as-it-is\n'],
    unverified: ['unverified.invalid/as-it-is:1', 'as-it-is\n'],
    'registry-itself': [`${mutual}/as-it-is:1`, 'as-it-is\n'],
    'own-hosts-file': ['two.invalid/as-it-is:1', 'as-it-is\n'],
    'login-of-other-host': ['other-host.invalid/as-it-is:1', needsLogin],
  };
  await Promise.all(
    Object.entries(pulls).map(async ([name, [image, expected]]) => t.match(await pull(name, image), expected, name)),
  );
  await eventually('the event of a failed pull names what has no effect', async () =>
    /two\.invalid is used instead.*registries\.yaml:6: the rewrite of \^old/.test(
      await node.kubectl(['get', 'events', '--field-selector=involvedObject.name=login-of-other-host']),
    ),
  );
  t.equal(statSync(join(node.dataDir, 'containerd/config.toml')).mode & 0o077, 0, 'the logins are private');

  await restartWith('--disable-default-registry-endpoint');
  const [itself, mirrored] = await Promise.all([
    pull('no-default', `${mutual}/as-it-is:1`),
    pull('only-mirrors', 'rewritten.invalid/as-it-is:1'),
  ]);
  t.match(itself, /connection refused/);
  t.equal(mirrored, 'as-it-is\n');
});
