import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statfsSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { readPair } from '../../../daemon/pki/pki.ts';
import { issue } from '../../../daemon/transport/tls/certificate.ts';
import { runCommand } from '../../harness/commands.ts';
import { createRepository } from '../../harness/restic-repository.ts';
import { createTestNode, eventually, requireRoot } from '../../harness/test-node.ts';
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
import { restoreCommandsIn } from '../../rigs/backups/printed-commands.ts';

/** Backups and restores of a volume with the real restic, as the administrator and as a namespace's user. */
requireRoot();
t.setTimeout(600_000);

const node = createTestNode(t, '--disable=ingress');
const disk = mountFileSystem(t, 'ext4', 160, join(node.dataDir, 'local-path'));
const xfs = mountFileSystem(t, 'xfs', 300);
const [repository, password] = [join(node.directory, 'repository'), 'correct-horse'];
const env = { ...process.env, RESTIC_REPOSITORY: repository, RESTIC_PASSWORD: password };
const restic = (...args: string[]) => execFileSync('restic', ['--no-cache', ...args], { env, encoding: 'utf8' });
createRepository(repository, password);
writeFileSync(join(node.directory, 'backup.yaml'), JSON.stringify({ repository, password, keep: 'all' }));
await node.start(90_000, [`--backup-config=${join(node.directory, 'backup.yaml')}`]);

/** No scheduled backup gets in the way. */
const annotations = { 'balsa.io/backup': 'false' };
async function volume(...args: string[]) {
  const { code, stdout, stderr } = await node.balsactl('volume', ...args, '-o', 'json');
  if (code !== 0) throw new Error(`volume ${args.join(' ')}: ${stderr}\n${node.tail(15)}`);
  return JSON.parse(stdout);
}
const podUid = () => node.kubectl(['get', 'pods', '-o', 'jsonpath={.items[*].metadata.uid}']);
const failuresIn = (namespace: string) =>
  node.kubectl(['get', 'events', '-n', namespace, '--field-selector=reason=RestoreFailed']);

/** Saves a snapshot with these tags, and returns its ID. */
const forge = (tags: string): string =>
  /snapshot (\w+) saved/.exec(
    restic('backup', '--tag', `balsa=volume,cluster=other,volume=other,${tags}`, join(path, 'deep')),
  )[1];

/** A claim that needs no pod to be filled. */
const claimFrom = (name: string, id: string) => ({
  ...claim(name, { dataSourceRef: { apiGroup: 'balsa.io', kind: 'VolumeBackup', name: id } }),
  metadata: { name, annotations: { ...annotations, 'volume.kubernetes.io/selected-node': node.name } },
});

let path: string;
let original: string[];
let backup: { id: string };

await t.test('plain restic reads a backup', async (t) => {
  await node.apply(claim('db', { annotations }), deploymentWithClaim('db'));
  await inVolume(node, 'db', 'true');
  ({ path } = await volumeOf(node, 'db'));
  writeOddFiles(path);
  execFileSync('sh', ['-ec', 'mknod device c 1 3; setfattr -n user.root -v 1 .; setfacl -m u:77:rx .'], { cwd: path });
  chownSync(path, 999, 998);
  chmodSync(path, 0o2750);
  original = manifestOf(path);
  const locks = () => readdirSync(join(repository, 'locks')).filter((name) => name.length === 64);
  const reader = spawn('restic', ['--no-cache', 'backup', '--stdin'], { env, stdio: ['pipe', 'ignore', 'ignore'] });
  const [staleLock] = await eventually('restic has its lock', () => locks().length > 0 && locks());
  reader.kill('SIGKILL');
  await once(reader, 'exit');
  backup = await volume('backup', 'db');

  t.notOk(locks().includes(staleLock), "it has removed a killed restic's lock");
  t.match(backup, { namespace: 'default', claim: 'db', node: node.name, consistency: 'Instant', scheduled: false });
  t.match(restic('snapshots', '--no-lock', backup.id), /consistency=Instant/);
  restic('restore', '--no-lock', backup.id, '--target', join(node.directory, 'plain'));
  t.equal(readFileSync(join(node.directory, 'plain/run/balsa-volumes/default/db/plain'), 'utf8'), 'plain\n');
});

await t.test('a restore in place is refused without --yes or without room, and stops nothing', async (t) => {
  const pod = await podUid();
  const unasked = await node.balsactl('volume', 'restore', 'db');
  t.match(unasked, { code: 1, stderr: /all files of default\/db with backup \w{8} of db \(\d+[sm] old.*--yes/s });
  const uid = await node.kubectl(['get', 'namespace', 'default', '-o', 'jsonpath={.metadata.uid}']);
  const huge = forge(`namespace=default,namespace-uid=${uid},claim=huge,used-bytes=${2 ** 30}`);
  const tooSmall = /free space is \d+ MiB, and the backup needs 1024 MiB/;
  t.match(await node.balsactl('volume', 'restore', 'db', '--backup', huge, '--yes'), { code: 1, stderr: tooSmall });
  await node.apply(claimFrom('huge', huge));
  await eventually('the node refuses it too', async () => tooSmall.test(await failuresIn('default')), 120_000, 500);
  await node.kubectl(['delete', 'pvc', 'huge', '--wait=false']);
  t.equal(await podUid(), pod);
  t.strictSame(manifestOf(path), original);
});

await t.test('a missing volume is not backed up, and its restore brings all back', async (t) => {
  renameSync(path, join(disk, 'away'));
  t.match(await node.balsactl('volume', 'backup', 'db'), { code: 1, stderr: /the volume is missing/ });
  await volume('restore', 'db', '--yes');
  t.strictSame(manifestOf(path), original);
  t.equal(statSync(join(path, 'device')).rdev, 259);
  t.equal(await inVolume(node, 'db', 'cat plain'), 'plain\n');
});

await t.test('a volume that no pod has mounted yet is backed up, and not called missing', async (t) => {
  await node.apply(
    claim('unused', { annotations: { ...annotations, 'volume.kubernetes.io/selected-node': node.name } }),
  );
  await volumeOf(node, 'unused');
  const { code, stderr } = await node.balsactl('volume', 'backup', 'unused');
  t.equal(code, 0, stderr);
});

await t.test('a restore goes into a new claim, or replaces the files', async (t) => {
  await inVolume(node, 'db', 'echo later > later');
  t.match(await volume('restore', 'db', '--into', 'copy'), {
    claim: 'copy',
    restored: true,
    backup: { id: backup.id },
  });
  t.strictSame(manifestOf((await volumeOf(node, 'copy')).path), original);
  t.ok(existsSync(join(path, 'later')));
  await volume('restore', 'db', '--backup', backup.id.slice(0, 8), '--yes');
  t.strictSame(manifestOf(path), original);
});

await t.test(
  'a copy that does not fit is a live one, which fails the command, unless the claim has its pods stopped',
  async (t) => {
    const consistent = await volume('backup', 'db');
    const { bavail, bsize } = statfsSync(disk);
    execFileSync('fallocate', ['-l', String(Math.round(bavail * bsize * 0.6)), join(path, 'large')]);
    const warning = /a database may be damaged.*balsa.io\/backup-consistency=Stopped.*not enough free space/;
    t.match(await node.balsactl('volume', 'backup', 'db'), { code: 1, stderr: warning });
    const events = () => node.kubectl(['get', 'events', '--field-selector=reason=BackupInconsistent']);
    await eventually('the claim has an event', async () => warning.test(await events()));
    rmSync(join(path, 'large'));
    const choice = new RegExp(`consistent backup, add --backup ${consistent.id.slice(0, 8)}`);
    t.match(await node.balsactl('volume', 'restore', 'db', '--yes'), { code: 1, stderr: choice });
    await eventually(
      'the node reports its room again',
      async () => await volume('backup', 'db').catch(() => {}),
      180_000,
      2000,
    );

    const pod = await podUid();
    await node.kubectl(['annotate', 'pvc', 'db', 'balsa.io/backup-consistency=Stopped']);
    t.match(await volume('backup', 'db'), { consistency: 'Stopped' });
    await inVolume(node, 'db', 'true');
    t.not(await podUid(), pod);
  },
);

await t.test('a deleted claim comes back from a read-only repository, with its labels and annotations', async (t) => {
  await node.kubectl(['label', 'pvc', 'copy', 'app.kubernetes.io/managed-by=Helm']);
  await node.kubectl(['annotate', 'pvc', 'copy', 'meta.helm.sh/release-name=a, "b"', 'balsa.io/backup=false']);
  await volume('backup', 'copy');
  await node.kubectl(['delete', 'pvc', 'copy']);
  execFileSync('mount', ['-o', 'bind,ro', repository, repository]);
  await volume('restore', 'copy', '--into', 'copy').finally(() => execFileSync('umount', [repository]));
  t.match(JSON.parse(await node.kubectl(['get', 'pvc', 'copy', '-o', 'json'])).metadata, {
    labels: { 'app.kubernetes.io/managed-by': 'Helm' },
    annotations: { 'meta.helm.sh/release-name': 'a, "b"' },
  });
  const metadata = { name: 'copy', labels: { 'app.kubernetes.io/managed-by': 'next' } };
  const input = JSON.stringify({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata });
  const applied = await node.tryKubectl(['apply', '--server-side', '--field-manager=helm', '-f', '-'], { input });
  t.equal(applied.stderr, '', 'the next upgrade has no conflict with the restore');
  t.strictSame(manifestOf((await volumeOf(node, 'copy')).path), original);
});

await t.test("a namespace's user reaches only its backups", async (t) => {
  const ca = readPair(join(node.dataDir, 'pki'), 'ca');
  const pair = await issue(ca, { commonName: 'eve', usages: ['client'], days: 1 }, new Date());
  const config = JSON.parse(await node.kubectl(['config', 'view', '--raw', '-o', 'json']));
  config.users[0].user = { 'client-certificate-data': btoa(pair.cert), 'client-key-data': btoa(pair.key) };
  const kubeconfig = join(node.directory, 'eve.kubeconfig');
  writeFileSync(kubeconfig, JSON.stringify(config));
  const asEve = (...args: string[]) => node.balsactl(`--kubeconfig=${kubeconfig}`, 'volume', ...args);
  await node.kubectl(['create', 'namespace', 'shop']);
  await node.kubectl(['create', 'rolebinding', 'eve', '-n', 'shop', '--clusterrole=admin', '--user=eve']);
  const earlier = forge(`namespace=shop,namespace-uid=earlier,claim=old,class=local-path,size=1Mi,node=${node.name}`);

  const listed = await eventually(
    'eve may list',
    async () => (await asEve('backups', '-n', 'shop', '-o', 'json')).stdout,
  );
  t.strictSame(JSON.parse(listed), []);
  for (const args of [['backups', '-A'], ['backups'], ['backup', 'db'], ['restore', 'db', '--yes']])
    t.match((await asEve(...args)).stderr, /User "eve" cannot/, args.join(' '));
  const guesses = { other: backup.id, earlier };
  for (const [name, id] of Object.entries(guesses)) {
    t.match((await asEve('restore', 'x', '-n', 'shop', '--into', 'x', '--backup', id)).stderr, /shop has no backup/);
    const input = JSON.stringify(claimFrom(name, id));
    await node.kubectl([`--kubeconfig=${kubeconfig}`, 'create', '-n', 'shop', '-f', '-'], { input });
  }
  const refusals = async () => {
    const events = await failuresIn('shop');
    return Object.values(guesses).every((id) =>
      new RegExp(`shop has no backup ${id}.*--into \\S+ --backup`).test(events),
    );
  };
  await eventually('both guesses are refused', refusals, 120_000, 500);
  await node.kubectl(['delete', 'pvc', '--all', '-n', 'shop', '--wait=false']);

  t.match(await volume('restore', 'old', '-n', 'shop', '--into', 'old', '--backup', earlier), { restored: true });
  const own = await eventually('eve backs up', async () => (await asEve('backup', 'old', '-n', 'shop')).stdout);
  t.match(own, /^shop\/old: backup \w{8} /);
  t.notMatch(readFileSync(node.log, 'utf8'), password);
});

await t.test("a backup on XFS is of one instant, between the pod's hooks", async (t) => {
  const hook = (word: string) => JSON.stringify(['sh', '-c', `echo ${word} >>/data/log`]);
  const podAnnotations = {
    'pre.hook.backup.velero.io/command': hook('pre'),
    'post.hook.backup.velero.io/command': hook('post'),
  };
  await node.apply(
    localPathClass('xfs', { path: xfs }),
    claim('hooked', { annotations, storageClassName: 'xfs' }),
    deploymentWithClaim('hooked', { podAnnotations }),
  );
  await inVolume(node, 'hooked', 'true');
  const { id, consistency } = await volume('backup', 'hooked');
  const saved = restic('dump', '--no-lock', id, '/run/balsa-volumes/default/hooked/log');
  t.same([consistency, saved, await inVolume(node, 'hooked', 'cat log')], ['Instant', 'pre\n', 'pre\npost\n']);
});

await t.test('the claims of a pod are restored together', async (t) => {
  const volumes = [{ name: 'wal', persistentVolumeClaim: { claimName: 'wal' } }];
  const command = ['sh', '-c', 'trap exit TERM; echo $(cat /data/n /wal/n) >/dev/shm/found; sleep 86400 & wait'];
  const container = { command, volumeMounts: [{ name: 'wal', mountPath: '/wal' }] };
  const deployment = deploymentWithClaim('table', { volumes, container });
  const write = (number: number) => inVolume(node, 'table', `echo ${number} | tee n /wal/n`);
  const foundAtStart = async () => (await inVolume(node, 'table', 'grep . /dev/shm/found')).trim();
  const backUp = async () => /wal: backup (\w{8})/.exec(await node.balsactlOutput('volume', 'backup', 'wal'))[1];
  const follow = ({ stderr }) => node.balsactlOutput(...restoreCommandsIn(stderr).at(-1), '--yes');
  await node.apply(claim('table'), claim('wal'), deployment);
  await write(1);
  await backUp();

  await t.test('a script that names one claim restores the group, unless it says otherwise', async (t) => {
    await write(2);
    await node.balsactlOutput('volume', 'restore', 'table', '--no-group', '--yes');
    t.equal(await foundAtStart(), '1 2');
    await node.balsactlOutput('volume', 'restore', 'table', '--yes');
    t.equal(await foundAtStart(), '1 1');
  });

  await t.test('a terminal is offered the group', async (t) => {
    await write(3);
    const line = [...node.programs.balsactl, `--kubeconfig=${node.kubeconfig}`, 'volume restore table'].join(' ');
    const answered = await runCommand(...node.namespace.enter(['script', '-qec', line, '/dev/null']), { input: 'y\n' });
    t.match(answered, { code: 0, stdout: /Restore these 2 claims together\?/ });
    t.equal(await foundAtStart(), '1 1');
  });

  await t.test(
    'an incomplete group is refused, and the last complete one also brings a deleted claim back',
    async (t) => {
      await write(4);
      const id = await backUp();
      const snapshots = join(repository, 'snapshots');
      const record = readdirSync(snapshots).find((name) => name.startsWith(id));
      rmSync(join(snapshots, record));
      await node.kubectl(['delete', 'deployment/table', 'pvc/wal']);
      await node.apply(deployment);
      const refused = await node.balsactl('volume', 'restore', 'table', '--yes');
      t.match(refused, { code: 1, stderr: /2 claims together, but the repository has only 1/ });
      await follow(refused);
      t.equal(await foundAtStart(), '1 1');
    },
  );
});

// Last, because the node goes on reporting a full disk for a while.
await t.test('--force restores into a new claim from the space that is kept for pods', async (t) => {
  const filler = join(disk, 'filler');
  // The reserve of this disk is 1% of it, which holds the backup once.
  function fill(): void {
    rmSync(filler, { force: true });
    const { bavail, bsize, blocks } = statfsSync(disk);
    execFileSync('fallocate', ['-l', String(Math.round((bavail - blocks * 0.009) * bsize)), filler]);
  }
  fill();
  t.teardown(() => rmSync(filler));
  // This waits for the claims that were deleted a moment ago.
  await volume('trash', '-A');
  await eventually('the trash has given way', () => readdirSync(join(disk, '.balsa-trash')).length === 0, 60_000);
  fill();

  await node.apply(claimFrom('tight', backup.id));
  const advice =
    /repeat the restore with --force, or run: kubectl annotate pvc tight -n default balsa.io\/force-restore=true/;
  await eventually('the node refuses it', async () => advice.test(await failuresIn('default')), 120_000, 500);
  const forceInto = (name: string) => ['restore', 'db', '--backup', backup.id, '--into', name, '--force'];
  const remove = async (name: string) => {
    const { path } = await volumeOf(node, name);
    await node.kubectl(['delete', 'pvc', name]);
    await eventually('its space is free', () => !existsSync(path));
  };
  t.match(await volume(...forceInto('tight')), { restored: true }, 'a refused restore is taken up');
  t.match(await node.balsactl('volume', ...forceInto('tight')), { code: 1, stderr: 'the claim default/tight exists' });
  await remove('tight');
  t.match(await volume(...forceInto('forced')), { restored: true });
  await remove('forced');
});
