import { execFileSync, spawn } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { scheduledPath, snapshotsIn } from '../../../daemon/snapshots/snapshot-directory.ts';
import { fetched } from '../../harness/fetched-programs.ts';
import { createTestNodes, eventually, requireRoot, type TestNode } from '../../harness/test-node.ts';

/** A server keeps its snapshots in rclone's S3 server, over TLS, and another machine is restored from there alone. */
requireRoot();
t.setTimeout(900_000);

const [server, fresh] = createTestNodes(t, 2, '--role=server') as [TestNode, TestNode];
const file = (name: string) => join(fresh.directory, name);
const folder = file('s3/backups/my cluster');
const [accessKey, secretKey] = ['AKIDOFTHETEST', 'secret/of+the-test'];
const writeCredentials = (secret: string) =>
  writeFileSync(
    file('credentials'),
    `[default]\naws_access_key_id = ${accessKey}\naws_secret_access_key = ${secret}\n`,
  );
const { address } = fresh.namespace;
const withoutCa = [
  `--etcd-s3-endpoint=${address}:9000`,
  '--etcd-s3-bucket=backups',
  '--etcd-s3-folder=my cluster',
  `--etcd-s3-credentials-file=${file('credentials')}`,
];
const bucket = [...withoutCa, `--etcd-s3-endpoint-ca=${file('s3.crt')}`];
const own = [`--data-dir=${fresh.dataDir}`, `--node-name=${fresh.name}`, `--node-ip=${address}`, '--role=server'];

const scheduled = () => readdirSync(folder).filter((name) => name.startsWith(`scheduled-${server.name}-`));
const local = () => snapshotsIn(join(server.dataDir, 'snapshots'));
/** Also has the server look at its schedule at once. */
const schedule = () => server.balsactlOutput('snapshot', 'schedule', '--every=1h', '--keep=5');
/** Makes the next snapshot due. */
const backdate = (day: number) =>
  renameSync(local().at(-1)!.path, scheduledPath(join(server.dataDir, 'snapshots'), new Date(Date.UTC(2020, 0, day))));
const logged = (text: string) => readFileSync(server.log, 'utf8').split(text).length - 1;

await t.test('scheduled and requested snapshots are uploaded', async (t) => {
  mkdirSync(folder, { recursive: true });
  writeCredentials(secretKey);
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3 -addext subjectAltName=IP:${address}`;
  execFileSync('openssl', [...request.split(' '), '-keyout', file('s3.key'), '-out', file('s3.crt')], {
    stdio: 'ignore',
  });
  const rclone = [
    ...[join(fetched.rclone(), 'bin/rclone'), 'serve', 's3', file('s3'), `--addr=${address}:9000`],
    ...[`--auth-key=${accessKey},${secretKey}`, `--cert=${file('s3.crt')}`, `--key=${file('s3.key')}`],
    ...['--dir-cache-time=0s', '--config=/dev/null'],
  ];
  // It ends with its namespace.
  spawn(...fresh.namespace.enter(rclone), { stdio: 'ignore' }).unref();
  await eventually('rclone listens', async () => (await fresh.namespace.exec(['ss', '-Htln'])).includes(':9000'));

  server.configure(...bucket, '--etcd-s3-retention=1');
  await server.start();
  await eventually('the upload is refused', () => logged('must be encrypted') > 0);
  t.same(readdirSync(folder), []);
  const elsewhere = await server.balsactl('snapshot', 'schedule', '--every=1h', `--directory=${file('nas')}`);
  t.match(elsewhere, { code: 1, stderr: /must be encrypted.*config set snapshot-password-file/ });

  writeFileSync(file('password'), 'a password of the owner\n');
  await server.balsactlOutput('config', 'set', `snapshot-password-file=${file('password')}`);
  await schedule();
  await eventually('the first is uploaded', () => logged('snapshot uploaded') === 1);
  t.notOk(readFileSync(join(folder, scheduled()[0]!)).includes('PRIVATE KEY'));
  const password = `--password-file=${file('password')}`;
  await fresh.balsactlOutput('snapshot', 'decrypt', scheduled()[0]!, file('plain'), password, ...bucket);
  t.ok(readFileSync(file('plain')).equals(readFileSync(local()[0]!.path)));
  await server.kubectl(['create', 'secret', 'generic', 'db', '--from-literal=password=correct-horse']);
  t.match(
    await server.balsactlOutput('snapshot', 'save', '--s3', 'mine'),
    's3://backups/my cluster/mine.snapshot: uploaded',
  );
  t.match(await server.balsactl('snapshot', 'save', '--s3', 'mine'), { code: 1, stderr: /is there already/ });
});

await t.test('a failed upload shows in the status, deletes nothing, and is repeated', async (t) => {
  const before = scheduled();
  const failures = logged('the scheduled snapshot failed');
  writeCredentials('wrong');
  backdate(1);
  await schedule();
  await eventually('it has failed', () => logged('the scheduled snapshot failed') > failures);
  t.match(await server.balsactl('status'), { code: 1, stdout: /snapshots +unhealthy .*cannot list s3:\/\/backups/ });
  t.same(scheduled(), before);

  const foreign = `scheduled-${server.name}-0123456789abcdef-2020-01-01T00-00-00.000Z.snapshot`;
  writeFileSync(join(folder, foreign), readFileSync(join(folder, 'mine.snapshot')));
  writeCredentials(secretKey);
  await schedule();
  await eventually('the status is well', async () => (await server.balsactl('status')).code === 0);
  const [newest] = scheduled().filter((name) => name !== foreign);
  t.not(newest, before[0]);
  t.same(readdirSync(folder).sort(), [foreign, newest, 'mine.snapshot'].sort(), 'only its own older one is deleted');
});

await t.test('an upload that a crash cut short does not count, and is finished after the restart', async (t) => {
  await server.kill();
  const name = scheduled().find((each) => !each.includes('-2020-'))!;
  truncateSync(join(folder, name), 8192);
  t.notMatch(await fresh.balsactlOutput('snapshot', 'list', ...bucket), name);
  const refused = await fresh.balsactl('snapshot', 'restore', name, `--data-dir=${fresh.dataDir}`, ...bucket);
  t.match(refused, { code: 1, stderr: `s3://backups/my cluster/${name}: 8192 bytes are not a whole snapshot` });
  t.same(readdirSync(fresh.dataDir), []);
  const uploads = logged('snapshot uploaded');
  await server.start();
  await eventually('it is uploaded again', () => logged('snapshot uploaded') > uploads);
  t.match(await server.balsactlOutput('snapshot', 'list', '--s3'), name);
});

await t.test('the credentials are in no log, command line or snapshot', async (t) => {
  const files = [
    server.log,
    `/proc/${server.pid}/cmdline`,
    `/proc/${server.pid}/environ`,
    join(folder, 'mine.snapshot'),
  ];
  for (const path of files)
    t.notOk(
      [accessKey, secretKey].some((text) => readFileSync(path).includes(text)),
      path,
    );
});

await t.test('a new machine is restored from the bucket and the password alone', async (t) => {
  await server.stop();
  t.match(await fresh.balsactl('snapshot', 'list', ...withoutCa), { code: 1, stderr: /--etcd-s3-endpoint-ca$/m });
  const restore = (...flags: string[]) =>
    fresh.balsactl('snapshot', 'restore', 's3://backups/my cluster/mine.snapshot', ...own, ...bucket, ...flags);
  t.match(await restore(), { code: 1, stderr: /mine\.snapshot is encrypted: add --password-file/ });
  writeFileSync(file('wrong'), 'another password');
  t.match(await restore(`--password-file=${file('wrong')}`), { code: 1, stderr: /does not open with the password/ });
  t.same(readdirSync(fresh.dataDir), []);
  t.match(await restore(`--password-file=${file('password')}`), { code: 0 });
  t.notOk(existsSync(join(fresh.dataDir, 'restored-options.json')));
  await fresh.start();
  t.equal(atob(await fresh.kubectl(['get', 'secret', 'db', '-o', 'jsonpath={.data.password}'])), 'correct-horse');
});

await t.test(
  "the restored server encrypts a directory's snapshots, and opens them with its own password",
  async (t) => {
    await fresh.balsactlOutput('snapshot', 'schedule', '--every=1h', `--directory=${file('nas')}`, '--yes');
    const { path } = await eventually('a snapshot is taken', () => snapshotsIn(file('nas'))[0]);
    t.notOk(readFileSync(path).includes('PRIVATE KEY'));
    await fresh.stop();
    t.match(await fresh.balsactlOutput('snapshot', 'restore', path, '--replace', ...own), 'restored at revision');
  },
);
