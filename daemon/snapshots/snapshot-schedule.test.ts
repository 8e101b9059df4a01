import { spawnSync } from 'node:child_process';
import fs, { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import t, { type Test } from 'tap';
import { loadConfig } from '../config/config.ts';
import { createLogger } from '../lib/logger.ts';
import { eventually } from '../lib/testing/eventually.ts';
import { beforeFileCall, failWith } from '../lib/testing/file-faults.ts';
import { listenOnLoopback } from '../lib/testing/listen.ts';
import { temporaryDirectory } from '../lib/testing/temporary-directory.ts';
import { startEmbeddedStore } from '../store/embedded/embedded.ts';
import { decryptSnapshot } from './encrypted-snapshot.ts';
import { scheduledObjectName } from './s3/object-names.ts';
import { draftIn, scheduledPath, snapshotsIn, writeSnapshot } from './snapshot-directory.ts';
import { startSnapshotSchedule } from './snapshot-schedule.ts';
import { snapshotBytes } from './take-snapshot.ts';

t.setTimeout(180_000);
const logger = createLogger('test', 'fatal');
const dataDir = temporaryDirectory(t);
mkdirSync(join(dataDir, 'pki'));
const caKey = 'the private key of the CA';
writeFileSync(join(dataDir, 'pki/ca.key'), caKey);
const defaultDirectory = join(dataDir, 'snapshots');

function fileWith(text: string): string {
  const file = join(mkdtempSync(join(dataDir, 'given-')), 'file');
  writeFileSync(file, text);
  return file;
}

const decrypted = async (content: Buffer, password: string): Promise<Buffer> =>
  Buffer.concat(await Array.fromAsync(decryptSnapshot(Readable.from([content]), password)));

const store = await startEmbeddedStore({ dataDir, nodeName: 'n1', logger });
t.teardown(() => store.stop());

/** A daily schedule that keeps one snapshot, on day 1. */
function start(t: Test, directory: string, flags = {}) {
  t.teardown(() => rmSync(defaultDirectory, { recursive: true, force: true }));
  const config = loadConfig({ dataDir, nodeName: 'n1', nodeIp: '192.0.2.1', ...flags }, {});
  const data = { everySeconds: '86400', keep: '1', directory };
  const metadata = { uid: 'ours' };
  const client = { get: async () => ({ metadata, data }) };
  let [today, polls] = [1, 0];
  const schedule = startSnapshotSchedule({
    client: () => {
      polls++;
      return client as never;
    },
    store,
    config,
    logger,
    now: () => new Date(Date.UTC(2026, 0, today)),
  });
  t.teardown(() => schedule.stop());
  /** Polls do not overlap, so two have ended when the third begins. */
  async function pollOn(day: number) {
    today = day;
    const third = polls + 3;
    await eventually('two polls end', () => {
      if (polls < third) schedule.poll();
      return polls >= third;
    });
    const { snapshots, failure } = await schedule.list();
    return { days: snapshots.map(({ takenAt }) => takenAt.getUTCDate()).join(), failure };
  }
  return { config, data, metadata, pollOn, schedule };
}

/** The schedule has a password, and has taken the snapshot of day 1. */
async function started(t: Test, flags = {}, directory = mkdtempSync(join(dataDir, 'own-'))) {
  const running = start(t, directory, { snapshotPasswordFile: fileWith('first\n'), ...flags });
  t.same(await running.pollOn(1), { days: '1', failure: '' });
  return running;
}

/** Writes the snapshot of day 1 as release 0.6.0 does. */
async function plainSnapshotIn(directory: string): Promise<{ content: Buffer; now: Date }> {
  const now = new Date(Date.UTC(2026, 0, 1));
  const path = scheduledPath(directory, now);
  const config = loadConfig({ dataDir, nodeName: 'n1', nodeIp: '192.0.2.1' }, {});
  const bytes = snapshotBytes(store, config, { withoutKeys: false, now, schedule: 'ours' });
  await writeSnapshot({ path, draft: draftIn(directory, 'n1') }, bytes);
  return { content: readFileSync(path), now };
}

const newestIn = (directory: string): Buffer => readFileSync(snapshotsIn(directory).at(-1)!.path);

t.test('a snapshot that fails removes none, and is tried again', async (t) => {
  const { data, pollOn } = await started(t);
  await t.test('on a full disk', async (t) => {
    beforeFileCall(t, fs, 'renameSync', failWith('ENOSPC', '.n1.part'));
    t.match(await pollOn(2), { days: /^1$/, failure: /ENOSPC/ });
  });
  t.same(await pollOn(2), { days: '2', failure: '' });
  t.equal(readdirSync(data.directory).length, 1, 'no draft is left');
});

t.test('no copy of the store stays open while the directory cannot be written', async (t) => {
  const { data, pollOn } = await started(t);
  mkdirSync(join(data.directory, '.n1.part'));
  t.match(await pollOn(2), { days: /^1$/, failure: /EISDIR/ });
  t.notMatch(spawnSync('ls', ['-l', `/proc/${process.pid}/fd`]).stdout.toString(), `/snapshot-${process.pid}-`);
});

t.test("an earlier cluster's snapshots neither delay the first one, nor are they pruned", async (t) => {
  const { data, metadata, pollOn } = await started(t);
  data.everySeconds = String(30 * 86_400);
  Object.assign(metadata, { uid: 'next', creationTimestamp: '2026-01-03T00:00:00Z' });
  t.same(await pollOn(2), { days: '1', failure: '' }, 'a schedule from the future proves nothing');
  t.same(await pollOn(3), { days: '1,3', failure: '' });
  t.same(await pollOn(4), { days: '1,3', failure: '' });
});

t.test('a cron expression gives the times, until an interval is set', async (t) => {
  const { data, pollOn } = await started(t);
  // 23:00 UTC on Sunday, the 4th.
  Object.assign(data, { cron: 'TZ=Asia/Tokyo 0 8 * * mon', cronEverySeconds: data.everySeconds });
  t.same([(await pollOn(4)).days, (await pollOn(5)).days, (await pollOn(6)).days], ['1', '5', '5']);
  data.everySeconds = '3600';
  t.equal((await pollOn(7)).days, '7');
});

t.test('a failure to prune is shown until the next snapshot', async (t) => {
  const { pollOn } = await started(t);
  beforeFileCall(t, fs, 'rmSync', (path) => isBroken && failWith('EIO', 'Z.snapshot')(path));
  let isBroken = true;
  t.match(await pollOn(2), { days: '1,2', failure: /cannot remove .*EIO/ });
  isBroken = false;
  t.same(await pollOn(3), { days: '3', failure: '' });
});

for (const change of [{ keep: '2' }, { everySeconds: '0' }])
  t.test(`nothing is pruned if the schedule gets ${JSON.stringify(change)} during a snapshot`, async (t) => {
    const { data, pollOn } = await started(t);
    beforeFileCall(t, fs, 'renameSync', () => Object.assign(data, change));
    t.same(await pollOn(2), { days: '1,2', failure: '' });
  });

/** An S3 bucket in memory, which fails the requests for an object that have the method `failing`. */
async function startBucket(t: Test) {
  const objects = new Map<string, Buffer>();
  const bucket = { failing: '', days: () => [...objects.keys()].map((key) => /01-0(\d)T/.exec(key)?.[1]).join() };
  const entry = ([key, { length }]) =>
    `<Contents><Key>${key}</Key><Size>${length}</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>`;
  const server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray());
    const key = decodeURIComponent(new URL(request.url!, 'http://s3').pathname.slice('/b/'.length));
    if (key === '') return response.end(`<ListBucketResult>${[...objects].map(entry).join('')}</ListBucketResult>`);
    if (request.method === bucket.failing) return response.writeHead(500).end();
    if (request.method === 'PUT') objects.set(key, body);
    if (request.method === 'DELETE') objects.delete(key);
    return response.end(request.method === 'GET' ? objects.get(key) : undefined);
  });
  t.teardown(() => server.close().closeAllConnections());
  const etcdS3CredentialsFile = join(dataDir, 'credentials');
  writeFileSync(etcdS3CredentialsFile, 'aws_access_key_id = a\naws_secret_access_key = b\n');
  const etcdS3Endpoint = `http://127.0.0.1:${await listenOnLoopback(server)}`;
  return { bucket, objects, flags: { etcdS3Endpoint, etcdS3Bucket: 'b', etcdS3CredentialsFile } };
}

t.test('the bucket keeps its old snapshot until a new one has been read back', async (t) => {
  const { bucket, flags } = await startBucket(t);
  const { pollOn } = await started(t, flags);
  for (const [method, failure, days] of [
    ['PUT', /cannot upload .*500/, '1'],
    ['GET', /cannot verify .*500/, '1,2'],
    ['DELETE', /cannot delete .*01-01T.*500/, '1,2'],
    ['', /^$/, '2'],
  ] as const) {
    bucket.failing = method;
    t.match(await pollOn(2), { failure });
    t.equal(bucket.days(), days);
  }
});

t.test('a damaged snapshot is reported until it is deleted, is replaced at once, and displaces none', async (t) => {
  const { data, pollOn, schedule } = await started(t);
  data.keep = '2';
  await pollOn(2);
  t.equal(schedule.localProblem(), undefined);

  const { path } = (await schedule.list()).snapshots[1]!;
  data.everySeconds = String(2 * 86_400);
  writeFileSync(path, 'damage', { flag: 'r+' });
  t.strictSame(
    (await schedule.list()).snapshots.map(({ damage }) => damage),
    [undefined, 'its checksum does not match'],
  );
  t.same(await pollOn(3), { days: '1,2,3', failure: '' });
  t.match(schedule.localProblem(), `${path} is damaged`);

  rmSync(path);
  await pollOn(3);
  t.equal(schedule.localProblem(), undefined);
});

t.test('a snapshot that rots in the bucket is found after a week, and displaces none', async (t) => {
  const { bucket, objects, flags } = await startBucket(t);
  const { data, pollOn, schedule } = await started(t, flags);
  data.keep = '2';
  await pollOn(2);
  const [name, content] = [...objects][1]!;
  content.write('damage');
  await pollOn(2);
  t.equal(schedule.localProblem(), undefined, 'a poll downloads nothing');

  await pollOn(9);
  t.equal(bucket.days(), '1,2,9');
  t.match(schedule.localProblem(), `${name} is damaged`);
  t.match((await schedule.uploads!.list())[1], { damage: /checksum/ });

  objects.delete(name);
  await pollOn(9);
  t.equal(schedule.localProblem(), undefined);
});

t.test('a directory gets encrypted snapshots, and a new one as soon as the password changes', async (t) => {
  const { config, data, pollOn, schedule } = await started(t, {}, t.testdir());
  t.notOk(newestIn(data.directory).includes(caKey));
  t.ok((await decrypted(newestIn(data.directory), 'first')).includes(caKey));
  t.notOk(schedule.areExposed());

  data.everySeconds = String(30 * 86_400);
  t.equal((await pollOn(2)).days, '1');
  Object.assign(config, { snapshotPasswordFile: '', backupConfig: fileWith('repository: /r\npassword: second') });
  t.equal((await pollOn(3)).days, '3', 'retention also counts the snapshots of an earlier password');
  t.ok((await decrypted(newestIn(data.directory), 'second')).includes(caKey));
  t.equal((await pollOn(4)).days, '3');
});

t.test('without a password, snapshots stay in the data directory, and the status says so', async (t) => {
  const { objects, flags } = await startBucket(t);
  const { data, pollOn, schedule } = start(t, t.testdir(), flags);
  t.match(await pollOn(2), { days: /2$/, failure: /snapshots in s3:\/\/b\/ must be encrypted/ });
  t.strictSame([readdirSync(data.directory), objects.size, snapshotsIn(defaultDirectory).length], [[], 0, 1]);
  t.match(schedule.problem(), /config set snapshot-password-file/);
  await t.rejects(schedule.uploads!.save('mine', false), /must be encrypted/);
});

t.test('a password that is unset does not bring plain snapshots back', async (t) => {
  const { objects, flags } = await startBucket(t);
  const { config, data, pollOn } = await started(t, flags, t.testdir());
  Object.assign(config, { snapshotPasswordFile: '' });
  t.match(await pollOn(2), { days: '1,2', failure: /must be encrypted/ });
  t.strictSame(
    [newestIn(data.directory), ...objects.values()].map((bytes) => bytes.includes(caKey)),
    [false, false],
  );
});

t.test('a plain snapshot of the data directory is encrypted for the bucket, once for each password', async (t) => {
  const { objects, flags } = await startBucket(t);
  const { config, pollOn, schedule } = await started(t, flags, '');
  const uploaded = () => [...objects.values()][0]!;
  const first = uploaded();
  t.notOk(first.includes(caKey));
  t.ok((await decrypted(first, 'first')).equals(newestIn(defaultDirectory)));

  Object.assign(config, { snapshotPasswordFile: fileWith('second') });
  await pollOn(1);
  const second = uploaded();
  t.ok((await decrypted(second, 'second')).equals(newestIn(defaultDirectory)));

  await schedule.stop();
  await started(t, { ...flags, snapshotPasswordFile: fileWith('second') }, '');
  t.ok(uploaded() === second, 'a restart uploads nothing');
});

t.test("0.6.0's schedule goes on with a warning, until there is a password", async (t) => {
  const { bucket, objects, flags } = await startBucket(t);
  const directory = t.testdir();
  const { content, now } = await plainSnapshotIn(directory);
  objects.set(
    scheduledObjectName({ clusterId: String(store.clusterId), schedule: 'ours', server: 'n1' }, now),
    content,
  );
  const { config, pollOn, schedule } = start(t, directory, flags);
  const arePlain = () => [newestIn(directory), ...objects.values()].map((bytes) => bytes.includes(caKey));

  t.same(await pollOn(2), { days: '2', failure: '' });
  t.strictSame([bucket.days(), arePlain(), schedule.areExposed()], ['2', [true, true], true]);
  t.strictSame([schedule.problem(), schedule.localProblem()], [undefined, undefined]);

  Object.assign(config, { snapshotPasswordFile: fileWith('first') });
  t.same(await pollOn(3), { days: '3', failure: '' });
  t.strictSame([bucket.days(), arePlain(), schedule.areExposed()], ['3', [false, false], false]);
});
