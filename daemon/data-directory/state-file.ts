import { createHash } from 'node:crypto';
import { writeSecretFile } from '../lib/replace-file.ts';

/** Writes JSON that only root reads: atomically, and durably when this returns. */
export function writeStateFile(path: string, state: { readonly format: number }): void {
  writeSecretFile(path, `${JSON.stringify(state, undefined, 2)}\n`);
}

/** For a file's field `checksum`: a flipped bit often leaves valid JSON. */
export const checksumOf = (values: readonly unknown[]): string =>
  createHash('sha256').update(JSON.stringify(values)).digest('hex').slice(0, 16);
