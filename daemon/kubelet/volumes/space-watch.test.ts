import t from 'tap';
import type { FileSystemUsage } from '../../host/file-system-usage.ts';
import { createLogger } from '../../lib/logger.ts';
import { fillingDisks } from '../node/filling-disks.ts';
import { type Space, SpaceWatch } from './space-watch.ts';

const mib = 2 ** 20;
const roomy = { capacityBytes: 1000 * mib, availableBytes: 500 * mib, inodes: 10_000, inodesFree: 5000 };

/** Returns a function that checks a pod's one claim while it has that usage. Without a usage, the volume hangs. */
function watched({ space = { of: 'volume' } as Space, mounted = {}, mount = {}, claim = {} } = {}) {
  let usage: object | undefined;
  const pod = {
    metadata: { uid: 'uid' },
    spec: {
      containers: [{ volumeMounts: [{ name: 'data', ...mount }] }],
      volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'uploads', ...claim } }],
    },
  };
  const volumes = new Map([['data', { path: '/data', readOnly: false, measure: 'file-system', ...mounted }]]);
  const worker = {
    state: { pod, volumes, lowOnSpace: [] as { reason: string }[] },
    wakes: 0,
    wake: () => worker.wakes++,
  };
  const measure = async () =>
    (usage ? { ...roomy, ...usage } : Promise.reject(new Error('it hangs'))) as FileSystemUsage;
  const watch = new SpaceWatch({
    pods: () => [worker as never],
    driverUsage: async () => [{ podUid: 'uid', volume: 'data', claim: undefined, ...(await measure()) }],
    spaceOf: () => measure().then(() => space),
    measure,
    logger: createLogger('test', 'error'),
  });
  const reasonAt = async (figures?: object): Promise<string | undefined> => {
    usage = figures;
    await watch.check();
    return worker.state.lowOnSpace[0]?.reason;
  };
  return { reasonAt, watch, worker };
}

const free = (amount: number) => ({ availableBytes: amount * mib });

t.test('a claim fills, is full and recovers, and its pod is written only at those changes', async (t) => {
  const { reasonAt, worker } = watched();
  const reasons: unknown[] = [];
  for (const amount of [120, 99, 120, 0, 12, 20, 160]) reasons.push(await reasonAt(free(amount)));
  t.strictSame(reasons, [undefined, 'AlmostFull', 'AlmostFull', 'Full', 'Full', 'AlmostFull', undefined]);
  t.equal(worker.wakes, 4);
});

t.test('inodes count too, unless the file system has no limit on them', async (t) => {
  t.equal(await watched().reasonAt({ inodesFree: 0 }), 'OutOfInodes');
  t.equal(await watched().reasonAt({ inodesFree: 900 }), 'AlmostOutOfInodes');
  t.equal(await watched().reasonAt({ inodes: 0, inodesFree: 0 }), undefined);
});

t.test('a large share with a small percentage free has room', async (t) => {
  t.equal(await watched().reasonAt({ capacityBytes: 2 ** 44, availableBytes: 2 ** 38 }), undefined);
});

t.test("a CSI volume goes by its driver's figures", async (t) => {
  t.equal(await watched({ mounted: { measure: undefined } }).reasonAt(free(0)), 'Full');
});

t.test('a volume that cannot be measured stays as it was', async (t) => {
  const { reasonAt } = watched();
  await reasonAt(free(0));
  t.equal(await reasonAt(undefined), 'Full');
});

t.test('a volume that the pod only reads may be full', async (t) => {
  for (const place of ['mounted', 'mount', 'claim'])
    t.equal(await watched({ [place]: { readOnly: true } }).reasonAt(free(0)), undefined, place);
});

t.test('a directory on a shared disk is reported as that disk', async (t) => {
  t.equal(await watched({ space: { of: 'node' } }).reasonAt(free(0)), undefined);
  const { reasonAt, watch } = watched({ space: { of: 'disk', path: '/mnt/big' } });
  t.equal(await reasonAt(free(50)), undefined);
  t.match(watch.fillingDisks, [{ path: '/mnt/big', lacksInodes: false }]);
  await reasonAt(undefined);
  t.equal(watch.fillingDisks.length, 1, 'also while it does not answer');
  await reasonAt(free(500));
  t.strictSame(watch.fillingDisks, []);
});

t.test("the node's disk fills before its eviction threshold, and recovers well above that", async (t) => {
  const reading = { signal: 'nodefs.available', condition: 'disk', resource: 'ephemeral-storage', capacity: 100 };
  const statesAt = (percent: number | undefined, amounts: number[]): boolean[] => {
    const thresholds = percent ? [{ signal: 'nodefs.available', amount: { percent } }] : [];
    let filling: ReturnType<typeof fillingDisks> = [];
    return amounts.map((available) => {
      filling = fillingDisks([{ ...reading, available } as never], thresholds as never, filling);
      return filling.length > 0;
    });
  };
  t.strictSame(statesAt(10, [15, 13, 15, 5, 17]), [false, true, true, true, false]);
  t.strictSame(statesAt(undefined, [9, 7]), [false, true], 'without a threshold');

  const full = [{ ...reading, available: 1 }] as never;
  const thresholdOf = (signal: string) => [{ signal, amount: { percent: 10 } }] as never;
  t.match(fillingDisks(full, thresholdOf('nodefs.available'), []), [{ evictsPods: true }]);
  t.match(fillingDisks(full, thresholdOf('memory.available'), []), [{ evictsPods: false }]);
});
