import { readKeyFile, writeKeyFile } from '../secrets-encryption/key-file.ts';

/** Releases up to 0.3.0 wrote the keys of Secrets without a checksum. */
export function migrate(dataDir: string): void {
  writeKeyFile(dataDir, readKeyFile(dataDir));
}
