// @ts-check
// A lock between processes, on any POSIX system. It is JavaScript, since a package that is not built yet needs it too.
import { randomUUID } from 'node:crypto';
import { mkdirSync, readdirSync, rmdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';

/** @type {(error: unknown) => string} */
const codeOf = (error) => /** @type {NodeJS.ErrnoException} */ (error).code ?? '';

/** @type {(pid: number) => boolean} */
export function isAlive(pid) {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return codeOf(error) === 'EPERM';
  }
}

/**
 * Returns the path of another claim whose process runs, and removes those whose process has ended.
 * @type {(directory: string, prefix: string, own: string) => string | undefined}
 */
function rivalClaim(directory, prefix, own) {
  const bootedAt = Date.now() - uptime() * 1000;
  for (const name of readdirSync(directory)) {
    const path = join(directory, name);
    if (!name.startsWith(prefix) || path === own) continue;
    const isOfThisBoot = (statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0) >= bootedAt;
    if (isOfThisBoot && isAlive(Number.parseInt(name.slice(prefix.length), 10))) return path;
    rmSync(path, { force: true });
  }
  return undefined;
}

/**
 * Writes a claim, and keeps it only if there is no other. Of two at once, at least one sees the other. Returns its path.
 * @type {(directory: string, prefix: string) => Promise<string>}
 */
async function acquire(directory, prefix) {
  for (let tries = 0; ; tries++) {
    const own = join(directory, `${prefix}${process.pid}.${randomUUID()}`);
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    try {
      writeFileSync(own, '', { flag: 'wx' });
    } catch (error) {
      // Another process has just released its lock, and removed the directory.
      if (codeOf(error) === 'ENOENT') continue;
      throw error;
    }
    const rival = rivalClaim(directory, prefix, own);
    if (rival === undefined) return own;
    rmSync(own);
    if (tries === 20) process.stderr.write(`balsa: waiting for the process that holds ${rival}\n`);
    await delay(50 + Math.random() * 100);
  }
}

/**
 * Runs `work` while nothing else runs under this name. The lock is a hidden file in `directory`, which is removed once it is empty.
 * @type {<T>(directory: string, name: string, work: () => Promise<T>) => Promise<T>}
 */
export async function withLock(directory, name, work) {
  const claim = await acquire(directory, `.${name}.lock.`);
  return Promise.resolve()
    .then(work)
    .finally(() => {
      rmSync(claim, { force: true });
      try {
        rmdirSync(directory);
      } catch (error) {
        if (!['ENOTEMPTY', 'ENOENT'].includes(codeOf(error))) throw error;
      }
    });
}
