import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { rejoinAdvice } from '../left-cluster.ts';
import { keyFileOf } from '../secrets-encryption/key-file.ts';

const textOf = (path: string): string | undefined => (existsSync(path) ? readFileSync(path, 'utf8') : undefined);

/** Says which rotations a restore undoes, by comparing the keys in its draft with those that they replace. */
export function retiredKeyHints(draft: string, dataDir: string): string[] {
  const [restoredCa, ownCa] = [draft, dataDir].map((root) => textOf(join(root, 'pki/ca.key')));
  const [restoredKeys, ownKeys] = [draft, dataDir].map((root) => textOf(keyFileOf(root)));
  const hints: string[] = [];
  if (restoredCa !== undefined && restoredCa !== ownCa)
    hints.push(
      ownCa === undefined
        ? 'if the CAs or the key of Secrets were rotated after this snapshot, the retired ones are valid again: repeat the rotation, and run balsad rejoin on the agents'
        : `the snapshot has other CAs than this server had, so retired kubeconfigs and tokens are valid again, and newer ones are not. For each agent, ${rejoinAdvice}. Then run balsactl ca rotate`,
    );
  if (ownKeys !== undefined && restoredKeys !== ownKeys)
    hints.push('the snapshot has another key for Secrets than this server had: run balsactl secrets-encrypt rotate');
  return hints;
}
