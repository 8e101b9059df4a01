// The password of the snapshots that leave a server's data directory.
//
// It is always one that the owner has given, because they need it when every machine is lost. So Balsa generates none.
// Nor does it use the key of the S3 bucket: owners replace a lost key, and the provider knows it.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { InputError, readTextFile } from '../apimachinery/text-file.ts';
import { backupConfigOf } from '../config/backup-config.ts';
import type { Config } from '../config/options.ts';
import { storedFilesDirectory } from '../settings/server-settings.ts';

export interface SnapshotPassword {
  readonly text: string;
  readonly setting: 'snapshot-password-file' | 'backup-config';
}

export const passwordAdvice =
  'write a password into a file, keep a copy outside the cluster, and run balsactl config set snapshot-password-file=<file>';

/** Spaces and empty lines around the password do not count. Throws InputError, which never quotes the file. */
export function parsePasswordFile(text: string, file: string): string {
  const password = text.trim();
  if (password === '') throw new InputError(file, undefined, 'the file is empty: write the password into it');
  if (password.includes('\n'))
    throw new InputError(file, undefined, 'the file has several lines: write only the password into it');
  return password;
}

/** The passwords that the settings give, the one for new snapshots first. */
export function snapshotPasswordsOf(config: Pick<Config, 'snapshotPasswordFile' | 'backupConfig'>): SnapshotPassword[] {
  const { snapshotPasswordFile: file } = config;
  const passwords: SnapshotPassword[] = [];
  if (file !== '')
    passwords.push({ setting: 'snapshot-password-file', text: parsePasswordFile(readTextFile(file), file) });
  const backups = backupConfigOf(config);
  if (backups !== undefined) passwords.push({ setting: 'backup-config', text: backups.repository.password });
  return passwords;
}

/** The passwords in a server's copies of the settings, for the time in which it is stopped or waits for a quorum. */
export function rememberedPasswordsIn(dataDir: string): SnapshotPassword[] {
  const copyOf = (setting: SnapshotPassword['setting']): string =>
    [join(dataDir, storedFilesDirectory, setting)].find((path) => existsSync(path)) ?? '';
  return snapshotPasswordsOf({
    snapshotPasswordFile: copyOf('snapshot-password-file'),
    backupConfig: copyOf('backup-config'),
  });
}
