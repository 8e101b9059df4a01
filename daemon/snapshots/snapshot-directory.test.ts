import fs, { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import t from 'tap';
import { createLogger } from '../lib/logger.ts';
import { beforeFileCall, failWith } from '../lib/testing/file-faults.ts';
import { temporaryDirectory } from '../lib/testing/temporary-directory.ts';
import { startEmbeddedStore } from '../store/embedded/embedded.ts';
import type { ClusterLabel } from './label.ts';
import { isTakenBy, scheduleOf } from './schedule-config.ts';
import {
  draftIn,
  pruneSnapshots,
  requireFreeSpace,
  scheduledPath,
  snapshotsIn,
  writeSnapshot,
} from './snapshot-directory.ts';

t.setTimeout(180_000);
const logger = createLogger('test', 'fatal');
const dataDir = temporaryDirectory(t);
const running = await startEmbeddedStore({ dataDir, nodeName: 'n1', logger });
t.teardown(() => running.stop());

const day = (number: number): Date => new Date(Date.UTC(2026, 0, number));
const schedule = { metadata: { uid: 'ours', creationTimestamp: day(3).toISOString() } };
const isOwn = (label: ClusterLabel) => isTakenBy(schedule, 'n1', label);
const daysIn = (directory: string) => snapshotsIn(directory).map(({ takenAt }) => takenAt.getUTCDate());

async function add(directory: string, on: number, differing: object = {}): Promise<string> {
  const label = { format: 1, server: 'n1', schedule: 'ours', takenAt: day(on).toISOString(), ...differing };
  const path = scheduledPath(directory, day(on));
  const { bytes } = await running.labelledSnapshot(JSON.stringify(label));
  await writeSnapshot({ path, draft: draftIn(directory, 'n1') }, bytes);
  return path;
}

t.test("only this schedule's own whole snapshots are counted and removed", async (t) => {
  const directory = t.testdir({ 'mine.snapshot': 'somebody put this here' });
  const released = { format: undefined, schedule: undefined };
  await add(directory, 2, released); // Older than the schedule.
  await add(directory, 4, released);
  await add(directory, 5, { schedule: undefined }); // Saved by a user under such a name.
  await add(directory, 6, { schedule: 'of a cluster that was lost' });
  await add(directory, 7, { server: 'n2' });
  for (const on of [8, 9, 11]) await add(directory, on);
  const damaged = await add(directory, 10);
  writeFileSync(damaged, readFileSync(damaged).fill(7, 5000, 5010));
  t.same(await pruneSnapshots(directory, { keep: 0, now: day(12), isOwn }), []);
  await pruneSnapshots(directory, { keep: 2, now: day(12), isOwn });
  t.same(daysIn(directory), [2, 5, 6, 7, 9, 10, 11]);
  t.equal(readdirSync(directory).length, 8);
});

t.test('one taken after the clock was set back is the newest', async (t) => {
  const directory = t.testdir();
  for (const on of [20, 21, 5, 6]) {
    await add(directory, on);
    await pruneSnapshots(directory, { keep: 2, now: day(on), isOwn });
  }
  t.same(daysIn(directory), [5, 6]);
});

t.test('half a snapshot is none, and none is overwritten', async (t) => {
  const directory = t.testdir();
  const files = { path: join(directory, 'a.snapshot'), draft: draftIn(directory, 'n1') };
  async function* half(failure?: Error): AsyncGenerator<Buffer> {
    yield Buffer.from('x');
    if (failure !== undefined) throw failure;
  }
  await t.rejects(writeSnapshot(files, half(new Error('the store has gone'))), /the store has gone/);
  await t.rejects(writeSnapshot(files, half()), /not a whole snapshot/);
  const path = await add(directory, 1);
  await t.rejects(add(directory, 1), /is there already/);
  t.same(readdirSync(directory), [basename(path)]);
});

t.test('a mistyped schedule removes nothing', async (t) => {
  for (const keep of ['ten', '', '-1', '1.5', '0x1']) t.equal(scheduleOf({ metadata: {}, data: { keep } }).keep, 0);
});

for (const [module, call] of [
  [fs.promises, 'open'],
  [fs, 'rmSync'],
])
  t.test(`a snapshot whose ${call} fails is reported, and the others are pruned`, async (t) => {
    const directory = t.testdir();
    for (const on of [4, 5, 6]) await add(directory, on);
    beforeFileCall(t, module, call, failWith('EIO', scheduledPath(directory, day(4))));
    await t.rejects(pruneSnapshots(directory, { keep: 1, now: day(7), isOwn }), /EIO/);
    t.same(daysIn(directory), [4, 6]);
  });

t.test('a snapshot that would fill its disk is refused', async (t) => {
  t.throws(() => requireFreeSpace(t.testdir(), 2 ** 60), /MiB free: free some space.* --every .* --keep /);
});
