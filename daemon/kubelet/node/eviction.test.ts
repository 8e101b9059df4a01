import t from 'tap';
import { pod } from '../../apimachinery/testing/objects.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { runProcess } from '../../volumes/backups/restic/process.ts';
import { noteResticStart } from '../../volumes/backups/restic/start-up-memory.ts';
import { pressureRefusal } from '../pods/pressure-admission.ts';
import { settingsOf } from '../testing/settings.ts';
import { EvictionManager } from './eviction.ts';
import { evictionOrder } from './eviction-ranking.ts';
import { readSignals, withResticStartUpMemory } from './eviction-signals.ts';
import { ThresholdTracker } from './eviction-thresholds.ts';

const MI = 1024 * 1024;
const podWithMemory = (name: string, request?: string, priority = 0): Pod =>
  pod(name, { priority, ...(request && { requests: { memory: request } }) }, { uid: name });

t.test('those over their requests go first, then the less important, then the greediest', async (t) => {
  const pods = [
    podWithMemory('within', '100Mi'),
    podWithMemory('important', '10Mi', 1000),
    podWithMemory('a-little-over', '10Mi'),
    podWithMemory('far-over', '10Mi'),
    podWithMemory('asked-nothing'),
  ];
  const usage = new Map([
    ['within', 90 * MI],
    ['important', 500 * MI],
    ['a-little-over', 11 * MI],
    ['far-over', 200 * MI],
    ['asked-nothing', 50 * MI],
  ]);
  t.strictSame(
    evictionOrder(pods, usage).map(({ metadata }) => metadata?.name),
    ['far-over', 'asked-nothing', 'a-little-over', 'important', 'within'],
  );
});

t.test('each resource has its own ranking', async (t) => {
  const roomy = podWithMemory('roomy');
  roomy.spec.containers = [{ name: 'c', resources: { requests: { 'ephemeral-storage': '1Gi' } } }];
  const pods = [roomy, podWithMemory('small', '1Gi'), podWithMemory('important', undefined, 5), podWithMemory('idle')];
  const usage = new Map([
    ['roomy', 900],
    ['small', 10],
    ['important', 5000],
  ]);
  const order = (resource: Parameters<typeof evictionOrder>[2]) =>
    evictionOrder(pods, usage, resource).map(({ metadata }) => metadata.name);
  t.same(order('ephemeral-storage'), ['small', 'important', 'idle', 'roomy']);
  t.same(order('inodes'), ['roomy', 'small', 'important', 'idle']);
  t.same(order('pids'), ['roomy', 'small', 'idle', 'important']);
});

t.test('memory and PIDs are watched though a disk cannot be read', async (t) => {
  const files: Record<string, string> = {
    '/proc/meminfo': 'MemTotal: 999999 kB\nMemAvailable:   1024 kB\n',
    '/proc/sys/kernel/pid_max': '32768\n',
    '/proc/sys/kernel/threads-max': '1000\n',
    '/proc/loadavg': '0.1 0.1 0.1 2/990 77\n',
  };
  const errors: unknown[] = [];
  const node = `${t.testdir()}/missing`;
  const readings = await readSignals(
    { node },
    (error) => errors.push(error),
    async (path) => files[path] ?? '',
  );
  t.same(
    new ThresholdTracker(settingsOf().eviction.thresholds)
      .update(readings)
      .map(({ signal, available }) => [signal, available]),
    [
      ['memory.available', MI],
      ['pid.available', 10],
    ],
  );
  t.match(errors, [{ code: 'ENOENT' }]);
});

t.test(
  'under pressure only critical pods are admitted; under memory pressure also those that request or tolerate',
  async (t) => {
    const tolerant = podWithMemory('tolerant');
    tolerant.spec.tolerations = [{ operator: 'Exists' }];
    const pods = [
      podWithMemory('best-effort'),
      podWithMemory('burstable', '1Mi'),
      tolerant,
      podWithMemory('critical', undefined, 2_000_000_000),
    ];
    const admitted = (pressures: object) =>
      pods
        .filter((one) => pressureRefusal(one, { memory: false, disk: false, pid: false, ...pressures }) === undefined)
        .map(({ metadata }) => metadata.name);
    t.equal(admitted({}).length, 4);
    t.same(admitted({ memory: true }), ['burstable', 'tolerant', 'critical']);
    t.same(admitted({ memory: true, disk: true }), ['critical']);
    t.same(admitted({ pid: true }), ['critical']);
  },
);

t.test('a soft threshold is due after its grace period, and lasts until the minimum reclaim is free', async (t) => {
  const { eviction } = settingsOf(
    '--eviction-hard=pid.available<10%',
    '--eviction-soft=pid.available<300',
    '--eviction-soft-grace-period=pid.available=10s',
    '--eviction-minimum-reclaim=pid.available=50',
  );
  const tracker = new ThresholdTracker(eviction.thresholds);
  const steps: [second: number, available: number, expected: string][] = [
    [0, 300, ''],
    [1, 299, 'soft waits'],
    [9, 310, ''],
    [10, 299, 'soft waits'],
    [19, 99, 'hard due, soft waits'],
    [20, 149, 'hard due, soft due'],
    [21, 150, 'soft due'],
    [22, 349, 'soft due'],
    [23, 350, ''],
    [24, 349, ''],
  ];
  for (const [second, available, expected] of steps) {
    const reading = { signal: 'pid.available', condition: 'pid', resource: 'pids', available, capacity: 1000 } as const;
    const found = tracker.update([reading], second * 1000);
    const text = found.map(({ isHard, isDue }) => `${isHard ? 'hard' : 'soft'} ${isDue ? 'due' : 'waits'}`).join(', ');
    t.equal(text, expected, `${available} after ${second} s`);
  }
});

t.test('0% and 100% turn a threshold off', async (t) => {
  const reading = { signal: 'pid.available', condition: 'pid', resource: 'pids', available: -1, capacity: 9 } as const;
  for (const percent of [0, 100]) {
    const { thresholds } = settingsOf(`--eviction-hard=pid.available<${percent}%`).eviction;
    t.same(new ThresholdTracker(thresholds).update([reading]), []);
  }
});

t.test("a hard shortage of PIDs does not wait while pods' storage is measured", async (t) => {
  const containers = [{ name: 'c', resources: { limits: { 'ephemeral-storage': '1Gi' } } }];
  const state = {
    pod: pod('p', { containers }, { uid: 'u' }),
    runtime: { containers: [{ name: 'c', status: { id: 'c' } }] },
  };
  async function isMeasured(threshold: string): Promise<boolean> {
    let measured = false;
    const root = `${t.testdirName}/missing`;
    await new EvictionManager({
      context: { settings: settingsOf(`--eviction-hard=pid.available<${threshold}`), paths: { root, podLogs: root } },
      workers: { all: [{ active: true, state }] },
      health: { pressureCauses: {}, pressures: {} },
      storage: {
        async layerUsage() {
          measured = true;
          return 0;
        },
      },
      fileSystems: async () => ({ node: '/' }),
      podsMemoryBytes: 0,
      refreshNode() {},
    } as never).check();
    return measured;
  }
  t.equal(await isMeasured('1'), true);
  t.equal(await isMeasured('1000000000'), false);
});

t.test("for 30 s, restic's start excuses a small shortage of the host's memory", async (t) => {
  const isShort = (signal, mebibytes, ...flags) => {
    const reading = withResticStartUpMemory({ signal, available: mebibytes * MI, capacity: 512 * MI });
    return new ThresholdTracker(settingsOf(...flags).eviction.thresholds).update([reading]).length > 0;
  };
  noteResticStart(Number.NEGATIVE_INFINITY);
  t.ok(isShort('memory.available', 80));
  await runProcess(['true'], { env: {}, signal: new AbortController().signal, onLine() {} });
  t.notOk(isShort('memory.available', 80));
  t.ok(isShort('memory.available', 80, '--eviction-backup-allowance=false'));
  t.notOk(isShort('memory.available', 36));
  t.ok(isShort('memory.available', 35));
  t.ok(isShort('memory.available', 15, '--eviction-hard=memory.available<50Mi'), 'a low threshold stays on');
  t.ok(isShort('allocatableMemory.available', 80));
  noteResticStart(performance.now() - 30_000);
  t.ok(isShort('memory.available', 80));
});
