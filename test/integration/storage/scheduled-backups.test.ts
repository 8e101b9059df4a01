import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { dockerArchive, tarOf } from '../../../daemon/kubelet/testing/image-archives.ts';
import { eventuallyWithin } from '../../../daemon/lib/testing/eventually.ts';
import { startingWith } from '../../../daemon/lib/testing/starting-with.ts';
import { labelOf } from '../../../daemon/snapshots/snapshot-directory.ts';
import { listBackups } from '../../../daemon/volumes/backups/restic/backups.ts';
import { staticBusybox } from '../../../scripts/prerequisites.mjs';
import { createTestNode, requireRoot } from '../../harness/test-node.ts';
import { claim, deploymentWithClaim, inVolume, volumeOf } from '../../harness/volumes.ts';

requireRoot();
t.setTimeout(600_000);

const node = createTestNode(t);
const repository = { location: join(node.directory, 'repository'), password: '0070070070', env: {} };
const file = join(node.directory, 'backup.yaml');
const stateKey = ['configmap', '-n', 'kube-system', 'balsa-volume-backups'];

const restic = (...args) =>
  execFileSync('restic', ['--no-cache', ...args], {
    env: { PATH: process.env.PATH, RESTIC_REPOSITORY: repository.location, RESTIC_PASSWORD: repository.password },
    encoding: 'utf8',
  });
const until = eventuallyWithin(180_000, 500);
const readState = async () => JSON.parse(await node.kubectl(['get', ...stateKey, '-o', 'jsonpath={.data.state}']));

/** Dates the last round back, so that the next is due. A change of a claim has the leader look at once. */
async function beginRound() {
  const state = await readState();
  const data = { state: JSON.stringify({ ...state, round: state.round - 2 * 86_400_000 }) };
  await node.kubectl(['patch', ...stateKey, '-p', JSON.stringify({ data })]);
  await node.kubectl(['annotate', '--overwrite', 'pvc', 'data', `test=${state.round}`]);
}

t.test('config set refuses a repository that does not open', async (t) => {
  await node.start();
  // No directory can be created below a file.
  writeFileSync(file, `repository: ${file}/repository\npassword: ${repository.password}\n`);
  t.match(await node.balsactl('config', 'set', `backup-config=${file}`), {
    code: 1,
    stderr: /nothing was changed.*backup.yaml\/repository/,
  });
  t.equal(await node.balsactlOutput('config', 'get', 'backup-config'), '\n');
});

t.test('one setting backs up a volume and the cluster, and shows no secret', async (t) => {
  await node.apply(claim('data'), deploymentWithClaim('data'));
  await inVolume(node, 'data', 'echo first > file');
  const warning = /Some volumes have no backup.*default\/data/s;
  await until('status warns', async () => warning.test((await node.balsactl('status')).stdout));
  // This session ends when the setting is in use, or with an error if the API server or the kubelet restarts.
  const session = node.tryKubectl(['exec', 'deploy/data', '--', 'sh', '-c', 'until rm /data/set; do sleep 0.2; done']);
  writeFileSync(file, `repository: ${repository.location}\npassword: ${repository.password}\nschedule: 1d\nkeep: 1\n`);
  t.match(await node.balsactl('config', 'set', `backup-config=${file}`, 'history-retention=48h'), {
    code: 0,
    stdout: /changed for the cluster\n?$/,
  });
  await inVolume(node, 'data', 'touch set');
  t.match(await session, { code: 0 }, 'the setting has broken off no exec session');
  t.notMatch((await node.balsactl('status')).stdout, warning);
  t.match(await node.balsactlOutput('history', 'pvc/data'), 'at most 48h');
  const state = await until('the restore test has ended', async () => {
    const state = await readState();
    return state.restore !== undefined && state;
  });
  t.match(state, { snapshot: { successes: 1 }, check: { successes: 1 } });
  t.match((await node.balsactl('status')).stdout, /restore was last proved at \S+, with backup \w{8} of default.data/);
  t.notOk(existsSync(join(node.dataDir, 'restore-test')));
  const metrics = await node.kubectl(['get', '--raw', '/metrics']);
  t.match(
    metrics,
    /balsa_volume_backup_last_success_timestamp_seconds{namespace="default",persistentvolumeclaim="data"} \d{10}/,
  );
  const listed = await node.balsactl('config', 'list', '-o', 'json');
  t.match(listed.stdout, file);
  t.notMatch(listed.stdout + readFileSync(node.log, 'utf8'), repository.password);
  t.equal(statSync(join(node.dataDir, 'settings-files/backup-config')).mode & 0o077, 0);
});

t.test('a repository that is gone is reported, and not created again', async (t) => {
  restic('backup', file);
  await inVolume(node, 'data', 'echo second > file');
  renameSync(repository.location, `${repository.location}.away`);
  await beginRound();
  await until('the claim has an event', () =>
    node.kubectl(['get', 'events', '--field-selector=reason=BackupFailed', '-o', 'name']),
  );
  t.match(await node.balsactl('status'), { code: 1, stdout: /volume-backups\/repository +unhealthy .* is gone/ });
  t.notOk(existsSync(repository.location));
  renameSync(`${repository.location}.away`, repository.location);
});

t.test("the round goes on when it is back, and prunes none of the user's snapshots", async (t) => {
  await until('the round has pruned', async () => (await readState()).prune.successes === 2);
  t.notMatch((await node.balsactl('status')).stdout, /volume-backups\/(?!restore )/);
  const [cluster, volume, ...others] = await listBackups(repository);
  t.match([cluster, volume], [{ kind: 'cluster' }, { claim: 'data', orderedBy: 'schedule' }]);
  t.same(others, []);
  t.equal(JSON.parse(restic('snapshots', '--json', '--no-lock')).length, 3);
  t.equal(restic('dump', '--no-lock', volume.id, `${volume.path}/file`), 'second\n');
  restic('restore', '--no-lock', cluster.id, '--target', node.directory);
  t.match(await labelOf(join(node.directory, 'cluster.snapshot')), {
    server: node.name,
    keys: startingWith({ path: String }),
  });
});

t.test('backup --all saves the snapshot too', async (t) => {
  t.match(await node.balsactl('volume', 'backup', '--all'), { code: 0, stdout: /cluster's snapshot/ });
  t.match((await listBackups(repository))[0], { kind: 'cluster', orderedBy: 'user' });
});

const status = async () => (await node.balsactl('status')).stdout;
const eventOf = (reason) =>
  until(`there is an event ${reason}`, () =>
    node.kubectl(['get', 'events', `--field-selector=reason=${reason}`, '-o', 'jsonpath={.items[*].message}']),
  );

t.test('an emptied volume is reported until the printed command has restored it', async (t) => {
  await inVolume(node, 'data', 'rm file');
  const { stdout } = await node.balsactl('volume', 'backup', 'data');
  const [, restore] = /was emptied.*?balsactl (volume restore [^.]+)/.exec(stdout);
  t.match(await eventOf('VolumeEmptied'), restore);

  await beginRound();
  await until('the round has pruned', async () => (await readState()).prune.successes === 3);
  t.match(await status(), restore);

  t.match(await node.balsactl(...restore.split(' '), '--yes'), { code: 0 });
  t.equal(await inVolume(node, 'data', 'cat file'), 'second\n');
  t.notMatch(await status(), /emptied/);
});

t.test("files that a pod writes to its image's VOLUME, or to a mount in the claim, are reported", async (t) => {
  const image = 'localhost/db:1';
  const files = { 'bin/sh': readFileSync(staticBusybox()), 'unwritten/seed': 'of the image' };
  const volumes = ['/data', '/data/inside', '/beside', '/unwritten', '/tmp'];
  const archive = join(node.directory, 'image.tar');
  writeFileSync(archive, await tarOf(await dockerArchive({ name: image, files, volumes })));
  t.match(await node.balsactl('image', 'import', archive), { code: 0 });
  const container = { volumeMounts: [{ name: 'wal', mountPath: '/data/wal' }] };
  await node.apply(
    claim('db'),
    deploymentWithClaim('db', { image, container, volumes: [{ name: 'wal', emptyDir: {} }] }),
  );
  await inVolume(node, 'db', 'for place in . inside wal /beside /tmp; do echo row >$place/table; done');

  await node.kubectl(['annotate', 'pvc', 'db', 'balsa.io/backup-consistency=Stopped']);
  const { stdout } = await node.balsactl('volume', 'backup', 'db');
  t.match(stdout, /pods were not stopped/);
  const [, accept, paths] = /kubectl (annotate .*=([^\s;]+))/.exec(stdout);
  t.same(paths.split(',').sort(), ['/beside', '/data/wal']);
  t.equal(readFileSync(join((await volumeOf(node, 'db')).path, 'inside/table'), 'utf8'), 'row\n', 'the claim has it');
  t.match(await eventOf('BackupMissesFiles'), accept);
  t.match(await status(), accept);
  await node.kubectl(accept.split(' '));
  t.notMatch(await status(), /lacks the files/);
});
