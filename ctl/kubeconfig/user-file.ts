import { homedir, userInfo } from 'node:os';
import type { KubeconfigContext } from '../../daemon/client/kubeconfig.ts';
import { type Rewritten, rewriteKubeconfig } from '../client/rewrite-kubeconfig.ts';
import { type Merged, mergeKubeconfig } from './merge.ts';

/**
 * Under sudo, gives up root for the user who called it: new files are then theirs, and their links lead only where they may write.
 * Returns the user's home directory.
 */
export function becomeInvokingUser(): string {
  const uid = Number(process.env['SUDO_UID']);
  if (process.geteuid?.() !== 0 || !(uid > 0)) return homedir();
  const isHomeKept = homedir() !== userInfo().homedir;
  const gid = Number(process.env['SUDO_GID'] ?? uid);
  (process as unknown as { initgroups(user: number, group: number): void }).initgroups(uid, gid);
  process.setgid?.(gid);
  process.setuid?.(uid);
  return isHomeKept ? homedir() : userInfo().homedir;
}

/** Merges `source` into the kubeconfig at `path`. */
export function mergeIntoFile(path: string, source: KubeconfigContext): Omit<Merged, 'text'> & Rewritten {
  const merge = (text: string): Merged => mergeKubeconfig(text, path, source);
  const { context, currentContext, madePrivate } = rewriteKubeconfig(path, merge, ', or name another file with --to');
  return { context, currentContext, madePrivate };
}
