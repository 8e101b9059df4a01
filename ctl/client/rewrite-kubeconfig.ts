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
import { dirname, resolve } from 'node:path';
import { decodeText } from '../../daemon/apimachinery/text-file.ts';
import { replaceFile } from '../../daemon/lib/replace-file.ts';

/** Follows links, also to a file that does not exist yet. */
const followLinks = (path: string): string =>
  lstatSync(path, { throwIfNoEntry: false })?.isSymbolicLink()
    ? followLinks(resolve(realpathSync(dirname(path)), readlinkSync(path)))
    : path;

export interface Rewritten {
  /** Whether every user could read the file before. */
  readonly madePrivate: boolean;
}

type Edit<T> = (text: string) => T & { readonly text: string };

function rewriteLocked<T>(path: string, edit: Edit<T>, otherWay: string): T & Rewritten {
  const old = statSync(path, { throwIfNoEntry: false });
  if (old?.isFile() === false) throw new Error(`${path} is not a file: move it${otherWay}`);
  if (old !== undefined && ![0, old.uid].includes(process.geteuid?.() ?? 0))
    throw new Error(`${path} belongs to another user: make it yours with chown${otherWay}`);
  const bytes = old === undefined ? Buffer.alloc(0) : readFileSync(path);
  const edited = edit(decodeText(bytes, path));
  const { text } = edited;
  const mode = (old?.mode ?? 0o600) & 0o777;
  const madePrivate = (mode & 0o006) !== 0;
  const target = followLinks(path);
  const content = bytes.includes('\r\n') ? text.replaceAll('\n', '\r\n') : text;
  // The default draft, config.new, could be a file of the user's.
  replaceFile(target, content, madePrivate ? mode & 0o700 : mode, { draft: `${target}.balsactl-${process.pid}` });
  // `chown <user>` of a copy that root made leaves a group that the user cannot give to a file.
  if (old !== undefined && (process.geteuid?.() === 0 || process.getgroups?.().includes(old.gid)))
    chownSync(target, old.uid, old.gid);
  return { ...edited, madePrivate };
}

/** Edits the kubeconfig at `path`, holding the lock file that kubectl uses. `otherWay` ends the advice of errors. */
export function rewriteKubeconfig<T>(path: string, edit: Edit<T>, otherWay = ''): T & Rewritten {
  const lock = `${path}.lock`;
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
    writeFileSync(lock, '', { flag: 'wx' });
  } catch (cause) {
    const { code, path: failed } = cause as NodeJS.ErrnoException;
    if (code === 'EEXIST' && failed === lock)
      throw new Error(`another program is changing ${path}: try again, or remove ${lock} if none is`, { cause });
    throw new Error(`cannot write in ${dirname(path)} (${code}): check its owner${otherWay}`, {
      cause,
    });
  }
  try {
    return rewriteLocked(path, edit, otherWay);
  } finally {
    rmSync(lock, { force: true });
  }
}
