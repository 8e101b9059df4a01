import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { rejoinAdvice } from '../data-directory/left-cluster.ts';
import { keyFileOf } from '../secrets-encryption/key-file.ts';

const textOf = (path: string): string | undefined => (existsSync(path) ? readFileSync(path, 'utf8') : undefined);

/**
 * Says which rotations a restore may undo, by comparing the keys in its draft with those that they replace.
 * The keys also differ on a machine that was installed for the restore, where nothing was rotated.
 */
export function retiredKeyHints(draft: string, dataDir: string): string[] {
  const [restoredCa, ownCa] = [draft, dataDir].map((root) => textOf(join(root, 'pki/ca.key')));
  const [restoredKeys, ownKeys] = [draft, dataDir].map((root) => textOf(keyFileOf(root)));
  const hints: string[] = [];
  if (restoredCa !== undefined && restoredCa !== ownCa)
    hints.push(
      ownCa === undefined
        ? 'if the CAs or the key of Secrets were rotated after this snapshot, the retired ones are valid again: repeat the rotation, and run balsad rejoin on the agents'
        : `the snapshot has other CAs than this server had, so rejoin the agents that have joined under the replaced CAs, and run sudo balsactl kubeconfig again. Only if you rotated the CAs after the snapshot: retired kubeconfigs and tokens are valid again, so for each agent, ${rejoinAdvice}, and then run balsactl ca rotate`,
    );
  if (ownKeys !== undefined && restoredKeys !== ownKeys)
    hints.push(
      'the snapshot has another key for Secrets than this server had. Only if you rotated that key after the snapshot, run balsactl secrets-encrypt rotate',
    );
  return hints;
}
