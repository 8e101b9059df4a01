import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../lib/errors.ts';
import { claimDataFormat } from '../data-format.ts';
import { writeStateFile } from '../state-file.ts';
import { type KeySet, mergeKeys, noKeys, parseKeySet } from './key-set.ts';

export const keyFileOf = (dataDir: string): string => join(dataDir, 'pki/secrets-keys.json');

/** No keys when there is no file. Throws when it is damaged. */
export function readKeyFile(dataDir: string): KeySet {
  try {
    return parseKeySet(readFileSync(keyFileOf(dataDir), 'utf8'), keyFileOf(dataDir));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return noKeys;
    throw new Error(`${errorMessage(error)}: copy the file from another server, or restore a snapshot`);
  }
}

/** Adds keys to those in the file; they are on disk when this returns. Returns all. */
export function addToKeyFile(dataDir: string, added: KeySet): KeySet {
  const stored = readKeyFile(dataDir);
  const merged = mergeKeys(stored, added);
  if (merged.keys.length > stored.keys.length || merged.active !== stored.active) {
    writeStateFile(keyFileOf(dataDir), merged);
    claimDataFormat(dataDir);
  }
  return merged;
}
