// The owner's mistakes on a server and an agent, and the ways back through the trash.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import t from 'tap';
import { eventuallyMatches } from '../../../daemon/lib/testing/eventually.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { createRepository } from '../../harness/restic-repository.ts';
import { eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';
import {
  claim,
  deploymentWithClaim,
  inVolume,
  localPathClass,
  manifestOf,
  mountFileSystem,
  volumeOf,
  writeOddFiles,
} from '../../harness/volumes.ts';
import { createServerAndHiddenAgent } from '../network/matrix/nat-networks.ts';

requireRoot();
t.setTimeout(900_000);

const { server, agent, joinAddress } = createServerAndHiddenAgent(t);
const smallDisk = mountFileSystem(t, 'ext4', 64);
await server.start(180_000, ['--disable=ingress']);
agent.configure(`--join=${joinAddress}`, `--token=${await server.createToken()}`);
await agent.start(180_000);

const balsactl = server.balsactlOutput;
const trash = async (...args: string[]) => JSON.parse(await balsactl('volume', 'trash', ...args, '-o', 'json'));
const backups = async (name: string) => JSON.parse(await balsactl('volume', 'backups', name, '-o', 'json'));
const on = (node: TestNode) => ({ 'volume.kubernetes.io/selected-node': node.name });
const remove = (name: string) => server.kubectl(['delete', `deployment/${name}`, `pvc/${name}`]);

await t.test('a Helm release comes back with its files, by a rename, and Helm can upgrade it', async (t) => {
  const chart = join(server.directory, 'chart');
  mkdirSync(join(chart, 'templates'), { recursive: true });
  writeFileSync(join(chart, 'Chart.yaml'), JSON.stringify({ apiVersion: 'v2', name: 'shop', version: '1.0.0' }));
  const objects = [
    { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'ClusterRole', metadata: { name: 'shop' } },
    claim('shop'),
    deploymentWithClaim('shop', { prefers: agent }),
  ];
  for (const [index, object] of objects.entries())
    writeFileSync(join(chart, `templates/${index}.yaml`), JSON.stringify(object));
  const helm = (...args: string[]) => server.kubectl(args, { program: join(fetched.helm(), 'helm') });
  await helm('install', 'shop', chart);
  await inVolume(server, 'shop', 'true');
  const before = await volumeOf(server, 'shop');
  writeOddFiles(before.path);
  const [files, inode] = [manifestOf(before.path), statSync(before.path).ino];
  await server.kubectl(['create', 'configmap', 'unrelated']);

  await helm('uninstall', 'shop', '--wait');
  await server.kubectl(['delete', 'configmap', 'unrelated']);
  t.match(await balsactl('undo', 'release/shop', '--yes'), /^persistentvolumeclaim\/shop restored$/m);

  const after = await volumeOf(server, 'shop');
  t.strictSame(manifestOf(after.path), files);
  t.equal(statSync(after.path).ino, inode);
  t.equal(await inVolume(server, 'shop', 'cat plain'), 'plain\n');
  t.equal(
    await server.kubectl(['get', 'clusterrole', 'shop', '-o', 'name']),
    'clusterrole.rbac.authorization.k8s.io/shop\n',
  );
  await t.rejects(server.kubectl(['get', 'configmap', 'unrelated']), /not found/);
  t.match(await helm('upgrade', 'shop', chart), /REVISION: 2/);
  t.strictSame(await trash(), []);
});

await t.test('a new claim begins empty, and a restore without a repository gives it the old files', async (t) => {
  await server.apply(localPathClass('sized', { enforceSize: 'true' }));
  const objects = [
    claim('db', { size: '16Mi', storageClassName: 'sized', annotations: on(server) }),
    deploymentWithClaim('db'),
  ];
  await server.apply(...objects);
  await inVolume(server, 'db', 'echo first > rows');
  await remove('db');
  await server.apply(...objects);
  t.equal(await inVolume(server, 'db', 'ls; echo second > rows'), '');

  await balsactl('volume', 'restore', 'db', '--yes');
  t.equal(await inVolume(server, 'db', 'cat rows'), 'first\n');

  const entries = await trash('db');
  t.strictSame(
    entries.map(({ trashCause }) => trashCause),
    ['Replaced'],
  );
  await balsactl('volume', 'restore', 'db', '--from-trash', entries[0].id, '--yes');
  t.equal(await inVolume(server, 'db', 'cat rows'), 'second\n');
});

await t.test('a claim that was created again on another node gets the old files by undo', async (t) => {
  await server.apply(claim('wiki', { annotations: on(server) }), deploymentWithClaim('wiki'));
  await inVolume(server, 'wiki', 'echo pages > rows');
  await remove('wiki');
  await server.apply(claim('wiki', { annotations: on(agent) }), deploymentWithClaim('wiki'));
  await inVolume(server, 'wiki', 'true');

  await balsactl('undo', 'pvc/wiki', '--yes');
  t.equal(await inVolume(server, 'wiki', 'cat rows'), 'pages\n');
});

await t.test('plain files are copied into a claim whose size is enforced', async (t) => {
  await remove('wiki');
  await server.apply(
    claim('wiki', { size: '16Mi', storageClassName: 'sized', annotations: on(server) }),
    deploymentWithClaim('wiki'),
  );
  await inVolume(server, 'wiki', 'true');

  await balsactl('volume', 'restore', 'wiki', '--yes');
  t.match(await inVolume(server, 'wiki', 'cat rows; grep " /data " /proc/mounts'), /^pages\n.* xfs /);
  await remove('wiki');
  for (const { id } of await trash('wiki')) await balsactl('volume', 'erase', id, '--yes');
});

await t.test('an erased entry is gone with its image, and an undo without files creates nothing', async (t) => {
  const images = join(dirname((await volumeOf(server, 'db')).path), '.balsa-images');
  await remove('db');
  const entries = await trash('db');
  t.strictSame(
    entries.map(({ trashCause }) => trashCause),
    ['Deleted', 'Replaced'],
  );
  t.match(await server.balsactl('volume', 'erase', entries[0].id), { code: 1, stderr: /--yes/ });
  t.equal(readdirSync(images).length, 2);

  for (const { id } of entries) await balsactl('volume', 'erase', id, '--yes');
  t.strictSame(readdirSync(images), []);
  t.match(await server.balsactl('undo', 'pvc/db', '--yes'), { code: 1, stderr: /neither the trash nor a backup/ });
  await t.rejects(server.kubectl(['get', 'pvc', 'db']), /not found/);
});

await t.test("a namespace's next user gets nothing of the last one's", async (t) => {
  const inTeam = (object) => ({ ...object, metadata: { ...object.metadata, namespace: 'team' } });
  await server.kubectl(['create', 'namespace', 'team']);
  await server.apply(inTeam(claim('notes')), inTeam(deploymentWithClaim('notes')));
  await server.kubectl(['rollout', 'status', '-n', 'team', 'deployment/notes']);
  await server.kubectl(['exec', '-n', 'team', 'deployment/notes', '--', 'sh', '-c', 'echo secret > /data/notes']);
  await server.kubectl(['delete', 'namespace', 'team']);
  const [entry] = await trash('-n', 'team');
  t.equal(entry.origin, 'earlier namespace');

  await server.kubectl(['create', 'namespace', 'team']);
  await server.kubectl(['create', 'serviceaccount', 'eve', '-n', 'team']);
  const binding = ['--clusterrole=admin', '--serviceaccount=team:eve'];
  await server.kubectl(['create', 'rolebinding', 'eve', '-n', 'team', ...binding]);
  const config = JSON.parse(await server.kubectl(['config', 'view', '--raw', '-o', 'json']));
  config.users[0].user = { token: (await server.kubectl(['create', 'token', 'eve', '-n', 'team'])).trim() };
  const kubeconfig = join(server.directory, 'eve.kubeconfig');
  writeFileSync(kubeconfig, JSON.stringify(config));
  const asEve = (...args: string[]) => server.balsactl(`--kubeconfig=${kubeconfig}`, 'volume', ...args, '-n', 'team');

  t.strictSame(JSON.parse((await asEve('trash', '-o', 'json')).stdout), []);
  t.match(await asEve('restore', 'notes', '--into', 'notes'), { code: 1, stderr: /the trash has no files/ });
  t.match(await asEve('erase', entry.id, '--yes'), { stderr: /has no entry/ });
  const dataSourceRef = { apiGroup: 'balsa.io', kind: 'VolumeBackup', name: entry.id };
  await server.apply(
    inTeam(claim('guess', { dataSourceRef, annotations: { 'volume.kubernetes.io/selected-node': entry.node } })),
  );
  const events = () => server.kubectl(['get', 'events', '-n', 'team', '--field-selector=reason=RestoreFailed']);
  await eventuallyMatches(t, events, /has no entry \w+ of this namespace/);
  await server.kubectl(['delete', 'pvc', 'guess', '-n', 'team']);

  await balsactl('volume', 'restore', 'notes', '-n', 'team', '--into', 'notes');
  t.strictSame(await trash('notes', '-n', 'team'), [], "an administrator's restore takes the entry");
});

await t.test('the oldest entry gives way before its disk is reported, and the others stay', async (t) => {
  await server.apply(localPathClass('small', { path: join(smallDisk, 'volumes') }));
  for (const name of ['older', 'newer']) {
    await server.apply(claim(name, { storageClassName: 'small', annotations: on(server) }), deploymentWithClaim(name));
    await inVolume(server, name, 'head -c 15000000 /dev/zero > zeros');
    await remove(name);
    t.equal((await trash(name)).length, 1);
  }

  execFileSync('fallocate', ['-l', '22M', join(smallDisk, 'filler')]);
  await eventually('the older entry has gone', async () => (await trash('older')).length === 0, 60_000, 1000);
  await balsactl('undo', 'pvc/newer', '--yes');
  t.equal(statSync(join((await volumeOf(server, 'newer')).path, 'zeros')).size, 15_000_000);
});

await t.test('with backups on, the last writes of a deleted claim outlive the trash', async (t) => {
  const [repository, password] = [join(server.directory, 'repository'), 'correct-horse'];
  createRepository(repository, password);
  const file = join(server.directory, 'backup.yaml');
  writeFileSync(file, JSON.stringify({ repository, password, schedule: '0 0 29 2 *' }));
  await balsactl('config', 'set', `backup-config=${file}`);

  const names = ['on-server', 'on-agent'];
  for (const [index, name] of names.entries())
    await server.apply(claim(name, { annotations: on([server, agent][index]) }), deploymentWithClaim(name));
  for (const name of names) {
    await inVolume(server, name, `echo ${name} > rows`);
    await remove(name);
  }
  for (const name of names) {
    const [entry] = await trash(name);
    const isBackedUp = async () => (await backups(name)).some(({ operation }) => operation === entry.id);
    await eventually(`${name} is backed up`, isBackedUp, 180_000, 2000);
    await balsactl('volume', 'erase', entry.id, '--yes');
    await balsactl('volume', 'restore', name, '--into', name);
    t.equal(readFileSync(join((await volumeOf(server, name)).path, 'rows'), 'utf8'), `${name}\n`);
  }
});
