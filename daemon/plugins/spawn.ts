import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { ProcessSettings } from './protocol.ts';

/** Beside the bundle; for the sources, in the build. */
const program = (): string =>
  fileURLToPath(new URL(`${import.meta.url.endsWith('.ts') ? '../../dist' : '.'}/plugin-process.js`, import.meta.url));

/**
 * The subshell waits for the end of standard input and then kills the process group. So neither a plug-in in an endless loop nor
 * its children outlive a balsad that is killed. The data limit stops an allocation that is too fast for the polling of the memory.
 */
const launcher = `ulimit -c 0; ulimit -d "$1" 2>/dev/null; shift
exec 4<&0
{ read -r line <&4; kill -KILL 0; } >/dev/null 2>&1 3>&- &
exec "$@" </dev/null 4<&-`;

/** Node reserves this much for stacks and code without using it. */
const reservedMiB = 1024;
/** Options of Node and of balsad, and systemd's sockets, are not the plug-in's. */
const withheldVariables = /^(BALSA_|NODE_OPTIONS$|NODE_V8_COVERAGE$|NOTIFY_SOCKET$|WATCHDOG_)/;

/**
 * Starts the process of a plug-in, with the channel as descriptor 3. It is no worker thread, because a large allocation beyond a
 * worker's heap limit aborts the whole process, and Buffers do not count towards that limit.
 */
export function spawnPluginProcess(settings: ProcessSettings, memoryLimitMiB: number): ChildProcess {
  const node = [
    process.execPath,
    `--max-old-space-size=${Math.floor(memoryLimitMiB * 0.75)}`,
    '--max-semi-space-size=4',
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
  return spawn('/bin/sh', ['-c', launcher, 'sh', String(dataLimitKiB), ...node], {
    stdio: ['pipe', 'pipe', 'pipe', 'pipe'],
    detached: true,
    cwd: '/',
    env: Object.fromEntries(Object.entries(process.env).filter(([name]) => !withheldVariables.test(name))),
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
