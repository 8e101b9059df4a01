// The files that the administrator has put into `pki/`, such as the client certificate for an external etcd.

import { X509Certificate } from 'node:crypto';
import { cpSync, existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeDurableDirectory } from '../lib/replace-file.ts';
import { successorsFile } from './ca-successors.ts';
import { crossSignedFile } from './cross-signed.ts';
import { retiredCasFile } from './damaged-keys.ts';
import { agentLeafRows, caRows, isOwnCa, leafRows } from './layout.ts';
import { retiredKeysFile } from './pki.ts';

const pairOf = ({ name }: { readonly name: string }): string[] => [`${name}.crt`, `${name}.key`];

const ownNames: ReadonlySet<string> = new Set([
  ...[...caRows, ...leafRows, ...agentLeafRows].flatMap(pairOf),
  ...['etcd', 'sa.key', 'sa.pub', retiredKeysFile, retiredCasFile, crossSignedFile, successorsFile],
  ...['secrets-keys.json', 'removed-nodes.json', 'checkpoint.key'],
]);

/** The entries that balsad has not made, as paths below the data directory. */
export function foreignPkiFiles(dataDir: string): string[] {
  return ['', 'etcd']
    .filter((folder) => existsSync(join(dataDir, 'pki', folder)))
    .flatMap((folder) => readdirSync(join(dataDir, 'pki', folder)).map((name) => join(folder, name)))
    .filter((name) => !ownNames.has(name.replace(/(\.new)+$/, '')))
    .map((name) => join('pki', name));
}

/** Options may name these files, so a new `pki/` has them too. */
export function copyForeignPkiFiles(dataDir: string, draft: string): void {
  for (const path of foreignPkiFiles(dataDir)) {
    makeDurableDirectory(dirname(join(draft, path)), 0o700);
    cpSync(join(dataDir, path), join(draft, path), { recursive: true, verbatimSymlinks: true });
  }
}

function isSupplied(file: string, commonName: string): boolean {
  const text = readFileSync(file, 'utf8');
  try {
    return !isOwnCa(new X509Certificate(text), commonName);
  } catch {
    // The owner of a damaged certificate is unknown, and its key may be intact, so it counts as the administrator's.
    return true;
  }
}

/** The certificates and keys of the CAs that the administrator has supplied, as paths below the data directory. */
export function suppliedCaFiles(dataDir: string): string[] {
  return caRows.flatMap((row) => {
    const paths = pairOf(row).map((name) => join('pki', name));
    const isComplete = paths.every((path) => existsSync(join(dataDir, path)));
    return isComplete && isSupplied(join(dataDir, 'pki', `${row.name}.crt`), row.commonName) ? paths : [];
  });
}
