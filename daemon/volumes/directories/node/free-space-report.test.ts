import { statfsSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { freeSpaceAt } from '../../../host/free-space.ts';
import { createLogger } from '../../../lib/logger.ts';
import { classPathsAnnotation, disksOf, freeSpaceAnnotation } from '../rules/free-space.ts';
import { FreeSpaceReport } from './free-space-report.ts';

const GiB = 2 ** 30;

/** Disks of 100 GiB, named as the first part of their paths. Pods are evicted below 10% of `data`. */
function setUp(free: Record<string, number>, classPaths: string[]) {
  const state = { ms: 0, writes: 0, annotations: { [classPathsAnnotation]: JSON.stringify(classPaths) } };
  const room = new FreeSpaceReport({
    dataDir: '/data',
    thresholds: [{ signal: 'nodefs.available', amount: { percent: 10 } }] as never,
    fileSystems: async () => ({ node: '/data/kubelet' }),
    logger: createLogger('test', 'silent'),
    now: () => state.ms,
    async write(path) {
      if (path.endsWith('read-only')) throw new Error('Read-only file system');
    },
    async freeSpaceAt(path) {
      const disk = path.split('/')[1];
      if (free[disk] === undefined) throw new Error('EIO');
      return { disk, capacityBytes: 100 * GiB, availableBytes: free[disk] * GiB };
    },
  });
  const node = () => ({ metadata: { annotations: state.annotations } });
  const report = async () => {
    state.ms += 10_000;
    const text = await room.annotationFor(node());
    if (text !== undefined) [state.annotations[freeSpaceAnnotation], state.writes] = [text, state.writes + 1];
    return disksOf(node())?.map(({ directories, freeBytes }) => `${directories.join(' ')}: ${freeBytes / GiB}`);
  };
  return { state, report, faults: () => disksOf(node()).map(({ fault }) => fault) };
}

t.test('each disk is reported once, less what eviction keeps free; one that fails has no room', async (t) => {
  const { report } = setUp({ data: 50, big: 70 }, ['/big/a', '/big/b', '/broken', '/data/more']);
  t.strictSame(await report(), ['/data/local-path /data/more: 40', '/big/a /big/b: 70', '/broken: 0']);
});

t.test('steady writing, and files that come and go, hardly change the Node', async (t) => {
  const free = { data: 50, big: 100 };
  const { state, report } = setUp(free, ['/big']);
  for (; free.big > 50; free.big -= 0.125) await report();
  t.equal(state.writes, 7);
  state.writes = 0;
  for (let round = 0; round < 100; round++) {
    free.big = round % 2 === 0 ? 5 : 50;
    await report();
  }
  t.equal(state.writes, 1);
  await report();
  t.equal((await report())?.[1], '/big: 50');
});

t.test('a directory that is yet to be made has the disk of its nearest parent', async (t) => {
  const directory = t.testdir({ file: '' });
  const { blocks, bsize } = statfsSync(directory);
  const { disk } = await freeSpaceAt(directory);
  t.has(await freeSpaceAt(join(directory, 'not yet/made')), { disk, capacityBytes: blocks * bsize });
  await t.rejects(freeSpaceAt(join(directory, 'file/below')), /Not a directory/);
});

t.test("a full or read-only disk is reported as such, unless it is the kubelet's", async (t) => {
  const free = { data: 0, big: 70, small: 0 };
  const { report, faults } = setUp(free, ['/big/read-only', '/small']);
  await report();
  await report();
  t.strictSame(faults(), [undefined, 'is read-only', 'is full']);
  free.small = 0.002;
  await report();
  t.strictSame(faults(), [undefined, 'is read-only', undefined]);
});
