import { execFileSync } from 'node:child_process';
import { linkSync, mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { createLogger } from '../../../lib/logger.ts';
import { measureLocalPath } from './measure.ts';
import { LocalPathUsage } from './usage.ts';

function setUp(t, names, measure?) {
  const dataDir = t.testdir();
  const paths = names.map((name) => join(dataDir, `local-path/pvc-${name}_default_${name}`));
  for (const path of paths) mkdirSync(path, { recursive: true });
  const clock = { ms: 0 };
  const usage = new LocalPathUsage({
    dataDir,
    logger: createLogger('test', 'silent'),
    now: () => clock.ms,
    ...(measure && { measure }),
  });
  // The waits for a walk do not keep a process running.
  const keepAlive = setTimeout(() => {}, 600_000);
  t.teardown(() => clearTimeout(keepAlive));
  return { usage, paths, clock };
}

t.test('hard links count once, holes not at all, and an absent directory is not empty', async (t) => {
  const path = t.testdir({ file: 'x'.repeat(1 << 20), sparse: '' });
  linkSync(join(path, 'file'), join(path, 'link'));
  truncateSync(join(path, 'sparse'), 1 << 30);
  const usedBytes = Number.parseInt(execFileSync('du', ['-sB1', path], { encoding: 'utf8' }), 10);
  t.ok(usedBytes < 2 << 20);
  for (const isLowPriority of [false, true])
    t.strictSame(await measureLocalPath(path, { isLowPriority }), { usedBytes, inodesUsed: 3 });
  await t.rejects(measureLocalPath(join(path, 'absent')), { code: 'ENOENT' });
});

t.test('each volume has its own figures, which add up; a large tree is walked more rarely', async (t) => {
  const walked: string[] = [];
  const { usage, paths, clock } = setUp(t, ['large', 'small'], async (path) => {
    walked.push(path.split('_').at(-1));
    return path.endsWith('large') ? { usedBytes: 1e9, inodesUsed: 1e6 } : { usedBytes: 4096, inodesUsed: 1 };
  });
  writeFileSync(join(paths[0], '../not-a-volume'), '');
  const all = await usage.all();
  t.strictSame([...all.keys()].sort(), paths);
  const { usedBytes, availableBytes = 0, capacityBytes } = all.get(paths[0]) ?? {};
  t.strictSame([usedBytes, capacityBytes], [1e9, 1e9 + availableBytes]);
  t.has(all.get(paths[1]), { usedBytes: 4096, inodesUsed: 1 });
  const walkedAt = async (ms) => {
    [clock.ms, walked.length] = [ms, 0];
    await usage.all();
    return walked.toSorted();
  };
  t.strictSame(await walkedAt(1000), []);
  t.strictSame(await walkedAt(60_000), ['small']);
  t.strictSame(await walkedAt(600_000), ['large', 'small']);
  rmSync(paths[0], { recursive: true });
  t.strictSame([...(await usage.all()).keys()], [paths[1]]);
});

t.test(
  'a request does not wait for a long walk, a disk has one walk at a time, and a failure is unknown',
  async (t) => {
    const walks: { resolve; reject }[] = [];
    const { usage, clock } = setUp(
      t,
      ['a', 'b'],
      () => new Promise((resolve, reject) => walks.push({ resolve, reject })),
    );
    const used = async () => [...(await usage.all()).values()].map(({ usedBytes }) => usedBytes).sort();
    const end = (how, value) => {
      walks.pop()?.[how](value);
      return new Promise(setImmediate);
    };
    t.strictSame([await used(), await used()].flat(), Array(4).fill(undefined));
    t.equal(walks.length, 1);
    for (const usedBytes of [1, 2]) await end('resolve', { usedBytes, inodesUsed: 1 });
    t.strictSame(await used(), [1, 2]);
    clock.ms = 60_000;
    t.strictSame(await used(), [1, 2], 'the previous sizes stand during a walk');
    for (const _ of [1, 2]) await end('reject', new Error('EIO'));
    t.strictSame(await used(), [undefined, undefined]);
  },
);
