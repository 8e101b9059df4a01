// Gives a balsad that a shell has started what the systemd unit would. containerd and every pod inherit it.
import { readFileSync, writeFileSync } from 'node:fs';
import type { Logger } from '../lib/logger.ts';
import { programDirectories } from '../lib/program-path.ts';
import { runProgram } from '../lib/run-program.ts';

export function resetEnvironment(): void {
  process.umask(0o022);
  process.env['PATH'] = programDirectories().join(':');
  // The output and the errors of programs are parsed.
  process.env['LC_ALL'] = 'C';
  // containerd's shims write a file there for each exec, and logind removes the directory at logout.
  delete process.env['XDG_RUNTIME_DIR'];
}

/** `name` is prlimit's and `label` that of /proc/self/limits. A limit that stays below `needed` gets a warning. */
const limits = [
  { name: 'nofile', label: 'open files', wanted: 1_048_576, needed: 8192 },
  { name: 'nproc', label: 'processes', wanted: Infinity, needed: 1024 },
  { name: 'fsize', label: 'file size', wanted: Infinity, needed: Infinity },
  { name: 'cpu', label: 'cpu time', wanted: Infinity, needed: Infinity },
  { name: 'data', label: 'data size', wanted: Infinity, needed: Infinity },
  { name: 'as', label: 'address space', wanted: Infinity, needed: Infinity },
] as const;

function readLimit(label: string): { soft: number; hard: number } {
  const match = new RegExp(`^Max ${label} +(\\S+) +(\\S+)`, 'm').exec(readFileSync('/proc/self/limits', 'utf8'));
  const value = (text = 'unlimited'): number => (text === 'unlimited' ? Infinity : Number(text));
  return { soft: value(match?.[1]), hard: value(match?.[2]) };
}

/** Raises the resource limits; without CAP_SYS_RESOURCE, only up to the hard ones. */
export async function raiseLimits(logger: Logger): Promise<void> {
  for (const { name, label, wanted, needed } of limits) {
    for (const value of [wanted, Math.min(wanted, readLimit(label).hard)]) {
      if (readLimit(label).soft >= value) break;
      const args = [`--pid=${process.pid}`, `--${name}=${value === Infinity ? 'unlimited' : value}`];
      await runProgram('prlimit', args).catch((err: unknown) => logger.debug({ err }, 'cannot raise a limit'));
    }
    const { soft } = readLimit(label);
    if (soft < needed)
      logger.warn(
        `cannot raise the limit of ${soft} on ${label}, which pods inherit: raise it where balsad is started`,
      );
  }
}

/** Has the kernel kill pods before balsad when the host runs out of memory. That needs CAP_SYS_RESOURCE. */
export function lowerOomScore(logger: Logger): void {
  try {
    writeFileSync('/proc/self/oom_score_adj', '-999');
  } catch (err) {
    logger.debug({ err }, 'cannot lower the OOM score');
  }
}
