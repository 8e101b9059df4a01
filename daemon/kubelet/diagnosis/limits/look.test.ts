import t from 'tap';
import type { Cgroup } from './cgroup-readings.ts';
import { lookAt, newPodCounters, type Run } from './look.ts';
import { type MeasuredPlace, measure, volumePlaces } from './space.ts';

const Mi = 1 << 20;

interface Usage {
  readonly limit?: number;
  readonly peak?: number;
  readonly anon?: number;
  readonly shmem?: number;
  readonly kernel?: number;
  readonly ooms?: number;
  readonly pids?: {
    max: number;
    current: number;
    peak?: number;
    refused?: number;
    processes?: number;
    threads?: number;
  };
}

/** IDs above the kernel's largest, so that no process of the host has one. */
const ids = (count = 0): string => Array.from({ length: count }, (_, at) => `${5_000_000 + at}\n`).join('');

/** A cgroup's files, in the kernel's formats. Memory is given in mebibytes. */
function cgroupOf(
  cgroup2: boolean,
  { limit, peak = limit ?? 0, anon = 0, shmem = 0, kernel = 0, ooms = 1, pids }: Usage,
): Cgroup {
  const ofVersion = cgroup2
    ? {
        'memory.max': limit ? limit * Mi : 'max',
        'memory.peak': peak * Mi,
        'memory.stat': `anon ${anon * Mi}\nfile ${shmem * Mi}\nkernel ${kernel * Mi}\nsock 0\nshmem ${shmem * Mi}\n`,
        'memory.events': `low 0\nhigh 0\nmax 35\noom ${ooms}\noom_kill 1\noom_group_kill 1\n`,
        'cgroup.threads': ids(pids?.threads),
      }
    : {
        'memory.limit_in_bytes': limit ? limit * Mi : '9223372036854771712',
        'memory.max_usage_in_bytes': peak * Mi,
        'memory.kmem.usage_in_bytes': kernel * Mi,
        'memory.stat': `rss 0\nshmem 0\ntotal_cache ${shmem * Mi}\ntotal_rss ${anon * Mi}\ntotal_shmem ${shmem * Mi}\n`,
        tasks: ids(pids?.threads),
      };
  const files = {
    ...ofVersion,
    'pids.max': pids?.max || 'max',
    'pids.current': pids?.current ?? 1,
    'pids.peak': pids?.peak ?? pids?.current ?? 1,
    'pids.events': `max ${pids?.refused ?? 0}\n`,
    'cgroup.procs': ids(pids?.processes),
  };
  return { cgroup2, read: async (_, file) => String(files[file] ?? '') };
}

const place = (kind: MeasuredPlace['kind'], used: number, size: number, more = {}): MeasuredPlace => ({
  kind,
  title: kind === 'shm' ? '/dev/shm' : 'volume work',
  field: 'spec.volumes[0].emptyDir',
  path: '',
  isWritten: true,
  capacityBytes: size * Mi,
  usedBytes: used * Mi,
  availableBytes: (size - used) * Mi,
  inodes: 100,
  inodesFree: 90,
  inodesUsed: 10,
  ...more,
});

const killed = { isOomKilled: true };
const unlimited = { container: { name: 'app' } };
const earlier = (counters: object) => ({ before: { ...newPodCounters, ...counters } });
const full = { max: 32, current: 32 };

/** The pod's cgroup, the container's if it runs, the rest of the run, and the diagnosis. The container's limit is 48Mi. */
const cases: Record<string, [pod: Usage, own: Usage | undefined, run: Partial<Run>, says: RegExp | undefined]> = {
  'a heap': [{ limit: 48 }, undefined, killed, /^MemoryLimitReached .*48Mi/],
  'a volume in memory': [
    { limit: 48, shmem: 46 },
    undefined,
    { ...killed, places: [place('shm', 0, 64), place('memory', 46, 48)] },
    /^MemoryHeldByFiles .*volume work.* 46Mi/,
  ],
  "an earlier run's files, which leave no room to start": [
    { limit: 48, shmem: 46 },
    undefined,
    { mayLackRoom: true, places: [place('shm', 46, 64)], ...earlier({ podFiles: 46 * Mi }) },
    /^MemoryHeldByFiles .*\/dev\/shm/,
  ],
  'shared memory segments': [{ limit: 48, shmem: 40 }, undefined, killed, /^MemoryHeldByFiles shared memory/],
  "a sidecar's files, within the sidecar's limit": [
    { limit: 1072, peak: 300, shmem: 200 },
    undefined,
    { ...killed, places: [place('memory', 200, 1072, { isWritten: false })] },
    /^MemoryLimitReached/,
  ],
  'old files in a pod without a limit': [
    { peak: 200, shmem: 100 },
    undefined,
    { ...killed, places: [place('memory', 100, 999)], ...earlier({ podFiles: 100 * Mi }) },
    /^MemoryLimitReached/,
  ],
  'files that the run has written slowly, in a pod without a limit': [
    { peak: 200, shmem: 46 },
    undefined,
    { ...killed, places: [place('memory', 46, 999)], ...earlier({ podFiles: 45 * Mi, ownFiles: 45 * Mi }) },
    /^MemoryHeldByFiles/,
  ],
  'a SIGKILL with room to spare': [{ limit: 48, shmem: 20 }, undefined, { mayLackRoom: true }, undefined],
  'kernel memory of a container that runs on': [
    { limit: 48, kernel: 40 },
    { limit: 48, kernel: 40 },
    killed,
    /^MemoryHeldByKernel .*40Mi/,
  ],
  'a kill below the limit': [{ limit: 48, peak: 20, ooms: 0 }, undefined, killed, /^NodeOutOfMemory/],
  'a kill without a limit': [{ peak: 900, ooms: 0 }, undefined, { ...killed, ...unlimited }, /^NodeOutOfMemory/],
  zombies: [
    { pids: full },
    { pids: { max: 0, current: 31, processes: 1, threads: 1 } },
    {},
    /32 .* 30 of them are zombies/,
  ],
  threads: [
    { pids: full },
    { pids: { max: 0, current: 31, processes: 1, threads: 31 } },
    {},
    /31 threads in 1 process$/,
  ],
  'a refused fork': [
    { pids: { max: 32, current: 3 } },
    { pids: { max: 0, current: 2, refused: 1 } },
    {},
    /limit of 32/,
  ],
  'a fork that was refused before the last look': [
    { pids: { max: 32, current: 3 } },
    { pids: { max: 0, current: 2, refused: 1 } },
    earlier({ ownRefusals: 1 }),
    undefined,
  ],
  'an end at the peak': [{ pids: { max: 32, current: 1, peak: 32 } }, undefined, {}, /^ProcessLimitReached/],
  'an end long after the peak': [
    { pids: { max: 32, current: 1, peak: 32 } },
    undefined,
    earlier({ peakTasks: 32 }),
    undefined,
  ],
  'a peak of unknown age': [{ pids: { max: 32, current: 1, peak: 32 } }, undefined, { before: undefined }, undefined],
  'a full /dev/shm': [{}, undefined, { places: [place('shm', 64, 64)] }, /^SharedMemoryFull .*64Mi/],
  'a claim without inodes': [
    {},
    undefined,
    { places: [place('volume', 1, 64, { inodesFree: 0 })] },
    /^VolumeFull .*no inodes/,
  ],
  "the node's disk, without its figures": [
    {},
    undefined,
    { places: [place('node-disk', 900, 900)] },
    /^NodeDiskFull \D*$/,
  ],
  "another container's full volume": [
    {},
    undefined,
    { places: [place('memory', 8, 8, { isWritten: false })] },
    undefined,
  ],
  'a file system that counts nothing': [
    {},
    undefined,
    { places: [place('volume', 0, 0, { inodes: 0, inodesFree: 0 })] },
    undefined,
  ],
};

for (const cgroup2 of [false, true])
  t.test(`the limit that a run has hit, under cgroup v${cgroup2 ? 2 : 1}`, async (t) => {
    for (const [name, [pod, own, run, says]] of Object.entries(cases)) {
      const { diagnosis } = await lookAt({
        container: { name: 'app', resources: { limits: { memory: '48Mi' } } },
        podCgroup: cgroupOf(cgroup2, pod),
        ownCgroup: own && cgroupOf(cgroup2, own),
        places: [],
        before: newPodCounters,
        isOomKilled: false,
        mayLackRoom: false,
        repeatsTaskLimit: false,
        ...run,
      });
      if (says === undefined) t.equal(diagnosis, undefined, name);
      else t.match(`${diagnosis?.reason} ${diagnosis?.finding}`, says, name);
    }
  });

t.test('only the volumes that a container can write are measured, and one that has gone is passed over', async (t) => {
  const volumes = ['written', 'read', 'unused', 'gone'].map((name) => ({
    name,
    persistentVolumeClaim: { claimName: name },
  }));
  const volumeMounts = ['written', 'read', 'gone'].map((name) => ({
    name,
    mountPath: `/${name}`,
    readOnly: name === 'read',
  }));
  const directory = t.testdir();
  const mounted = new Map(
    volumes.map(({ name }) => [name, { path: name === 'gone' ? `${directory}/gone` : directory, readOnly: false }]),
  );
  const container = { name: 'app', volumeMounts };
  const places = volumePlaces({ metadata: {}, spec: { containers: [container], volumes } }, container, mounted);
  t.strictSame(
    (await measure(places, false)).map(({ title }) => title),
    ['volume written'],
  );
});
