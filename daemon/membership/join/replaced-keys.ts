import { join } from 'node:path';
import type { Logger } from '../../lib/logger.ts';
import { writeSecretFile } from '../../lib/replace-file.ts';
import { readOptional } from '../../pki/pki.ts';
import { timeInName } from '../../snapshots/snapshot-directory.ts';

/**
 * Saves a copy, in `replaced-<time>`, of the keys and certificates in `pki/` that `files` are about to overwrite. A
 * data directory without a store counts as new, but its keys may still matter: they may be a CA that the administrator
 * supplied, or belong to a cluster whose store is on a disk that is not mounted.
 */
export function keepReplacedKeys(
  dataDir: string,
  files: readonly { readonly path: string; readonly text: string }[],
  logger: Logger,
): void {
  const read = (path: string): string => readOptional(join(dataDir, 'pki'), path);
  const paths = files
    .filter(({ path, text }) => ![text, ''].includes(read(path)))
    .flatMap(({ path }) => [path, path.replace(/\.crt$/, '.key')])
    .filter((path) => read(path) !== '');
  if (!paths.some((path) => path.endsWith('.key'))) return;
  const keptIn = join(dataDir, `replaced-${timeInName(new Date())}`);
  for (const path of paths) writeSecretFile(join(keptIn, 'pki', path), read(path));
  logger.warn({ keptIn }, "the data directory had keys that are not this cluster's: a copy is kept");
}
