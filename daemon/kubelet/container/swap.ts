import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

/** Whether the kernel accounts for swap. Where it does not, runtimes fail on a limit for swap. */
export function hasSwapController(root: string, cgroup2: boolean): boolean {
  if (!cgroup2) return existsSync(join(root, 'memory/memory.memsw.limit_in_bytes'));
  // The host's root cgroup has no limits, and so lacks the file.
  return ['.', ...readdirSync(root)].some((name) => existsSync(join(root, name, 'memory.swap.max')));
}
