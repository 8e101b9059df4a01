// The migrations of a node's own files, which run at its start before any component.
//
// Each file shows by its content whether it is due, so nothing is counted: that also holds for a
// file that was copied from a backup, or that the last release has rewritten after a rollback.
import { existsSync, readFileSync } from 'node:fs';
import type { Logger } from '../lib/logger.ts';
import { keyFileOf } from '../secrets-encryption/key-file.ts';

interface FileMigration {
  readonly name: string;
  readonly isDue: (dataDir: string) => boolean;
  readonly load: () => Promise<{ migrate(dataDir: string): void }>;
}

const lacksField = (file: string, field: string): boolean =>
  existsSync(file) && !readFileSync(file, 'utf8').includes(`"${field}"`);

const fileMigrations: readonly FileMigration[] = [
  {
    name: 'key-checksum',
    isDue: (dataDir) => lacksField(keyFileOf(dataDir), 'checksum'),
    load: () => import('./key-checksum.ts'),
  },
];

/** A migration that fails, as on a full disk, does not stop the start. The next start tries it again. */
export async function migrateFiles(dataDir: string, logger: Logger): Promise<void> {
  for (const { name, isDue, load } of fileMigrations) {
    try {
      if (!isDue(dataDir)) continue;
      (await load()).migrate(dataDir);
      logger.info({ migration: name }, 'a migration has run');
    } catch (err) {
      logger.warn({ err, migration: name }, 'a migration has failed, and is repeated at the next start');
    }
  }
}
