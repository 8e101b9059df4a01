// Under sudo, a kubeconfig is written as the user who called it: new files are then theirs, and their links lead only
// where they may write.
import { spawnSync } from 'node:child_process';
import { chmodSync, chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { homedir, userInfo } from 'node:os';
import { join } from 'node:path';
import { type KubeconfigContext, writeKubeconfig } from '../../daemon/client/kubeconfig.ts';

export interface InvokingUser {
  readonly uid: number;
  readonly gid: number;
  /** Whether sudo left `HOME` as it was, instead of setting root's. */
  readonly isHomeKept: boolean;
}

export function findInvokingUser(): InvokingUser | undefined {
  const uid = Number(process.env['SUDO_UID']);
  if (process.geteuid?.() !== 0 || !(uid > 0)) return undefined;
  return { uid, gid: Number(process.env['SUDO_GID'] ?? uid), isHomeKept: homedir() !== userInfo().homedir };
}

/** Gives up root. Returns false on a Node.js that refuses to, as Debian 13's does because of CVE-2024-22017. */
export function become({ uid, gid, isHomeKept }: InvokingUser): boolean {
  try {
    (process as unknown as { initgroups(user: number, group: number): void }).initgroups(uid, gid);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_INVALID_STATE') return false;
    throw error;
  }
  process.setgid?.(gid);
  process.setuid?.(uid);
  if (!isHomeKept) process.env['HOME'] = userInfo().homedir;
  return true;
}

/** Runs `balsactl kubeconfig` as the user, on a copy of `source` that only they can read. Returns its exit code. */
export function mergeInChildProcess(user: InvokingUser, source: KubeconfigContext, flags: readonly string[]): number {
  const directory = mkdtempSync('/tmp/balsactl-');
  try {
    const copy = join(directory, 'kubeconfig');
    writeFileSync(copy, writeKubeconfig('balsa', 'kubernetes-admin', source), { mode: 0o400 });
    chownSync(copy, user.uid, user.gid);
    chmodSync(directory, 0o711);

    const identity = [`--reuid=${user.uid}`, `--regid=${user.gid}`, '--init-groups'];
    const balsactl = [process.execPath, ...process.argv.slice(1, 2), 'kubeconfig', `--kubeconfig=${copy}`, ...flags];
    const env = { ...process.env, HOME: user.isHomeKept ? homedir() : undefined };
    const { status, error } = spawnSync('setpriv', [...identity, ...balsactl], { env, stdio: 'inherit' });
    if (error) throw new Error(`this Node.js needs util-linux's setpriv to give up root: ${error.message}`);
    return status ?? 1;
  } finally {
    rmSync(directory, { recursive: true });
  }
}
