import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { eventuallyMatches, eventuallyWithin } from '../../../daemon/lib/testing/eventually.ts';
import { joinFlags } from '../../harness/cluster.ts';
import { TestEtcd } from '../../harness/test-etcd.ts';
import { createTestCluster, requireRoot, type TestNode } from '../../harness/test-node.ts';

/** A cluster moves to an etcd of three members with client certificates, grows, survives failures, and moves back. */
requireRoot();
t.setTimeout(900_000);
t.jobs = 1;

const cluster = createTestCluster(t, 3);
const [first, second, agent] = cluster.nodes as [TestNode, TestNode, TestNode];
const etcdHost = cluster.outside();
const etcd = new TestEtcd(etcdHost, 3);
t.teardown(() => etcd.destroy());
await etcd.secure();
for (const server of [first, second]) server.configure('--role=server');

const timeoutMs = 180_000;
const until = eventuallyWithin(timeoutMs);
const logOf = (node: TestNode): string => readFileSync(node.log, 'utf8');
const ctl = (node: TestNode, ...args: string[]) => node.balsactl(`--server=${node.namespace.address}`, ...args);
const get = (node: TestNode, path: string, ...what: string[]) =>
  node.kubectl(['get', ...what, '-o', `jsonpath=${path}`]);
const passwordAt = async (node: TestNode) => atob(await get(node, '{.data.password}', 'secret', 'db'));
const holderAt = (node: TestNode) =>
  get(node, '{.spec.holderIdentity}', 'lease', '-n', 'kube-system', 'kube-controller-manager');
const health = (node: TestNode, path: string) =>
  node.namespace.exec(['curl', '-sk', '-m', '20', `https://127.0.0.1:6443/${path}`]);
const moved = join(first.directory, 'for-etcd.snapshot');

let namespaces = 0;
/** A controller gives each namespace its service account. */
async function controllersRun(node: TestNode): Promise<void> {
  const name = `n${namespaces++}`;
  await until('a write', () =>
    node.kubectl(['create', 'namespace', name]).catch(() => node.kubectl(['get', 'ns', name])),
  );
  await until('the controllers run', () => node.kubectl(['get', 'serviceaccount', 'default', '-n', name]));
}

await t.test('a server never starts on another store than that of its cluster', async (t) => {
  etcd.start();
  await first.start(timeoutMs);
  await first.kubectl(['create', 'secret', 'generic', 'db', '--from-literal=password=correct-horse']);
  await first.stop();
  await t.rejects(first.start(timeoutMs, etcd.flags), /embedded store .*remove the option.*--move-to-etcd/);
  t.match(await first.balsad('--move-to-etcd', moved), /holds the cluster at revision \d+/);
  await t.rejects(first.start(timeoutMs), /is stored in an external etcd: start with --store-endpoints/);
  await t.rejects(first.start(timeoutMs, etcd.flags), /is empty: restore the file of balsad --move-to-etcd/);
  t.equal((await etcd.etcdctl('get', '', '--from-key')).trim(), '', 'nothing was written');
});

await t.test('it waits for etcd, can be stopped meanwhile, and finds its data there', async (t) => {
  await etcd.restore(moved);
  const waiting = t.rejects(first.start(timeoutMs, etcd.flags), /ended with 0 before it was Ready/);
  await eventuallyMatches(t, () => logOf(first), /waiting for etcd \(.*ECONNREFUSED/);
  t.equal(await first.stop(), 0);
  await waiting;
  etcd.start();
  await first.start(timeoutMs, etcd.flags);
  t.equal(await passwordAt(first), 'correct-horse');
  await controllersRun(first);
  t.match(await etcd.etcdctl('get', '--keys-only', '/registry/namespaces/n0'), 'n0');
});

await t.test('a second server joins, and the keys are rotated without showing in etcd', async (t) => {
  await t.rejects(second.start(timeoutMs, etcd.flags), /holds another Balsa cluster. To add this server/);
  const token = (await ctl(first, 'token', 'create', '--role=server')).stdout.trim();
  const joining = [`--join=${first.namespace.address}`, `--token=${token}`];
  await t.rejects(second.start(timeoutMs, joining), /join with the --store-endpoints of its servers/);
  await second.start(timeoutMs, [...joining, ...etcd.flags]);
  t.match(await ctl(second, 'secrets-encrypt', 'rotate'), { code: 0 });
  t.match(await ctl(second, 'ca', 'rotate'), { code: 0 });
  t.equal(await passwordAt(first), 'correct-horse');

  const file = join(etcd.directory, 'as-read.snapshot');
  await etcd.etcdctl('snapshot', 'save', file);
  const all = readFileSync(file, 'latin1');
  const { keys } = JSON.parse(readFileSync(join(second.dataDir, 'pki/secrets-keys.json'), 'utf8'));
  const pemInSecret = btoa('-----BEGIN PRIVATE KEY--');
  for (const secret of ['PRIVATE KEY', pemInSecret, btoa('correct-horse'), ...keys.map(({ secret }) => secret)])
    t.notOk(all.includes(secret));
  await agent.start(timeoutMs, await joinFlags(first));
});

await t.test("balsactl says what is etcd's, and does the rest", async (t) => {
  const refusals = [
    [['member', 'list'], /etcdctl member/],
    [['member', 'remove', second.name], /etcdctl member/],
    [['snapshot', 'save', join(first.directory, 'none')], /etcdctl snapshot save/],
    [['snapshot', 'list'], /etcdctl snapshot save/],
  ] as const;
  for (const [args, stderr] of refusals) t.match(await ctl(first, ...args), { code: 1, stderr });
  const { stdout } = await ctl(second, 'status');
  t.match(stdout, /external etcd, healthy.*\n.*defragmentation are managed with etcdctl/);
  t.match(stdout, new RegExp(`^${first.name} +leader +`, 'm'));
  const { revision } = JSON.parse((await ctl(second, 'compact', '--yes', '-o', 'json')).stdout);
  await t.rejects(etcd.etcdctl('get', '/', `--rev=${revision - 1}`), /compacted/);
});

await t.test('the servers leave a member of etcd that hangs', async () => {
  etcd.signal(0, 'SIGSTOP');
  await controllersRun(second);
  etcd.signal(0, 'SIGCONT');
  await until('the first leads', async () => (await ctl(second, 'leader', 'transfer', first.name)).code === 0);
});

await t.test('a leader that loses etcd is not ready and stops, and then another leads', async (t) => {
  const timeOf = (node: TestNode, message: string): string =>
    JSON.parse(
      logOf(node)
        .split('\n')
        .findLast((line) => line.includes(message)) ?? '{}',
    ).time;
  await first.namespace.exec(['ip', 'route', 'add', 'blackhole', etcdHost.address]);
  await eventuallyMatches(t, () => health(first, 'readyz'), /\[-\]etcd-readiness failed/);
  t.equal(await health(first, 'livez'), 'ok');
  await until('the Lease moves', async () => (await holderAt(second)).startsWith(`${second.name}_`));
  await controllersRun(second);
  t.ok(timeOf(first, 'no longer leading') < timeOf(second, 'leading: starting'));
  const since = Date.now();
  await until(
    'the agent writes through the other server',
    async () =>
      Date.parse(await get(second, '{.spec.renewTime}', 'lease', '-n', 'kube-node-lease', agent.name)) > since - 10_000,
  );
  await first.namespace.exec(['ip', 'route', 'del', 'blackhole', etcdHost.address]);
  await eventuallyMatches(t, () => health(first, 'readyz'), /^ok$/);
  await agent.kill();
});

const backup = join(etcd.directory, 'backup.snapshot');

await t.test('the leader is removed', async (t) => {
  t.match(await ctl(first, 'node', 'remove', second.name), { code: 0 });
  t.match(await holderAt(first), `${first.name}_`);
  await second.kill();
  await t.rejects(second.start(timeoutMs, etcd.flags), /removed from its cluster|left its cluster/);
  await etcd.etcdctl('snapshot', 'save', backup);
});

await t.test('an etcd that has lost its data is not used, and one that was restored ends the server', async (t) => {
  await first.kubectl(['create', 'configmap', 'after-the-backup']);
  await etcd.wipe();
  etcd.start();
  await until('it is refused', async () => /does not hold this cluster/.test((await ctl(first, 'status')).stdout));
  t.equal((await etcd.etcdctl('get', '', '--from-key')).trim(), '', 'nothing was written');
  await etcd.restore(backup);
  etcd.start();
  await eventuallyMatches(t, () => logOf(first), /^balsad: etcd has gone back from revision/m);
  await first.kill();
});

await t.test("etcd's snapshot is the way back to the embedded store", async (t) => {
  const here = [`--data-dir=${first.dataDir}`, `--node-name=${first.name}`, `--node-ip=${first.namespace.address}`];
  t.match(await first.balsactl('snapshot', 'restore', backup, '--replace', '--role=server', ...here), { code: 0 });
  await t.rejects(first.start(timeoutMs, ['--pod-cidr=10.50.0.0/16']), /Start with --pod-cidr 10.244.0.0\/16/);
  await first.start(timeoutMs);
  t.equal(await passwordAt(first), 'correct-horse');
  await controllersRun(first);
});
