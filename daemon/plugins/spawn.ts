import type { ChildProcess } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { caStoreFlags } from '../lib/ca-store-flags.ts';
import { spawnTethered } from '../lib/supervisor/spawn-child.ts';
import type { ProcessSettings } from './protocol.ts';

/** Beside the bundle; for the sources, in the build. */
const program = (): string =>
  fileURLToPath(new URL(`${import.meta.url.endsWith('.ts') ? '../../dist' : '.'}/plugin-process.js`, import.meta.url));

/** The data limit stops an allocation that is too fast for the polling of the memory. */
const withLimits = 'ulimit -c 0; ulimit -d "$1" 2>/dev/null; shift; exec "$@"';

/** Node reserves this much for stacks and code without using it. */
const reservedMiB = 1024;

/**
 * Starts the process of a plug-in, with the channel as descriptor 3. It is no worker thread, because a large allocation beyond a
 * worker's heap limit aborts the whole process, and Buffers do not count towards that limit.
 */
export function spawnPluginProcess(settings: ProcessSettings, memoryLimitMiB: number): ChildProcess {
  const node = [
    process.execPath,
    ...caStoreFlags(),
    `--max-old-space-size=${Math.floor(memoryLimitMiB * 0.75)}`,
    // A small young generation nearly halves the memory of a plugin that sees many objects.
    '--max-semi-space-size=4',
    // One worker for V8 saves three threads: 24 MiB of the data limit, and about 1 MiB of memory.
    '--v8-pool-size=1',
    '--experimental-vm-modules',
    '--experimental-import-meta-resolve',
    '--no-warnings',
    // SIGINT prints the line that a loop is in.
    '--trace-sigint',
    program(),
    JSON.stringify(settings),
  ];
  const dataLimitKiB = (memoryLimitMiB + reservedMiB) * 1024;
  // A plug-in may read any variable that its operator has set for it.
  return spawnTethered({
    program: '/bin/sh',
    args: ['-c', withLimits, 'sh', String(dataLimitKiB), ...node],
    variables: /./,
  });
}

/** The kernel's OOM killer spares balsad, and a child inherits that. */
export function exposeToOomKiller(pid: number): void {
  const path = `/proc/${pid}/oom_score_adj`;
  if (Number(readFileSync(path, 'utf8')) < 0) writeFileSync(path, '0');
}

/** The memory that is the process's own, swapped or not: Node's binary is shared with balsad. Undefined once it has ended. */
export function usedMemoryMiB(pid: number): number | undefined {
  try {
    const sizes = readFileSync(`/proc/${pid}/status`, 'utf8').matchAll(/^(?:RssAnon|RssShmem|VmSwap):\s+(\d+)/gm);
    return [...sizes].reduce((sum, [, kibibytes]) => sum + Number(kibibytes), 0) / 1024;
  } catch {
    return undefined;
  }
}
