import fs, { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import t from 'tap';
import { beforeFileCall, failWith } from '../lib/testing/file-faults.ts';
import { finishReplacement, replaceState } from './replace-state.ts';

const filesIn = (directory: string) =>
  Object.fromEntries(
    readdirSync(directory, { recursive: true, encoding: 'utf8' })
      .filter((path) => statSync(join(directory, path)).isFile())
      .map((path) => [path, readFileSync(join(directory, path), 'utf8')]),
  );
const after = (kept: string) => ({ store: 'new', volume: 'data', [`${kept}/store`]: 'old', [`${kept}/removed`]: 'x' });

t.test('what is replaced is kept, and a failure changes nothing', async (t) => {
  const before = { store: 'old', removed: 'x', volume: 'data' };
  const dataDir = t.testdir(before);
  const prepare = async (draft: string) => writeFileSync(join(draft, 'store'), 'new');
  const failing = (draft: string) => prepare(draft).then(() => Promise.reject(new Error('disk full')));
  await t.rejects(replaceState(dataDir, ['store', 'removed'], failing), /disk full/);
  t.strictSame(filesIn(dataDir), before);
  const { keptIn } = await replaceState(dataDir, ['store', 'removed'], prepare);
  t.strictSame(filesIn(dataDir), after(basename(keptIn!)));
});

t.test('a crash after any step is finished', async (t) => {
  const plan = { 'plan.json': JSON.stringify({ format: 1, keptIn: 'kept', replace: ['store'], retire: ['removed'] }) };
  const crashes: Record<string, string | Record<string, string>>[] = [
    { store: 'old', removed: 'x', restoring: { ...plan, store: 'new' } },
    { store: 'old', kept: { removed: 'x' }, restoring: { ...plan, store: 'new' } },
    { kept: { removed: 'x', store: 'old' }, restoring: { ...plan, store: 'new' } },
    { store: 'new', kept: { removed: 'x', store: 'old' }, restoring: plan },
  ];
  for (const [step, files] of crashes.entries())
    await t.test(`step ${step}`, async (t) => {
      const dataDir = t.testdir({ ...files, volume: 'data' });
      t.ok(finishReplacement(dataDir));
      t.strictSame(filesIn(dataDir), after('kept'));
    });
  t.notOk(finishReplacement(t.testdir({ store: 'old', restoring: { store: 'half' } })), 'but not an incomplete draft');
});

t.test('a draft that leaves no room for its plan is removed', async (t) => {
  const dataDir = t.testdir({ store: 'old' });
  beforeFileCall(t, fs, 'openSync', failWith('ENOSPC', 'plan.json'));
  const prepare = async (draft: string) => writeFileSync(join(draft, 'store'), 'new');
  await t.rejects(replaceState(dataDir, ['store'], prepare), /ENOSPC/);
  t.strictSame(filesIn(dataDir), { store: 'old' });
});

t.test('a plan that cannot be followed is named, and nothing moves', async (t) => {
  const damaged = /plan\.json is damaged.*restore again/;
  const plans = {
    '': damaged,
    '{"format":1,': damaged,
    null: damaged,
    '{"format":1,"keptIn":"k","retire":["store"]}': damaged,
    '{"format":2}': /newer version/,
  };
  for (const [index, [plan, message]] of Object.entries(plans).entries())
    await t.test(`plan ${index}`, async (t) => {
      const dataDir = t.testdir({ store: 'old', restoring: { 'plan.json': plan, store: 'new' } });
      const before = filesIn(dataDir);
      t.throws(() => finishReplacement(dataDir), message);
      t.strictSame(filesIn(dataDir), before);
    });
});

for (const failing of [1, 2, 3])
  t.test(`a replacement whose move ${failing} fails loses nothing, and is finished later`, async (t) => {
    const dataDir = t.testdir({ store: 'old', removed: 'x', volume: 'data' });
    let moves = 0;
    beforeFileCall(t, fs, 'renameSync', (path) => {
      if (['store', 'removed'].includes(basename(path)) && ++moves === failing) failWith('EIO', '')(path);
    });
    const prepare = async (draft: string) => writeFileSync(join(draft, 'store'), 'new');
    await t.rejects(replaceState(dataDir, ['store', 'removed'], prepare), /EIO/);
    t.ok(finishReplacement(dataDir));
    t.strictSame(filesIn(dataDir), after(readdirSync(dataDir).find((name) => name.startsWith('replaced-'))!));
  });
