import {
  chownSync,
  lstatSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { homedir, userInfo } from 'node:os';
import { dirname, resolve } from 'node:path';
import { decodeText } from '../../daemon/apimachinery/text-file.ts';
import type { KubeconfigContext } from '../../daemon/client/kubeconfig.ts';
import { replaceFile } from '../../daemon/lib/replace-file.ts';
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

/** Follows links, also to a file that does not exist yet. */
const followLinks = (path: string): string =>
  lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()
    ? followLinks(resolve(realpathSync(dirname(path)), readlinkSync(path)))
    : path;

export interface MergedFile extends Omit<Merged, 'text'> {
  /** Whether every user could read the file before. */
  readonly madePrivate: boolean;
}

function mergeLocked(path: string, source: KubeconfigContext): MergedFile {
  const old = statSync(path, { throwIfNoEntry: false });
  if (old?.isFile() === false) throw new Error(`${path} is not a file: move it, or name another with --to`);
  if (old !== undefined && ![0, old.uid].includes(process.geteuid?.() ?? 0))
    throw new Error(`${path} belongs to another user: make it yours with chown, or name another file with --to`);
  const bytes = old === undefined ? Buffer.alloc(0) : readFileSync(path);
  const { text, ...names } = mergeKubeconfig(decodeText(bytes, path), path, source);
  const mode = (old?.mode ?? 0o600) & 0o777;
  const madePrivate = (mode & 0o006) !== 0;
  const target = followLinks(path);
  const content = bytes.includes('\r\n') ? text.replaceAll('\n', '\r\n') : text;
  // The default draft, config.new, could be a file of the user's.
  replaceFile(target, content, madePrivate ? mode & 0o700 : mode, { draft: `${target}.balsactl-${process.pid}` });
  // `chown <user>` of a copy that root made leaves a group that the user cannot give to a file.
  if (old !== undefined && (process.geteuid?.() === 0 || process.getgroups?.().includes(old.gid)))
    chownSync(target, old.uid, old.gid);
  return { ...names, madePrivate };
}

/** Merges `source` into the kubeconfig at `path`, holding the lock file that kubectl uses. */
export function mergeIntoFile(path: string, source: KubeconfigContext): MergedFile {
  const lock = `${path}.lock`;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(lock, '', { flag: 'wx' });
  } catch (cause) {
    const { code, path: failed } = cause as NodeJS.ErrnoException;
    if (code === 'EEXIST' && failed === lock)
      throw new Error(`another program is changing ${path}: try again, or remove ${lock} if none is`, { cause });
    throw new Error(`cannot write in ${dirname(path)} (${code}): check its owner, or name another file with --to`, {
      cause,
    });
  }
  try {
    return mergeLocked(path, source);
  } finally {
    rmSync(lock, { force: true });
  }
}
