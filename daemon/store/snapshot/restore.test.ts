import { createHash } from 'node:crypto';
import { appendFileSync, createWriteStream, readFileSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import t from 'tap';
import { createLogger } from '../../lib/logger.ts';
import { temporaryDirectory } from '../../lib/testing/temporary-directory.ts';
import { startEmbeddedStore } from '../embedded/embedded.ts';
import { BoltWriter } from './bolt-writer.ts';
import { restoreStore } from './restore.ts';
import { SnapshotFileError, snapshotStatus } from './snapshot-file.ts';

const logger = createLogger('test', 'fatal');
t.setTimeout(180_000);
const directory = temporaryDirectory(t);
const file = join(directory, 'snapshot');
const members = [{ name: 'new', peerUrls: [] }];
const everything = { key: Buffer.of(0), rangeEnd: Buffer.of(0) } as const;

const restore = (snapshot: string, dataDir: string, options = {}) =>
  restoreStore({ snapshot, dataDir, nodeName: 'new', members, ...options });
const start = (dataDir: string) => startEmbeddedStore({ dataDir, nodeName: 'new', autoCompaction: 0, logger });

const first = await startEmbeddedStore({ dataDir: join(directory, 'old'), nodeName: 'old', autoCompaction: 0, logger });
await first.store.leaseGrant(1000, 7n);
for (let count = 0; count < 100; count++) {
  await first.store.put({ key: Buffer.from(`k${count % 10}`), value: Buffer.from(`${count}`), lease: 7n });
}
const before = await first.store.range(everything);
await pipeline(first.store.snapshot(), createWriteStream(file));
await first.store.put({ key: Buffer.from('later'), value: Buffer.from('not in it') });
await first.stop();

t.test('a new cluster begins with what was in the snapshot', async (t) => {
  const dataDir = join(directory, 'new');
  const { revision } = await restore(file, dataDir);
  t.equal(revision, before.revision);
  const { store, clusterId, stop } = await start(dataDir);
  t.same(await store.range(everything), before);
  t.equal((await store.range({ key: Buffer.from('k0'), revision: 2 })).kvs[0]?.value.toString(), '0', 'history, too');
  t.same(await store.leases(), [7n]);
  t.not(clusterId, first.clusterId, 'it is another cluster');
  t.same(
    (await store.members()).map(({ name }) => name),
    ['new'],
  );
  t.equal((await store.put({ key: Buffer.from('a'), value: Buffer.from('b') })).revision, before.revision + 1);
  await stop();
  const again = await start(dataDir);
  t.equal((await again.store.range(everything)).count, before.count + 1);
  await again.stop();
  await t.rejects(restore(file, dataDir), /holds a store already/);
});

t.test('a snapshot that is not whole is refused', async (t) => {
  const whole = readFileSync(file);
  const damaged = Buffer.from(whole);
  damaged[whole.length >> 1]! ^= 1;
  const cases = { damaged, cut: whole.subarray(0, whole.length - 512), short: whole.subarray(0, 100) };
  for (const [name, bytes] of Object.entries(cases)) {
    const snapshot = join(directory, name);
    writeFileSync(snapshot, bytes);
    const dataDir = join(directory, 'from damaged');
    await t.rejects(restore(snapshot, dataDir), SnapshotFileError, name);
  }
  const { revision } = await restore(file, join(directory, 'from damaged'));
  t.equal(revision, before.revision, 'the directory is as good as new');
});

t.test('revisions begin above those that clients of the old cluster have seen', async (t) => {
  const dataDir = join(directory, 'above');
  const without = [{ key: Buffer.from('k3') }];
  const restored = await restore(file, dataDir, { skipRevisions: 1000, without });
  t.equal(restored.revision, before.revision + 1000);
  const { store, stop } = await start(dataDir);
  const kept = before.kvs.filter(({ key }) => key.toString() !== 'k3');
  t.same((await store.range(everything)).kvs, kept, 'what is there is as it was, but for what it was to begin without');
  t.equal((await store.put({ key: Buffer.from('a'), value: Buffer.from('b') })).revision, restored.revision + 2);
  // Somebody who saw the old cluster go on after the snapshot.
  const cancelled = new Promise((resolve) => {
    const onCancel = (reason: { code: string } | undefined): void => resolve(reason?.code);
    void store.watch({ ...everything, startRevision: before.revision + 5 }, { onEvents() {}, onCancel });
  });
  t.equal(await cancelled, 'compacted');
  await stop();
});

t.test('a snapshot says what it is', async (t) => {
  const labelled = join(directory, 'labelled');
  const dataDir = join(directory, 'new');
  const { labelledSnapshot, stop } = await start(dataDir);
  await pipeline((await labelledSnapshot('of a test')).bytes, createWriteStream(labelled));
  await stop();
  t.match(await snapshotStatus(labelled), { label: 'of a test', revision: before.revision + 1 });
  t.match(await snapshotStatus(file), { label: undefined, revision: before.revision });
  await t.rejects(snapshotStatus(join(directory, 'damaged')), SnapshotFileError);
  const { revision } = await restore(labelled, join(directory, 'copy'));
  t.equal(revision, before.revision + 1);
});

t.test('the empty revision that etcdutl writes for --bump-revision counts, and is no key', async (t) => {
  const snapshot = join(directory, 'bumped');
  const handle = await open(snapshot, 'w+');
  const writer = new BoltWriter(handle);
  const key = Buffer.from('000000003b9aca005f0000000000000000', 'hex');
  writer.smallBucket('key', [{ key, value: Buffer.alloc(0) }]);
  writer.smallBucket('meta', [{ key: Buffer.from('scheduledCompactRev'), value: key }]);
  await writer.finish();
  await handle.close();
  appendFileSync(snapshot, createHash('sha256').update(readFileSync(snapshot)).digest());
  const dataDir = join(directory, 'from bumped');
  t.same(await restore(snapshot, dataDir), { revision: 1_000_000_000 });
});
