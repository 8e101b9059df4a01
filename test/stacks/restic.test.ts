// The restic on the PATH against each kind of repository, locks and odd files.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, chownSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { eventually } from '../../daemon/lib/testing/eventually.ts';
import { backUpDirectory } from '../../daemon/volumes/backups/restic/back-up.ts';
import { listBackups } from '../../daemon/volumes/backups/restic/backups.ts';
import { bytesToRestore, restoreDirectory } from '../../daemon/volumes/backups/restic/restore.ts';
import { runRestic } from '../../daemon/volumes/backups/restic/run-restic.ts';
import { startTestGateway } from '../../daemon/volumes/backups/restic/testing/test-gateway.ts';
import {
  copyBackup,
  folderOf,
  nodeKeyFor,
  openVolumeRepository,
} from '../../daemon/volumes/backups/restic/volume-repositories.ts';
import { condaEnvironment } from '../../scripts/lib/conda.ts';
import { fetched } from '../harness/fetched-programs.ts';
import { manifestOf, writeOddFiles } from '../harness/odd-files.ts';
import { serverPair } from '../harness/server-pair.ts';

const weed = join(condaEnvironment(['seaweedfs']), 'bin/weed');
const [sshdPackage, rclone] = [fetched.sshd(), join(fetched.rclone(), 'bin/rclone')];

// The servers get no network but loopback, and their processes and files end with the test.
if (process.pid !== 1) {
  const namespaces = ['--net', '--mount', '--pid', '--mount-proc', '--kill-child'];
  const self = [process.execPath, '--import=tsx', import.meta.filename];
  process.exit(spawnSync('unshare', [...namespaces, ...self], { stdio: 'inherit' }).status ?? 1);
}
const { default: t } = await import('tap');
t.setTimeout(900_000);
const sh = (script: string, cwd = '/run') => execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8' });
sh('ip link set lo up; mount -t tmpfs -o mode=755 tmpfs /run', '/');

const scratch = () => mkdtempSync('/run/test-');
const password = 'correct-horse';
const at = (location: string, fields = {}) => ({ location, password, env: {}, ...fields });
const probeTimes = { firstAfterMs: 100, timeoutMs: 10_000, busyTimeoutMs: 10_000, intervalMs: 1000 };
const files = scratch();
writeOddFiles(files);
sh('mknod device c 1 3; chown 999:998 .; chmod 2750 .; setfattr -n trusted.root -v 1 .', files);

let operations = 0;
const backUp = (repository, path = files, options = {}, onProgress = (_: number) => {}) =>
  backUpDirectory(
    repository,
    { path, facts: { kind: 'volume', operation: `${++operations}` }, flags: [], onProgress },
    options,
  );

async function restoreLatest(repository) {
  const [directory, [backup]] = [scratch(), await listBackups(repository)];
  await restoreDirectory(repository, backup, directory, { onProgress() {} });
  return directory;
}

async function made(repository = at(scratch())) {
  await t.rejects(listBackups(repository, {}, { probeTimes }), { reason: 'NoRepository' });
  await runRestic(repository, ['init']);
  return repository;
}

async function roundTrip(t, repository) {
  await backUp(await made(repository));
  t.strictSame(manifestOf(await restoreLatest(repository)), manifestOf(files));
  await t.rejects(listBackups({ ...repository, password: 'wrong' }), { reason: 'WrongPassword' });
  await throughGateway(t, repository);
}

/** An agent backs up into a volume's repository, and restores a copy of the main repository's backup. */
async function throughGateway(t, main) {
  const { repository, keyId } = await nodeKeyFor(main, folderOf(main, 'a'), { creates: true });
  const writable = ['data', 'index', 'snapshots', 'locks'];
  const gateway = await startTestGateway(t, { token: { node: 'agent', repository, keyId, writable } });
  const agents = at(gateway.locationFor('token'), { password: repository.password });
  const own = scratch();
  sh('head -c 40M /dev/urandom > large', own);
  const id = await backUp(agents, own);
  t.strictSame(manifestOf(await restoreLatest(agents)), manifestOf(own), 'an agent gets its files back');
  await runRestic(agents, ['tag', '--add', 'changed', id]);
  const owners = await openVolumeRepository(main, folderOf(main, 'a'), {});
  t.equal((await listBackups(owners)).length, 1);
  await runRestic(owners, ['check', '--read-data']);
  const copy = await copyBackup(main, (await listBackups(main))[0], repository, {});
  const directory = scratch();
  await restoreDirectory(agents, copy, directory, { onProgress() {}, verifies: true });
  t.strictSame(manifestOf(directory), manifestOf(files));
  t.equal(await runRestic(owners, ['list', 'locks', '--no-lock']), '');
}

async function serve(t, port: number, program: string, ...args: string[]) {
  const env = { ...process.env, LD_LIBRARY_PATH: sh(`echo ${sshdPackage}/usr/lib/*-gnu`).trim() };
  const server = spawn(program, args, { stdio: 'ignore', cwd: scratch(), env });
  t.teardown(() => server.kill('SIGKILL'));
  const answers = async () => {
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect');
    return socket.destroy();
  };
  await eventually(`${program} listens`, answers, 120_000, 200);
}

async function failureOf(t, repository, expected: RegExp) {
  const { message } = await listBackups(repository, {}, { probeTimes }).catch((error) => error);
  t.match(message, expected);
  t.notMatch(message, /s3cret|correct-horse/);
  t.comment(message);
}

t.comment(sh('restic version'));

await t.test('a directory', async (t) => {
  const repository = at(scratch());
  await roundTrip(t, repository);
  t.ok((await bytesToRestore(repository, (await listBackups(repository))[0], {})) > 32 << 20);
});

await t.test('a REST server with its own CA', async (t) => {
  const pair = await serverPair('127.0.0.1');
  for (const name of ['cert', 'key']) writeFileSync(`/run/${name}`, pair[name]);
  const flags = ['--addr=127.0.0.1:8000', '--user=u', '--pass=s3cret', '--cert=/run/cert', '--key=/run/key'];
  await serve(t, 8000, rclone, 'serve', 'restic', '--config=/dev/null', ...flags, scratch());
  const location = 'rest:https://u:s3cret@127.0.0.1:8000/';
  await roundTrip(t, at(location, { caCert: pair.ca }));
  await failureOf(t, at(location), /unknown authority/);
  await failureOf(t, at(location.replace('s3cret', 's3cret2'), { caCert: pair.ca }), /401/);
  await failureOf(t, at(location.replace('s3cret', 's3cret/s3cret%zz')), /invalid/);
  writeFileSync('/run/ca', pair.ca);
  process.env.NODE_EXTRA_CA_CERTS = '/run/ca';
  t.teardown(() => delete process.env.NODE_EXTRA_CA_CERTS);
  t.equal((await listBackups(at(location))).length, 1);
});

await t.test('S3', async (t) => {
  const credentials = [{ accessKey: 'access', secretKey: 's3cret' }];
  writeFileSync('/run/s3.json', JSON.stringify({ identities: [{ name: 'a', credentials, actions: ['Admin'] }] }));
  const flags = [
    '-ip=127.0.0.1',
    '-master.telemetry=false',
    '-master.volumeSizeLimitMB=64',
    '-filer.localSocket=/run/filer',
  ];
  await serve(t, 8333, weed, 'server', '-dir=.', ...flags, '-s3', '-s3.config=/run/s3.json', '-s3.localSocket=/run/s3');
  const env = { AWS_ACCESS_KEY_ID: 'access', AWS_SECRET_ACCESS_KEY: 's3cret' };
  const location = 's3:http://127.0.0.1:8333/backups/one';
  await roundTrip(t, at(location, { env }));
  await failureOf(t, at(location, { env: { ...env, AWS_SECRET_ACCESS_KEY: 's3cret2' } }), /denied|signature/i);
});

await t.test('SFTP', async (t) => {
  sh(`mkdir sshd; for key in host user other; do ssh-keygen -q -t ed25519 -N '' -f $key; done
    printf 'root:*:0:0::/run:/bin/sh\\nsshd:*:74:74::/run/sshd:/bin/false\\n' > passwd; mount --bind passwd /etc/passwd`);
  t.teardown(() => sh('umount /etc/passwd'));
  const options = ['ListenAddress=127.0.0.1', 'AuthorizedKeysFile=/run/user.pub', 'Subsystem=sftp internal-sftp'];
  await serve(
    t,
    22,
    join(sshdPackage, 'usr/sbin/sshd'),
    '-D',
    '-f/dev/null',
    '-h/run/host',
    '-p22',
    '-p2222',
    ...options.map((option) => `-o${option}`),
  );
  const key = (name: string) => readFileSync(`/run/${name}`, 'utf8');
  const hosts = (name: string) => `127.0.0.1,[127.0.0.1]:2222 ${key(name)}`;
  const [directory, keys] = [scratch(), { sshKey: key('user'), knownHosts: hosts('host.pub') }];
  const location = `sftp:root@127.0.0.1:${directory}`;
  await roundTrip(t, at(location, keys));
  t.equal((await listBackups(at(`sftp://root@127.0.0.1:2222/${directory}`, keys))).length, 1);
  await failureOf(t, at(location, { ...keys, knownHosts: hosts('other.pub') }), /sshKey and knownHosts$/);
  await failureOf(t, at(location, { sshKey: keys.sshKey }), /sshKey and knownHosts$/);
  await failureOf(t, at(location, { ...keys, sshKey: key('other') }), /sshKey and knownHosts$/);
});

await t.test('a server that refuses, and one that is silent', async (t) => {
  const silent = createServer(() => {}).listen(8002, '127.0.0.1');
  silent.unref().on('connection', (socket) => socket.on('error', () => {}).unref());
  await Promise.all([
    failureOf(t, at('rest:http://u:s3cret@127.0.0.1:8001/'), /connection refused/),
    failureOf(t, at('rest:http://u:s3cret@127.0.0.1:8002/'), /cannot reach .* no answer within 10 s/),
  ]);
});

await t.test('a file that cannot be read leaves no snapshot, and one that vanishes is no failure', async (t) => {
  const [repository, directory] = [await made(), scratch()];
  sh('truncate -s 300M a b c d e; mkdir x; touch x/file y z', directory);
  const vanish = (doneBytes: number) => doneBytes > 0 && sh('rm -rf x y', directory);
  const id = await backUp(repository, directory, {}, vanish);
  t.notMatch(await runRestic(repository, ['ls', id]), /\/[xy]$/m);
  sh('rm a b c d e; echo text > z', directory);
  chownSync(join(directory, 'z'), 1, 1);
  chmodSync(join(directory, 'z'), 0);
  const wrap = (program, args) => ['setpriv', '--bounding-set=-dac_override,-dac_read_search', program, ...args];
  await t.rejects(backUp(repository, directory, { wrap }), { reason: 'Incomplete', message: /z: permission denied$/ });
  // Its errors arrive after its snapshot.
  const late = (program, args) => [
    'sh',
    '-c',
    '"$@" 2>/run/late; s=$?; cat /run/late >&2; exit $s',
    'sh',
    ...wrap(program, args),
  ];
  await t.rejects(backUp(repository, directory, { wrap: late }), { reason: 'Incomplete' });
  t.equal((await listBackups(repository)).length, 1);
});

await t.test('a backup fails if its directory has gone meanwhile', async (t) => {
  const [repository, directory] = [await made(), scratch()];
  sh('truncate -s 1G file', directory);
  let isGone = false;
  const lose = (doneBytes: number) => {
    if (doneBytes > 0 && !isGone) sh(`mv ${repository.location} ${scratch()}`);
    isGone ||= doneBytes > 0;
  };
  await t.rejects(backUp(repository, directory, {}, lose), { reason: 'NoRepository' });
});

await t.test('locks', async (t) => {
  const repository = await made();
  await backUp(repository);
  async function lockAs(...prefix: string[]) {
    const env = { ...process.env, RESTIC_REPOSITORY: repository.location, RESTIC_PASSWORD: password };
    const [program, ...args] = [...prefix, 'restic', '--no-cache', 'check', '--read-data', '--limit-download=1'];
    const check = spawn(program, args, { env, stdio: 'ignore' });
    const locks = () => readdirSync(join(repository.location, 'locks')).some((name) => name.length === 64);
    await eventually('the repository is locked', locks, 60_000);
    return () => Promise.all([once(check, 'exit'), check.kill('SIGKILL')]);
  }
  const kill = await lockAs();
  await t.rejects(backUp(repository), { reason: 'Locked' });
  let killed: unknown;
  await backUp(repository, files, { lockTimeoutMs: 120_000, onLocked: () => (killed ??= kill()) });
  t.ok(killed, 'a backup waits for a live lock, and removes a dead one');
  await (await lockAs('unshare', '--uts', 'sh', '-c', 'hostname other; exec "$@"', 'sh'))();
  t.strictSame(
    manifestOf(await restoreLatest(repository)),
    manifestOf(files),
    "another host's lock holds up no restore",
  );
});
