import { accessSync, constants, existsSync } from 'node:fs';
import { resolve } from 'node:path';

const systemDirectories = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'];

/** The absolute directories of `path`, then those that systemd gives a service. cron and `su` leave some of them out. */
export function programDirectories(path: string = process.env['PATH'] ?? ''): string[] {
  return [...new Set([...path.split(':').filter((directory) => directory.startsWith('/')), ...systemDirectories])];
}

function isExecutable(path: string): boolean {
  // An error costs far more than this call, and most directories lack the program.
  if (!existsSync(path)) return false;
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** `program` is a name or an absolute path. */
export const isInstalled = (program: string): boolean =>
  programDirectories().some((directory) => isExecutable(resolve(directory, program)));
