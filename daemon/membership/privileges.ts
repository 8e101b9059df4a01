import { accessSync, constants, existsSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import type { Config } from '../config/options.ts';
import { readMembership } from '../data-directory/membership-file.ts';

/** CAP_NET_ADMIN and CAP_SYS_ADMIN, as bits of a capability set. */
const neededCapabilities = (1n << 12n) | (1n << 21n);

function isPrivileged(): boolean {
  if (process.geteuid?.() === 0) return true;
  const effective = /^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '0';
  return (BigInt(`0x${effective}`) & neededCapabilities) === neededCapabilities;
}

/** Whether this user can write to the directory, or create it. */
function isWritable(directory: string): boolean {
  if (!existsSync(directory)) return isWritable(dirname(directory));
  try {
    accessSync(directory, constants.W_OK | constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Throws when this user is not root and the command needs root. Writes nothing. A server that runs no pods needs none. */
export function requirePrivileges(config: Config, command: 'start' | 'clean' | 'leave' | 'rejoin' | 'stopAll'): void {
  if (isPrivileged()) return;
  const { dataDir, runDir } = config;
  const asRoot = 'run balsad as root (sudo)';
  if (command === 'start') {
    // A node that has joined keeps the role it joined with.
    const role = (isWritable(dataDir) ? readMembership(dataDir)?.role : undefined) ?? config.role;
    if (role.includes('agent'))
      throw new Error(`a node that runs pods needs root: ${asRoot}, or run the control plane alone with --role server`);
  }
  if (command === 'clean') throw new Error(`--clean needs root to remove pods, mounts and network rules: ${asRoot}`);
  if (command === 'stopAll') throw new Error(`--stop-all needs root to stop pods: ${asRoot}`);
  for (const [flag, directory] of [
    ['--data-dir', dataDir],
    ['--run-dir', runDir],
  ] as const)
    if (!isWritable(directory))
      throw new Error(`this user cannot write to ${directory}: ${asRoot}, or choose another ${flag}`);
}
