import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempDisposableSync, renameSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';

/** Downloads that all checkouts share. Safe to delete. */
export const cacheDirectory = join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'balsa');

/** The cache's entry for `key`, whether it exists or not. */
export const cachePath = (name: string, key: unknown): string =>
  join(cacheDirectory, `${name}-${createHash('sha256').update(JSON.stringify(key)).digest('hex').slice(0, 10)}`);

/** Returns the cached directory for `key`. `fill` runs in a draft, so an interrupted run leaves no half-made entry. */
export function cached(name: string, key: unknown, fill: (draft: string) => void): string {
  const path = cachePath(name, key);
  if (existsSync(path)) return path;
  mkdirSync(cacheDirectory, { recursive: true });
  using parent = mkdtempDisposableSync(`${path}.draft-`);
  const draft = join(parent.path, 'draft');
  mkdirSync(draft, { mode: 0o755 });
  fill(draft);
  // Another process may have finished the same entry meanwhile.
  if (!existsSync(path)) renameSync(draft, path);
  return path;
}
