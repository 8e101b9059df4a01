import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';

import { type CgroupHost, cgroupMount, podCgroupPaths } from '../../host/cgroup-names.ts';

/** A cgroup's reads and writes on one device. */
export interface DeviceUsage {
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly reads: number;
  readonly writes: number;
}

/** A cgroup's current and cumulative usage, and its limits (0: unlimited). In seconds and bytes. */
export interface CgroupUsage {
  readonly cpuSeconds: number;
  readonly userSeconds: number;
  readonly systemSeconds: number;
  readonly periods: number;
  readonly throttledPeriods: number;
  readonly throttledSeconds: number;
  readonly memoryBytes: number;
  readonly workingSetBytes: number;
  readonly maxMemoryBytes: number;
  readonly rssBytes: number;
  readonly cacheBytes: number;
  readonly mappedFileBytes: number;
  readonly swapBytes: number;
  readonly memoryFailures: number;
  readonly oomKills: number;
  readonly pageFaults: number;
  readonly majorPageFaults: number;
  readonly processes: number;
  readonly cpuShares: number;
  readonly cpuPeriodMicros: number;
  readonly cpuQuotaMicros: number;
  readonly memoryLimitBytes: number;
  /** By `<major>:<minor>`. */
  readonly devices: ReadonlyMap<string, DeviceUsage>;
}

/** Where a pod's cgroup is, below each hierarchy; undefined when it has none. */
export async function findPodCgroup(uid: string, host: CgroupHost): Promise<string | undefined> {
  for (const path of podCgroupPaths(uid, host)) {
    if (await readdir(cgroupDirectory('memory', path, host)).then(Boolean, () => false)) return path;
  }
  return undefined;
}

/** A container's cgroup lies in its pod's, under a name that the runtime makes of its id. */
export async function findContainerCgroup(
  podCgroup: string,
  id: string,
  host: CgroupHost,
): Promise<string | undefined> {
  const names = await readdir(cgroupDirectory('memory', podCgroup, host)).catch(() => []);
  // CRI-O's monitor of the container has a cgroup beside it.
  const name = names.find((one) => one.includes(id) && !one.startsWith('crio-conmon-'));
  if (name === undefined) return undefined;
  // crun keeps the processes in a cgroup below systemd's scope.
  const subgroup = join(podCgroup, name, 'container');
  return host.systemd && (await processOf(subgroup, host)) !== undefined ? subgroup : join(podCgroup, name);
}

export const cgroupDirectory = (controller: string, path: string, { cgroup2 }: CgroupHost): string =>
  cgroup2 ? join(cgroupMount, path) : join(cgroupMount, controller, path);

const read = (file: string): Promise<string> => readFile(file, 'utf8').catch(() => '');

/** `max`, and v1's nearly 2^63, mean that there is no limit. */
export function parseLimit(text: string): number {
  const value = Number.parseInt(text, 10);
  return Number.isNaN(value) || value < 0 || value > 2 ** 62 ? 0 : value;
}

/** Lines of a key and a number. */
export function parseCounts(text: string): (key: string) => number {
  const values = new Map(text.split('\n').map((line) => line.split(' ') as [string, string]));
  return (key) => Number(values.get(key) ?? 0);
}

/** Any process of a cgroup: the way into the namespaces that its container has. */
export async function processOf(path: string, host: CgroupHost): Promise<number | undefined> {
  const first = Number.parseInt(await read(join(cgroupDirectory('memory', path, host), 'cgroup.procs')), 10);
  return Number.isNaN(first) ? undefined : first;
}

/** Reads a cgroup's files. What this kernel does not count is 0. */
export const cgroupUsage = (path: string, host: CgroupHost): Promise<CgroupUsage> =>
  host.cgroup2
    ? unifiedUsage(cgroupDirectory('', path, host))
    : splitUsage((controller) => cgroupDirectory(controller, path, host));

/** cgroup v2; Documentation/admin-guide/cgroup-v2.rst of the kernel names the files and keys. */
export async function unifiedUsage(at: string): Promise<CgroupUsage> {
  const files = ['cpu.stat', 'cpu.weight', 'cpu.max', 'memory.current', 'memory.stat', 'memory.peak', 'memory.max'];
  const more = ['memory.swap.current', 'memory.events', 'pids.current', 'io.stat'];
  const [cpuStat, weight, cpuMax, current, memoryStat, peak, memoryMax, swap, events, pids, io] = (await Promise.all(
    [...files, ...more].map((name) => read(join(at, name))),
  )) as [string, string, string, string, string, string, string, string, string, string, string];
  const cpu = parseCounts(cpuStat);
  const memory = parseCounts(memoryStat);
  // The root has no file of its own for that.
  const used = current === '' ? memory('anon') + memory('file') : parseLimit(current);
  const [quota = '', period = ''] = cpuMax.split(' ');
  const devices = new Map<string, DeviceUsage>();
  for (const line of io.split('\n').filter((one) => one !== '')) {
    const [device = '', ...pairs] = line.split(' ');
    const value = parseCounts(pairs.join('\n').replaceAll('=', ' '));
    devices.set(device, {
      readBytes: value('rbytes'),
      writtenBytes: value('wbytes'),
      reads: value('rios'),
      writes: value('wios'),
    });
  }
  return {
    cpuSeconds: cpu('usage_usec') / 1e6,
    userSeconds: cpu('user_usec') / 1e6,
    systemSeconds: cpu('system_usec') / 1e6,
    periods: cpu('nr_periods'),
    throttledPeriods: cpu('nr_throttled'),
    throttledSeconds: cpu('throttled_usec') / 1e6,
    memoryBytes: used,
    workingSetBytes: Math.max(0, used - memory('inactive_file')),
    maxMemoryBytes: parseLimit(peak),
    rssBytes: memory('anon'),
    cacheBytes: memory('file'),
    mappedFileBytes: memory('file_mapped'),
    swapBytes: parseLimit(swap),
    memoryFailures: parseCounts(events)('max'),
    oomKills: parseCounts(events)('oom_kill'),
    pageFaults: memory('pgfault'),
    majorPageFaults: memory('pgmajfault'),
    processes: parseLimit(pids),
    // The weight that runc makes of shares, back again.
    cpuShares: Math.round(2 + ((parseLimit(weight) - 1) * 262_142) / 9999),
    cpuPeriodMicros: parseLimit(period),
    cpuQuotaMicros: parseLimit(quota),
    memoryLimitBytes: parseLimit(memoryMax),
    devices,
  };
}

const ticksPerSecond = 100;

/** cgroup v1: a hierarchy for each controller. */
async function splitUsage(at: (controller: string) => string): Promise<CgroupUsage> {
  const file = (controller: string, name: string): Promise<string> => read(join(at(controller), name));
  const [used, times, cpuStat, shares, period, quota] = await Promise.all([
    file('cpuacct', 'cpuacct.usage'),
    file('cpuacct', 'cpuacct.stat'),
    file('cpu', 'cpu.stat'),
    file('cpu', 'cpu.shares'),
    file('cpu', 'cpu.cfs_period_us'),
    file('cpu', 'cpu.cfs_quota_us'),
  ]);
  const [current, peak, memoryStat, failures, memoryMax, pids, bytes, operations] = await Promise.all([
    file('memory', 'memory.usage_in_bytes'),
    file('memory', 'memory.max_usage_in_bytes'),
    file('memory', 'memory.stat'),
    file('memory', 'memory.failcnt'),
    file('memory', 'memory.limit_in_bytes'),
    file('pids', 'pids.current'),
    file('blkio', 'blkio.throttle.io_service_bytes'),
    file('blkio', 'blkio.throttle.io_serviced'),
  ]);
  const cpu = parseCounts(cpuStat);
  const time = parseCounts(times);
  const memory = parseCounts(memoryStat);
  return {
    cpuSeconds: Number(used) / 1e9,
    userSeconds: time('user') / ticksPerSecond,
    systemSeconds: time('system') / ticksPerSecond,
    periods: cpu('nr_periods'),
    throttledPeriods: cpu('nr_throttled'),
    throttledSeconds: cpu('throttled_time') / 1e9,
    memoryBytes: parseLimit(current),
    workingSetBytes: Math.max(0, parseLimit(current) - memory('total_inactive_file')),
    maxMemoryBytes: parseLimit(peak),
    rssBytes: memory('total_rss'),
    cacheBytes: memory('total_cache'),
    mappedFileBytes: memory('total_mapped_file'),
    swapBytes: memory('total_swap'),
    memoryFailures: parseLimit(failures),
    oomKills: parseCounts(await file('memory', 'memory.oom_control'))('oom_kill'),
    pageFaults: memory('total_pgfault'),
    majorPageFaults: memory('total_pgmajfault'),
    processes: parseLimit(pids),
    cpuShares: parseLimit(shares),
    cpuPeriodMicros: parseLimit(period),
    cpuQuotaMicros: parseLimit(quota),
    memoryLimitBytes: parseLimit(memoryMax),
    devices: throttledDevices(bytes, operations),
  };
}

/** Lines of `<major>:<minor> Read <count>`. */
function throttledDevices(bytes: string, operations: string): Map<string, DeviceUsage> {
  const amounts = (text: string): Map<string, number> =>
    new Map(
      text.split('\n').flatMap((line) => {
        const [device, kind, count] = line.split(' ');
        return count === undefined ? [] : [[`${device} ${kind}`, Number(count)] as const];
      }),
    );
  const moved = amounts(bytes);
  const done = amounts(operations);
  const names = new Set([...moved.keys()].map((key) => key.split(' ')[0] as string));
  const usage = (device: string): DeviceUsage => ({
    readBytes: moved.get(`${device} Read`) ?? 0,
    writtenBytes: moved.get(`${device} Write`) ?? 0,
    reads: done.get(`${device} Read`) ?? 0,
    writes: done.get(`${device} Write`) ?? 0,
  });
  return new Map([...names].map((device) => [device, usage(device)]));
}
