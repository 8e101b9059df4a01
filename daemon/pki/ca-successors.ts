// Each CA signs the key that replaces it. So a server that knows only an earlier CA can recognize its cluster's present one.
// Trust runs forwards only: the signatures give a retired CA no right.

import { createPublicKey, type KeyObject, sign, verify } from 'node:crypto';
import { join } from 'node:path';
import { writeSecretFile } from '../lib/replace-file.ts';
import { certificatesOf } from '../transport/tls/bundle.ts';
import { readOptional } from './pki.ts';

/** One successor in each line, as JSON. Snapshots and joining servers take the file by its extension. */
export const successorsFile = 'ca-successors.pub';
const maxSuccessors = 200;

interface Successor {
  /** Public keys, as SPKI in base64. */
  readonly from: string;
  readonly to: string;
  /** Set by a restore: the signature counts only for these stores, because `to` may be a key that was retired. */
  readonly clusterIds?: readonly string[] | undefined;
  readonly signature: string;
}

const textOf = (key: KeyObject): string => key.export({ type: 'spki', format: 'der' }).toString('base64');

const statementOf = ({ to, clusterIds }: Pick<Successor, 'to' | 'clusterIds'>): Buffer =>
  Buffer.from(`balsa CA successor ${JSON.stringify([to, clusterIds])}`);

/** A damaged line proves nothing, and is skipped. */
function parseSuccessors(text: string): Successor[] {
  return text
    .split('\n')
    .filter((line) => line !== '')
    .slice(-maxSuccessors)
    .flatMap((line) => {
      try {
        const { from, to, clusterIds, signature } = JSON.parse(line);
        return [{ from, to, clusterIds: clusterIds?.map(String), signature: String(signature) }];
      } catch {
        return [];
      }
    });
}

export const readSuccessors = (directory: string): string => readOptional(directory, successorsFile);

/** The line by which the CA with the private key `oldKey` names its successor, given by a key or a certificate. */
export function signSuccessor(oldKey: string, next: string, clusterIds?: readonly string[]): string {
  const statement = { to: textOf(createPublicKey(next)), clusterIds };
  const signature = sign('sha256', statementOf(statement), oldKey).toString('base64');
  return `${JSON.stringify({ from: textOf(createPublicKey(oldKey)), ...statement, signature })}\n`;
}

/** Appends lines to the file of a PKI directory. */
export function addSuccessors(directory: string, lines: string): void {
  const all = parseSuccessors(`${readSuccessors(directory)}\n${lines}`).map((each) => `${JSON.stringify(each)}\n`);
  writeSecretFile(join(directory, successorsFile), [...new Set(all)].join(''));
}

/** The stores that restores have replaced. */
export const replacedClusterIds = (successors: string): readonly string[] =>
  parseSuccessors(successors).flatMap(({ clusterIds = [] }) => clusterIds);

/** Whether the CA `candidate` is one of `trusted`, or succeeds one for the store `clusterId`. `successors` may come from anybody. */
export function isSuccessor(trusted: string, candidate: string, successors: string, clusterId: bigint): boolean {
  const usable = parseSuccessors(successors).filter(({ clusterIds }) => clusterIds?.includes(`${clusterId}`) ?? true);
  const keys = new Set(certificatesOf(trusted).map(({ publicKey }) => textOf(publicKey)));
  // The loop also visits the keys that it adds.
  for (const known of keys) {
    const key = { key: Buffer.from(known, 'base64'), format: 'der', type: 'spki' } as const;
    for (const each of usable.filter(({ from }) => from === known))
      if (verify('sha256', statementOf(each), key, Buffer.from(each.signature, 'base64'))) keys.add(each.to);
  }
  return keys.has(textOf(createPublicKey(candidate)));
}
