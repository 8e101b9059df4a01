import { closeSync, fsyncSync, openSync } from 'node:fs';
import { dirname } from 'node:path';
import { writeSecretFile } from './pki/pki.ts';

/** Makes the creations and renames in a directory survive a power cut. */
export function syncDirectory(directory: string): void {
  const descriptor = openSync(directory, 'r');
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Writes JSON that only root reads: atomically, and durably when this returns. */
export function writeStateFile(path: string, state: { readonly format: number }): void {
  writeSecretFile(path, `${JSON.stringify(state, undefined, 2)}\n`);
  syncDirectory(dirname(path));
}
