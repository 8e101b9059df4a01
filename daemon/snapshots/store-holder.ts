import { existsSync, readdirSync, readlinkSync, realpathSync } from 'node:fs';
import { join } from 'node:path';

/** Undefined when the process has ended, has closed the file, or is another user's. */
function unlessGone<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'EACCES', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
    throw error;
  }
}

/** Throws when a process has the store of this data directory open, whatever its `--run-dir`. */
export function requireStoreClosed(dataDir: string): void {
  const database = join(dataDir, 'store/db');
  if (!existsSync(database)) return;
  const prefix = `${realpathSync(database)}/`;
  for (const pid of readdirSync('/proc').filter((name) => /^\d+$/.test(name)))
    for (const descriptor of unlessGone(() => readdirSync(`/proc/${pid}/fd`)) ?? [])
      if (unlessGone(() => readlinkSync(`/proc/${pid}/fd/${descriptor}`))?.startsWith(prefix))
        throw new Error(`balsad is running with ${dataDir} (process ${pid}): stop it first`);
}
