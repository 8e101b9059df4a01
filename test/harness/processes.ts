import { readdirSync, readlinkSync } from 'node:fs';
import { statOf } from '../../daemon/lib/processes.ts';

export const allProcesses = (): number[] => readdirSync('/proc').map(Number).filter(Number.isInteger);

/** Returns the target of the link /proc/PID/`name`. */
export function procLink(pid: number, name: string): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/${name}`);
  } catch {
    return undefined; // It has ended, or is a kernel thread.
  }
}

/** Returns `pids`, their children, the children of those, and so on. */
export function withDescendants(pids: readonly number[]): number[] {
  const parents = allProcesses().map((pid) => [pid, statOf(pid)?.parent] as const);
  const found = new Set(pids);
  for (const ancestor of found) for (const [pid, parent] of parents) if (parent === ancestor) found.add(pid);
  return [...found];
}
