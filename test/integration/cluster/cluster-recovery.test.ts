import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { createTestNodes, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';

/** Three servers lose their quorum, and the survivor becomes the cluster. */
requireRoot();
t.setTimeout(900_000);
t.jobs = 1;

const [first, survivor, third] = createTestNodes(t, 3, '--role=server') as [TestNode, TestNode, TestNode];
const startTimeoutMs = 240_000;

const balsactl = (node: TestNode, ...args: string[]) =>
  node.balsactlOutput(`--server=${node.namespace.address}`, ...args);

async function joinAsServer(node: TestNode, server: TestNode): Promise<void> {
  const token = (await balsactl(server, 'token', 'create', '--role=server')).trim();
  await node.start(startTimeoutMs, [`--join=${server.namespace.address}`, `--token=${token}`]);
}

const passwordAt = async (node: TestNode): Promise<string> =>
  atob((await balsactl(node, 'get', 'secret', 'db', '-o', 'jsonpath={.data.password}')).trim());

await t.test('a new cluster takes snapshots by itself', async (t) => {
  await first.start(startTimeoutMs);
  await first.kubectl(['create', 'secret', 'generic', 'db', '--from-literal=password=correct-horse']);
  for (const node of [survivor, third]) await joinAsServer(node, first);
  const listed = await eventually('a snapshot is there', async () => {
    const listed = JSON.parse(await balsactl(survivor, 'snapshot', 'list', '-o', 'json'));
    return listed.snapshots.length > 0 && listed;
  });
  t.match(listed.schedule, { everySeconds: 43_200, keep: 7 });
  await balsactl(first, 'snapshot', 'schedule', '--off');
});

/** The Secret as etcd's clients get it. */
async function stored(node: TestNode): Promise<string> {
  const pki = join(node.dataDir, 'pki/etcd');
  const client = join(pki, 'healthcheck-client');
  const tls = ['--cacert', join(pki, 'ca.crt'), '--cert', `${client}.crt`, '--key', `${client}.key`];
  const request = JSON.stringify({ key: btoa('/registry/secrets/default/db') });
  const reply = await node.namespace.exec(['curl', '-sS', ...tls, '-d', request, 'https://127.0.0.1:2379/v3/kv/range']);
  return atob(JSON.parse(reply).kvs[0].value);
}

await t.test('Secrets are encrypted, and one command rotates the key on all servers', async (t) => {
  t.match(await stored(third), /^k8s:enc:aesgcm:v1:balsa-1-/);
  t.equal(await passwordAt(third), 'correct-horse', 'the key came with the join');
  t.match(await balsactl(third, 'secrets-encrypt', 'rotate'), /all Secrets are encrypted with it\n$/);
  t.match(await stored(first), /^k8s:enc:aesgcm:v1:balsa-2-/);
  t.equal(await passwordAt(first), 'correct-horse');
  t.match(await balsactl(first, 'secrets-encrypt', 'status'), /^Encryption of Secrets: enabled$/m);
  const report = await balsactl(first, 'snapshot', 'save', join(first.directory, 'rotated.snapshot'), '-o', 'json');
  t.match(JSON.parse(report), { hasSecretsKey: true });
  t.notMatch(report, JSON.parse(readFileSync(join(first.dataDir, 'pki/secrets-keys.json'), 'utf8')).keys[0].secret);
});

await t.test('status shows a server that has lost the key, and a rotation gives it back', async (t) => {
  await third.stop();
  rmSync(join(third.dataDir, 'pki/secrets-keys.json'));
  await third.start(startTimeoutMs);
  const failing = new RegExp(`^${third.name} +storage-readable +secrets "default/db" cannot be decrypted`, 'm');
  const { code } = await eventually('the check is shown', async () => {
    const result = await first.balsactl('status');
    return failing.test(result.stdout) && result;
  });
  t.equal(code, 1);
  await balsactl(first, 'secrets-encrypt', 'rotate');
  t.equal(await passwordAt(third), 'correct-horse');
  await eventually('all is well', async () => (await first.balsactl('status')).code === 0);
});

await t.test('a reset is refused while the others have a quorum, and a rotation while a server is down', async (t) => {
  await passwordAt(survivor);
  await t.rejects(survivor.balsad('--cluster-reset'), /balsad is already running here/);
  await survivor.stop();
  await first.kubectl(['create', 'configmap', 'while-it-was-away']);
  await t.rejects(balsactl(first, 'secrets-encrypt', 'rotate'), new RegExp(`${survivor.name} does not answer`));
  await t.rejects(survivor.balsad('--cluster-reset'), /is in a cluster that has a quorum/);
  await survivor.start(startTimeoutMs);
});

async function worksWithoutQuorum(t: Test, file: string): Promise<void> {
  const { code, stdout, stderr } = await eventually('status names the cause', async () => {
    const result = await survivor.balsactl(`--server=${survivor.namespace.address}`, 'status');
    return result.stdout.includes('no leader') && result;
  });
  t.equal(code, 1);
  t.match(stdout, new RegExp(`^${first.name} .*does not answer`, 'm'));
  t.match(stderr, 'balsad --cluster-reset');
  t.match(await balsactl(survivor, 'snapshot', 'save', join(survivor.directory, file)), /Cluster keys: +included/);
  t.match(await balsactl(survivor, 'snapshot', 'list'), /\.snapshot /);
  t.match(await balsactl(survivor, 'daemon', 'logs'), /control API serving/);
}

await t.test('status, snapshots and logs need no quorum, also after a restart', async (t) => {
  await Promise.all([first.kill(), third.kill()]);
  await worksWithoutQuorum(t, 'running.snapshot');
  const health = (path: string) => survivor.namespace.exec(['curl', '-sk', `https://127.0.0.1:6443/${path}`]);
  await eventually('it is not ready', async () => (await health('readyz')).includes('[-]etcd-readiness failed'));
  t.equal(await health('livez'), 'ok');
  const metrics = await survivor.kubectl(['get', '--raw', '/metrics']);
  t.match(metrics, /^etcd_server_has_leader 0$/m);
  t.match(metrics, /^etcd_disk_wal_fsync_duration_seconds_bucket/m);
  t.equal(await survivor.stop(), 0, 'its shutdown does not time out');
  const waiting = t.rejects(survivor.start(startTimeoutMs), /before it was Ready/);
  await worksWithoutQuorum(t, 'restarted.snapshot');
  t.equal(await survivor.stop(), 0, 'a server that is not Ready stops in order');
  await waiting;
});

await t.test('the survivor becomes a cluster of one, with all its data', async (t) => {
  const said = await survivor.balsad('--cluster-reset');
  t.ok(existsSync(/A snapshot is in (\S+),/.exec(said)![1]!), said);
  await survivor.start(startTimeoutMs);
  const { members } = JSON.parse(await balsactl(survivor, 'status', '-o', 'json'));
  t.match(members, { length: 1, 0: { name: survivor.name, isLeader: true } });
  t.equal(await passwordAt(survivor), 'correct-horse');
  await survivor.kubectl(['label', 'configmap', 'while-it-was-away', 'written=after']);
  t.match(await balsactl(survivor, 'snapshot', 'list', '-o', 'json'), /"everySeconds": ?0/, 'and its settings');
});

await t.test('the old members come back together, and are told what to do', async (t) => {
  // On a slow machine one may get as far as Ready before it hears of the reset.
  await Promise.allSettled([first, third].map((node) => node.start(startTimeoutMs)));
  for (const node of [first, third]) {
    const told = /reset or restored on .*balsad rejoin/;
    await eventually('it is told', async () => told.test(readFileSync(node.log, 'utf8')));
    await node.kill();
  }
  await t.rejects(third.start(), /left its cluster on .*reset or restored/);
  t.match(await survivor.kubectl(['get', 'configmap', '-l', 'written=after']), 'while-it-was-away');
  const said = await third.balsad(
    'rejoin',
    survivor.namespace.address,
    `--token=${await survivor.createToken('server')}`,
  );
  t.ok(existsSync(join(/old store and keys are in (\S+)\. /.exec(said)![1]!, 'store/member.json')), said);
  await third.start(startTimeoutMs);
  t.equal(await passwordAt(third), 'correct-horse', 'one of them joins again');
});

await t.test('a restore keeps what it replaces', async (t) => {
  const here = [`--data-dir=${survivor.dataDir}`, `--node-name=${survivor.name}`, '--role=server'];
  const restore = ['snapshot', 'restore', join(survivor.directory, 'restarted.snapshot'), '--replace', ...here];
  restore.push(`--node-ip=${survivor.namespace.address}`, '-o', 'json');
  await t.rejects(balsactl(survivor, ...restore), /balsad is running with .*: stop it first/);
  await Promise.all([survivor.kill(), third.kill()]);
  const { keptIn } = JSON.parse(await balsactl(survivor, ...restore));
  for (const kept of ['store/member.json', 'pki/ca.key', 'cluster.json']) t.ok(existsSync(join(keptIn, kept)), kept);
  await survivor.start(startTimeoutMs);
  t.equal(await passwordAt(survivor), 'correct-horse');
  t.notMatch(await survivor.kubectl(['get', 'configmap', '-l', 'written=after']), 'while-it-was-away');
});
