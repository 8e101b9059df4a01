import fs, { mkdirSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { loadConfig } from '../../config/config.ts';
import { createLogger } from '../../lib/logger.ts';
import { eventually } from '../../lib/testing/eventually.ts';
import { beforeFileCall, failWith } from '../../lib/testing/file-faults.ts';
import { startEmbeddedStore } from '../../store/embedded/embedded.ts';
import { startSnapshotSchedule } from './snapshot-schedule.ts';

t.setTimeout(180_000);
const logger = createLogger('test', 'fatal');
const dataDir = mkdtempSync(join(tmpdir(), 'balsa-schedule-'));
mkdirSync(join(dataDir, 'pki'));
const config = loadConfig({ dataDir, nodeName: 'n1', nodeIp: '192.0.2.1' }, {});
const store = await startEmbeddedStore({ dataDir, nodeName: 'n1', logger });
t.teardown(async () => {
  await store.stop();
  rmSync(dataDir, { recursive: true });
});

/** A daily schedule that keeps one snapshot, and has taken that of day 1. */
async function started(t: Test) {
  const data = { everySeconds: '86400', keep: '1', directory: t.testdir() };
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
  t.same(await pollOn(1), { days: '1', failure: '' });
  return { data, metadata, pollOn };
}

t.test('a snapshot that fails removes none, and is tried again', async (t) => {
  const { data, pollOn } = await started(t);
  await t.test('on a full disk', async (t) => {
    beforeFileCall(t, fs, 'renameSync', failWith('ENOSPC', '.n1.part'));
    t.match(await pollOn(2), { days: /^1$/, failure: /ENOSPC/ });
  });
  t.same(await pollOn(2), { days: '2', failure: '' });
  t.equal(readdirSync(data.directory).length, 1, 'no draft is left');
});

t.test("an earlier cluster's snapshots neither delay the first one, nor are they pruned", async (t) => {
  const { data, metadata, pollOn } = await started(t);
  data.everySeconds = String(30 * 86_400);
  Object.assign(metadata, { uid: 'next', creationTimestamp: '2026-01-03T00:00:00Z' });
  t.same(await pollOn(2), { days: '1', failure: '' }, 'a schedule from the future proves nothing');
  t.same(await pollOn(3), { days: '1,3', failure: '' });
  t.same(await pollOn(4), { days: '1,3', failure: '' });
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
