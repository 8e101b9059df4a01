// A server and two agents get images from each other: imported ones, and pulled ones while the registry is down.

import { execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { imageRelayPath } from '../../../daemon/apimachinery/balsa/image-sharing.ts';
import { pod } from '../../../daemon/apimachinery/testing/objects.ts';
import { ContainerdStore } from '../../../daemon/kubelet/images/containerd-store.ts';
import { containerdStateDir } from '../../../daemon/kubelet/runtime/containerd/containerd.ts';
import { ociArchive, tarOf } from '../../../daemon/kubelet/testing/image-archives.ts';
import { staticBusybox } from '../../../scripts/prerequisites.mjs';
import { write } from '../../harness/files.ts';
import { createTestCluster, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';

requireRoot();
t.setTimeout(900_000);
t.jobs = 1;

const cluster = createTestCluster(t, 3);
const [server, first, second] = cluster.nodes as [TestNode, TestNode, TestNode];
const registryHost = cluster.outside();
const registry = `${registryHost.address}:5000`;
const busybox = readFileSync(staticBusybox()!);

/** Writes the archive of an image that prints `text`. Its layer is larger than any buffer on the way. */
async function archiveOf(name: string, text: string, directory = server.directory): Promise<string> {
  const files = { busybox, filler: randomBytes(3 << 20) };
  const file = join(directory, `${text}.tar`);
  writeFileSync(file, await tarOf(await ociArchive({ name, files, command: ['/busybox', 'echo', '-n', text] })));
  return file;
}

/** Starts a registry with one image, and returns the digest of its manifest. */
async function serve(text: string, port: number): Promise<string> {
  const layout = join(server.directory, text);
  mkdirSync(layout);
  execFileSync('tar', ['-xf', await archiveOf('any:1', text), '-C', layout]);
  const program = join(import.meta.dirname, '../../rigs/power-cuts/registry.ts');
  const command = [process.execPath, '--import=tsx', program, layout, String(port)];
  const child = spawn(...registryHost.enter(command), { stdio: 'ignore' });
  t.teardown(() => void child.kill());
  const address = `${registryHost.address}:${port}`;
  for (const { dataDir } of cluster.nodes)
    write(join(dataDir, 'containerd/certs.d', address, 'hosts.toml'), `server = "http://${address}"\n`);
  await eventually('the registry', () => registryHost.exec(['curl', '-si', '--noproxy', '*', `${address}/v2`]));
  return JSON.parse(readFileSync(join(layout, 'index.json'), 'utf8')).manifests[0].digest;
}

/** Returns what a pod prints, or its status if it cannot get its image. */
async function outcome(name: string, node: TestNode, image: string, { imagePullPolicy = '', ...spec } = {}) {
  const containers = [{ name, image, imagePullPolicy }];
  await server.apply(
    pod(name, { nodeName: node.name, restartPolicy: 'Never', hostNetwork: true, containers, ...spec }),
  );
  return eventually(`pod ${name} ends or lacks its image`, async () => {
    const { status } = JSON.parse(await server.kubectl(['get', 'pod', name, '-o', 'json']));
    if (/Pull/.test(status.containerStatuses?.[0]?.state.waiting?.reason ?? '')) return JSON.stringify(status);
    return status.phase === 'Succeeded' && server.kubectl(['logs', name]);
  });
}

/** Asks the relay with the certificate of the second agent. */
function askRelay(name: string, image: string, rest = {}): Promise<string> {
  const file = (base: string) => join(second.dataDir, 'pki', base);
  const tls = ['--cacert', file('ca.crt'), '--cert', file('kubelet.crt'), '--key', file('kubelet.key')];
  const query = JSON.stringify({ pod: { namespace: 'default', name }, image, ...rest });
  const url = `https://${server.namespace.address}:6443${imageRelayPath}`;
  return second.namespace.exec(['curl', '-sS', '--noproxy', '*', ...tls, '-d', query, url]);
}

await server.start();
const joining = [`--join=${server.namespace.address}`, `--token=${await server.createToken()}`];
await Promise.all([first, second].map((agent) => agent.start(undefined, joining)));

await t.test('a node that missed an import gets its latest build', async (t) => {
  const image = 'localhost/shop:latest';
  const importOnFirst = async (text: string) =>
    server.balsactl('image', 'import', `--node=${first.name}`, await archiveOf(image, text));
  t.match(await importOnFirst('one'), { code: 0, stderr: /^$/ });
  t.equal(await outcome('always', second, image), 'one');

  await importOnFirst('two');
  t.equal(await outcome('again', second, image), 'two');
  t.equal(await outcome('never', server, image, { imagePullPolicy: 'Never' }), 'two');

  await server.balsactlOutput('image', 'import', await archiveOf(image, 'all'));
  await server.balsactlOutput('image', 'import', `--node=${server.name}`, await archiveOf(image, 'canary'));
  t.equal(await outcome('kept', second, image), 'all', "--node leaves the other nodes' imports");

  t.match(await server.balsactl('image', 'remove', `--node=${first.name}`, image), { code: 0 }, 'another node has it');
  t.match(await server.balsactl('image', 'remove', image), { code: 1, stderr: /no node keeps a copy.*add --yes/s });
  await server.balsactlOutput('image', 'remove', image, '--yes');
  t.equal(await server.kubectl(['-n=kube-system', 'get', 'cm/balsa-imported-images', '-o=jsonpath={.data.*}']), '');
});

await t.test('a crashed container restarts with the build that it ran, despite a missed import', async (t) => {
  const image = 'localhost/db:1';
  const importOnFirst = async (text: string) =>
    server.balsactlOutput('image', 'import', `--node=${first.name}`, await archiveOf(image, text));
  const running = (restarts: number) =>
    eventually(`the container runs after ${restarts} restarts`, async () => {
      const [status] = JSON.parse(await server.kubectl(['get', 'pod/db', '-o=json'])).status.containerStatuses;
      return status.state.running && status.restartCount === restarts && status;
    });
  await importOnFirst('old');
  const command = ['/busybox', 'sh', '-c', 'until [ -e /crash ]; do /busybox sleep 0.2; done; exit 1'];
  const containers = [{ name: 'db', image, command }];
  await server.apply(
    pod('db', { nodeName: second.name, hostNetwork: true, terminationGracePeriodSeconds: 1, containers }),
  );
  const { imageID } = await running(0);

  await importOnFirst('new');
  // The session may end with the container.
  await server.tryKubectl(['exec', 'db', '--', '/busybox', 'touch', '/crash']);
  t.equal((await running(1)).imageID, imageID);
  await server.kubectl(['delete', 'pod/db', '--wait=false']);
});

await t.test("a server's images directory counts for all nodes, and an agent's for itself", async (t) => {
  await archiveOf('localhost/of-server:1', 'preloaded', join(server.dataDir, 'images'));
  await archiveOf('localhost/of-agent:1', 'claimed', join(first.dataDir, 'images'));
  await eventually('both imports', async () =>
    /of-agent.*yes\n.*of-server.*yes/.test(await server.balsactlOutput('image', 'list')),
  );
  t.equal(await outcome('of-server', second, 'localhost/of-server:1'), 'preloaded');
  t.match(await outcome('of-agent', second, 'localhost/of-agent:1'), /an agent's tags count only on that agent/);
});

await t.test('while the registry is down', async (t) => {
  const [digest, privateDigest] = await Promise.all([serve('public', 5000), serve('private', 5001)]);
  const privateRegistry = `${registryHost.address}:5001`;
  const [tagged, pinned, secret] = [`${registry}/a:1`, `${registry}/b@${digest}`, `${privateRegistry}/c:1`];
  const login = [`--docker-server=${privateRegistry}`, '--docker-username=anna', '--docker-password=secret'];
  await server.kubectl(['create', 'secret', 'docker-registry', 'login', ...login]);
  const began = Date.now();
  const withLogin = { imagePullSecrets: [{ name: 'login' }] };
  t.equal(await outcome('pull-tagged', server, tagged), 'public');
  t.equal(await outcome('pull-pinned', first, pinned), 'public');
  t.equal(await outcome('pull-private', server, secret, withLogin), 'private');

  const [patched, unpulled] = [`${registry}/patched:1`, `${registry}/unpulled:1`];
  for (const image of [patched, unpulled])
    await server.balsactlOutput('image', 'import', `--node=${server.name}`, await archiveOf(image, 'patched'));
  t.equal(await outcome('unpatched', first, patched), 'public', 'the registry comes before an import with --node');

  const store = new ContainerdStore(join(containerdStateDir(server.dataDir, server.runDir), 'containerd.sock'), '');
  t.teardown(() => store.close());
  t.ok(await store.hasPulledSince(`${registry}/a`, began), 'a registry that delivers is not taken for a silent one');
  t.notOk(await store.hasPulledSince(`${registry}/b`, began));

  const rules = 'type filter hook input priority 0; tcp dport 5000 drop; tcp dport 5001 reject with tcp reset;';
  await registryHost.exec(['nft', `table ip outage { chain input { ${rules} }; }`]);
  t.equal(await outcome('pinned', second, pinned), 'public', "an agent's image is taken by its digest");
  t.equal(await outcome('tagged', second, tagged), 'public');
  const events = await server.kubectl(['get', 'events', '--field-selector=involvedObject.name=tagged']);
  t.notMatch(events, /Failed/, 'the copy does not wait until the pull has timed out');

  t.equal(await outcome('unpulled', second, unpulled), 'patched');

  t.match(await outcome('no-login', second, secret), /a login that this pod lacks/);
  t.equal(await outcome('login', second, secret, withLogin), 'private');
  t.match(await outcome('still-no-login', second, secret), /ImagePull/, 'the copy is private too');
  t.match(await outcome('fresh', second, secret, { ...withLogin, imagePullPolicy: 'Always' }), /ImagePull/);

  const blob = { node: server.name, digest: privateDigest };
  const uid = await server.kubectl(['get', 'secret/login', '-o=jsonpath={.metadata.uid}']);
  t.match(await askRelay('login', secret, { blob, logins: [] }), /schemaVersion/);
  t.match(
    await askRelay('no-login', secret, { blob, logins: [`secret:${uid}`] }),
    /no such image that this pod may use/,
  );
  t.match(await askRelay('tagged', tagged, { blob }), /no part of/);
  t.match(await askRelay('tagged', secret), /only the images of the pods/, 'an image that its pod does not name');
  t.match(await askRelay('pull-private', secret), /only the images of the pods/, "another node's pod");
});

await t.test('--copy-images=false leaves a node to its own images and the registry', async (t) => {
  const image = `${registry}/switched-off:1`;
  await second.stop();
  await second.start(undefined, ['--copy-images=false']);
  await server.balsactlOutput('image', 'import', `--node=${server.name}`, await archiveOf(image, 'off'));
  t.match(await outcome('switched-off', second, image, { imagePullPolicy: 'Never' }), /ErrImageNeverPull/);
});

await t.test('a node that leaves hands on the images that only it has', async (t) => {
  const image = 'localhost/nightly:1';
  await server.balsactlOutput('image', 'import', `--node=${first.name}`, await archiveOf(image, 'report'));
  await t.rejects(first.balsad('leave'), /add --yes/, 'an image that only the agent vouches for is not copied');
  t.match(await first.balsad('leave', '--yes'), 'no other node has these imported images: localhost/of-agent:1');
  t.equal(await outcome('nightly', server, image), 'report');
});
