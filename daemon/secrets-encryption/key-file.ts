import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { claimDataFormat } from '../data-directory/data-format.ts';
import { checksumOf, writeStateFile } from '../data-directory/state-file.ts';
import { errorMessage } from '../lib/errors.ts';
import { type KeySet, mergeKeys, noKeys, parseKeySet } from './key-set.ts';

export const keyFileOf = (dataDir: string): string => join(dataDir, 'pki/secrets-keys.json');

/** The checksum is absent until `migrations/key-checksum.ts` has run. */
type KeyFile = KeySet & { readonly checksum?: string };

/** No keys when there is no file. Throws when it is damaged. */
export function readKeyFile(dataDir: string): KeySet {
  try {
    const file = keyFileOf(dataDir);
    const { checksum, ...set }: KeyFile = parseKeySet(readFileSync(file, 'utf8'), file);
    // A changed key would encrypt new Secrets so that no other server can read them.
    if (checksum !== undefined && checksum !== checksumOf(set.keys)) throw new Error(`${file}: its checksum is wrong`);
    return set;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return noKeys;
    throw new Error(`${errorMessage(error)}: copy the file from another server, or restore a snapshot`);
  }
}

export function writeKeyFile(dataDir: string, set: KeySet): void {
  const content: KeyFile = { ...set, checksum: checksumOf(set.keys) };
  writeStateFile(keyFileOf(dataDir), content);
}

/** Adds keys to those in the file; they are on disk when this returns. Returns all. */
export function addToKeyFile(dataDir: string, added: KeySet): KeySet {
  const stored = readKeyFile(dataDir);
  const merged = mergeKeys(stored, added);
  if (merged.keys.length > stored.keys.length || merged.active !== stored.active) {
    writeKeyFile(dataDir, merged);
    claimDataFormat(dataDir);
  }
  return merged;
}
