// What a cgroup's files say about its limits. A file that this kernel lacks, or that has gone with its container, reads as 0.
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { CgroupHost } from '../../../host/cgroup-names.ts';
import { cgroupDirectory, parseCounts, parseLimit } from '../../container/cgroup-usage.ts';

export interface Cgroup {
  readonly cgroup2: boolean;
  read(controller: string, file: string): Promise<string>;
}

function ifGone(error: NodeJS.ErrnoException): string {
  // ENODEV: the cgroup was removed while its file was open.
  if (error.code === 'ENOENT' || error.code === 'ENODEV') return '';
  throw error;
}

export const cgroupAt = (path: string, host: CgroupHost): Cgroup => ({
  cgroup2: host.cgroup2,
  read: (controller, file) => readFile(join(cgroupDirectory(controller, path, host), file), 'utf8').catch(ifGone),
});

/** A text that changes whenever a process of the cgroup has run. */
export const readCpuTime = (cgroup: Cgroup): Promise<string> =>
  cgroup.cgroup2 ? cgroup.read('cpu', 'cpu.stat') : cgroup.read('cpuacct', 'cpuacct.usage');

/** In bytes. The page cache is left out, because the kernel drops it before it kills. */
export interface MemoryReading {
  /** 0: none. */
  readonly limit: number;
  /** 0 under cgroup v2 before Linux 5.19. */
  readonly peak: number;
  readonly ofProcesses: number;
  /** Files in a tmpfs, and shared memory segments. */
  readonly ofFiles: number;
  readonly ofKernel: number;
  /** How often a limit in this cgroup has called the OOM killer. Only cgroup v2 counts that. */
  readonly ooms: number | undefined;
}

export async function readMemory(cgroup: Cgroup): Promise<MemoryReading> {
  const read = (file: string): Promise<string> => cgroup.read('memory', `memory.${file}`);
  const bytes = async (file: string): Promise<number> => parseLimit(await read(file));
  const stat = parseCounts(await read('stat'));
  if (!cgroup.cgroup2)
    return {
      limit: await bytes('limit_in_bytes'),
      peak: await bytes('max_usage_in_bytes'),
      ofProcesses: stat('total_rss'),
      ofFiles: stat('total_shmem'),
      ofKernel: await bytes('kmem.usage_in_bytes'),
      ooms: undefined,
    };

  // The key `kernel` came with Linux 5.18.
  const kernel = stat('kernel') || stat('slab') + stat('kernel_stack') + stat('pagetables');
  const events = await read('events');
  return {
    limit: await bytes('max'),
    peak: await bytes('peak'),
    ofProcesses: stat('anon'),
    ofFiles: stat('shmem'),
    ofKernel: kernel + stat('sock'),
    ooms: events === '' ? undefined : parseCounts(events)('oom'),
  };
}

/** The kernel counts each thread and each zombie as a task. */
export interface TaskReading {
  /** 0: none. */
  readonly limit: number;
  readonly current: number;
  /** 0 before Linux 6.1. */
  readonly peak: number;
  /** Refused forks. cgroup v2 counts them where the limit is, since Linux 6.11; otherwise they count where the caller is. */
  readonly refusals: number;
}

export async function readTasks(cgroup: Cgroup): Promise<TaskReading> {
  const read = (file: string): Promise<string> => cgroup.read('pids', `pids.${file}`);
  return {
    limit: parseLimit(await read('max')),
    current: parseLimit(await read('current')),
    peak: parseLimit(await read('peak')),
    refusals: parseCounts(await read('events'))('max'),
  };
}

const idsIn = (text: string): string[] => text.split('\n').slice(0, -1);

/** Zombies are in neither of these lists. */
export const readProcessIds = async (cgroup: Cgroup): Promise<string[]> =>
  idsIn(await cgroup.read('pids', 'cgroup.procs'));

export const readThreadIds = async (cgroup: Cgroup): Promise<string[]> =>
  idsIn(await cgroup.read('pids', cgroup.cgroup2 ? 'cgroup.threads' : 'tasks'));
