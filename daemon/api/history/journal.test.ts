import { randomBytes } from 'node:crypto';
import fs, { appendFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { beforeFileCall, failWith } from '../../lib/testing/file-faults.ts';
import { Journal } from './journal.ts';

const hour = 3_600_000;
const limits = { retentionMs: 24 * hour, maxBytes: 2 ** 20 };
const start = { revision: 1, at: 1_800_000_000_000 };

const entry = (key: string, revision: number, bytes = 10) => ({
  key,
  revision,
  createRevision: 1,
  version: revision,
  value: randomBytes(bytes),
});
const change = (journal: Journal, key: string, revision: number, at = start.at, bytes = 10) =>
  journal.append([{ entry: entry(key, revision, bytes), previous: entry(key, revision - 1) }], { revision, at });

/** Closed when the test ends. */
async function open(t, ...args: Parameters<typeof Journal.open>) {
  const journal = await Journal.open(...args);
  t.teardown(() => journal.close());
  return journal;
}

async function revisions(journal: Journal, key: string, before = Infinity) {
  const found: (number | 'damaged')[] = [];
  for await (const entries of journal.read(key, before))
    found.unshift(...(entries?.map(({ revision }) => revision) ?? ['damaged']));
  return found;
}
const files = (root: string) => readdirSync(join(root, 'v1-1')).map((name) => join(root, 'v1-1', name));

t.test('the size is bounded, and the oldest change kept has the state before it', async (t) => {
  const root = t.testdir();
  const journal = await open(t, root, 1n, start, limits);
  for (let revision = 2; revision < 100; revision++) {
    await change(journal, 'a', revision, start.at, 30_000);
    t.ok(files(root).reduce((sum, file) => sum + statSync(file).size, 0) <= limits.maxBytes);
  }
  const kept = await revisions(journal, 'a');
  t.ok(kept.length > 20);
  t.same([kept[0], kept.at(-1)], [journal.spans[0].from.revision, 99]);
  t.same(await revisions(journal, 'b'), []);
});

t.test('the age is bounded, also while nothing changes', async (t) => {
  const journal = await open(t, t.testdir(), 1n, start, limits);
  await change(journal, 'a', 2);
  await journal.append([], { revision: 3, at: start.at + 23 * hour });
  t.same(await revisions(journal, 'a'), [1, 2]);
  await journal.append([], { revision: 4, at: start.at + 25 * hour });
  t.same(await revisions(journal, 'a'), []);
});

t.test('a torn or damaged write loses only itself', async (t) => {
  const root = t.testdir();
  const journal = await open(t, root, 1n, start, limits);
  for (const revision of [2, 3, 4]) await change(journal, 'a', revision);
  const [blocks, index] = files(root).sort();
  appendFileSync(index, Buffer.alloc(37));
  writeFileSync(blocks, readFileSync(blocks).subarray(0, -1));
  const again = await open(t, root, 1n, { revision: 9, at: start.at }, limits);
  t.same(again.end, { revision: 4, at: start.at });
  await change(again, 'a', 5);
  t.same(await revisions(again, 'a'), [1, 2, 3, 'damaged', 4, 5]);
});

t.test('the history of another store, or of revisions that this one has lost, is not taken for its own', async (t) => {
  const root = t.testdir();
  for (const [clusterId, revision] of [
    [2n, 9],
    [1n, 4],
  ] as const) {
    await change(await open(t, root, 1n, start, limits), 'a', 5);
    t.same(await revisions(await open(t, root, clusterId, { ...start, revision }, limits), 'a'), []);
    t.same(readdirSync(root), [`v1-${clusterId}`]);
  }
});

t.test('a full disk costs only the changes that it refuses', async (t) => {
  const journal = await open(t, t.testdir(), 1n, start, limits);
  await change(journal, 'a', 2);
  await journal.close();
  await t.test('while it is full', async (t) => {
    beforeFileCall(t, fs.promises, 'open', failWith('ENOSPC', 'v1-1'));
    await t.rejects(change(journal, 'a', 3), /ENOSPC/);
  });
  await change(journal, 'a', 5);
  t.same(await revisions(journal, 'a'), [1, 2, 4, 5]);
});
