// Durable writes: after a crash, a power cut or a full disk, a file has its old content or its new.
import fs from 'node:fs';
import { dirname, resolve } from 'node:path';
import { KeyedMutex } from './mutex.ts';

type Content = string | Uint8Array;

export interface ReplaceOptions {
  /** Makes missing parent directories, with this mode. */
  readonly directoryMode?: number;
  /**
   * How much is on disk when the call returns. `all`, the default: the content and the name. `content`: a power cut may
   * bring the old file back until the caller syncs the directory. `none`: for files that mean nothing after a reboot.
   */
  readonly sync?: 'all' | 'content' | 'none';
  /**
   * The temporary file, on the same file system. The default is `<path>.new`, so the next write removes what a crash has left.
   * Processes that may write one path at the same time each need their own.
   */
  readonly draft?: string;
}

/** Whether an error means that bytes, inodes or a quota have run out. Node has no name for EDQUOT. */
export function isDiskFull(error: unknown): boolean {
  const { code, errno } = (error ?? {}) as NodeJS.ErrnoException;
  return code === 'ENOSPC' || errno === -122;
}

/** The error of a write or a sync does not name its file. */
function withPath(error: unknown, path: string): unknown {
  if (error instanceof Error && !error.message.includes(path)) error.message += ` '${path}'`;
  return error;
}

/** Shared folders and some network file systems cannot sync a directory, and nobody can sync one that they may not read. */
export const cannotBeSynced = (error: unknown): boolean =>
  ['EINVAL', 'ENOTSUP', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '');

/** Makes the creations, renames and removals in a directory survive a power cut. */
export function syncDirectory(directory: string): void {
  let descriptor: number | undefined;
  try {
    descriptor = fs.openSync(directory, 'r');
    fs.fsyncSync(descriptor);
  } catch (error) {
    if (!cannotBeSynced(error)) throw withPath(error, directory);
  } finally {
    if (descriptor !== undefined) fs.closeSync(descriptor);
  }
}

export async function syncDirectoryAsync(directory: string): Promise<void> {
  try {
    const handle = await fs.promises.open(directory, 'r');
    await handle.sync().finally(() => handle.close());
  } catch (error) {
    if (!cannotBeSynced(error)) throw withPath(error, directory);
  }
}

/** Whether the umask has taken bits of `mode`. Only then is a mode set: some file systems refuse every chmod. */
const lacksBits = (stats: fs.Stats, mode: number): boolean => (stats.mode & mode) !== mode;

/** Returns the directories that have gained an entry. */
function makeMissingDirectories(directory: string, mode: number | undefined): string[] {
  if (mode === undefined) return [];
  const first = fs.mkdirSync(resolve(directory), { recursive: true, mode });
  const parents: string[] = [];
  for (let made = resolve(directory); first !== undefined && made.startsWith(first); made = dirname(made)) {
    if (lacksBits(fs.statSync(made), mode)) fs.chmodSync(made, mode);
    parents.push(dirname(made));
  }
  return parents;
}

/** Makes a directory and its missing parents, so that they survive a power cut. Those that exist keep their mode. */
export function makeDurableDirectory(directory: string, mode: number): void {
  for (const parent of makeMissingDirectories(directory, mode)) syncDirectory(parent);
}

/** Renames a file whose content is on disk, or a directory, so that the new name survives a power cut. */
export function renameDurably(from: string, to: string): void {
  fs.renameSync(from, to);
  for (const directory of new Set([dirname(to), dirname(from)])) syncDirectory(directory);
}

/** Copies a file of any size, with its mode. The copy appears whole or not at all. */
export function copyFileDurably(from: string, to: string): void {
  const draft = `${to}.new`;
  fs.copyFileSync(from, draft, fs.constants.COPYFILE_FICLONE);
  const descriptor = fs.openSync(draft, 'r');
  try {
    fs.fsyncSync(descriptor);
  } finally {
    fs.closeSync(descriptor);
  }
  renameDurably(draft, to);
}

/** Writes and syncs a file that nothing reads yet. A failure leaves none. */
export function writeNewFile(path: string, content: Content, mode: number, flush = true): void {
  // An existing file could have another mode or owner, or be a link.
  fs.rmSync(path, { force: true });
  const descriptor = fs.openSync(path, 'wx', mode);
  try {
    if (lacksBits(fs.fstatSync(descriptor), mode)) fs.fchmodSync(descriptor, mode);
    fs.writeFileSync(descriptor, content);
    if (flush) fs.fsyncSync(descriptor);
  } catch (error) {
    fs.rmSync(path, { force: true });
    throw withPath(error, path);
  } finally {
    fs.closeSync(descriptor);
  }
}

function isUpToDate(path: string, content: Content, mode: number): boolean {
  const present = fs.statSync(path, { throwIfNoEntry: false });
  if (present?.size !== Buffer.byteLength(content) || (present.mode & 0o777 & ~mode) !== 0) return false;
  return fs.readFileSync(path).equals(typeof content === 'string' ? Buffer.from(content) : content);
}

/**
 * Replaces a file atomically and durably. It gets `mode` whatever the umask. Returns false, and needs no disk space, when the file
 * already has this content and no wider permissions.
 */
export function replaceFile(path: string, content: Content, mode = 0o644, options: ReplaceOptions = {}): boolean {
  const { sync = 'all', draft = `${path}.new`, directoryMode } = options;
  if (isUpToDate(path, content, mode)) return false;
  const parents = makeMissingDirectories(dirname(path), directoryMode);
  if (sync !== 'none') for (const parent of parents) syncDirectory(parent);
  writeNewFile(draft, content, mode, sync !== 'none');
  try {
    fs.renameSync(draft, path);
  } catch (error) {
    fs.rmSync(draft, { force: true });
    throw error;
  }
  if (sync === 'all') syncDirectory(dirname(path));
  return true;
}

async function createDraft(draft: string, mode: number): Promise<fs.promises.FileHandle> {
  try {
    return await fs.promises.open(draft, 'wx', mode);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    await fs.promises.rm(draft, { force: true });
    return fs.promises.open(draft, 'wx', mode);
  }
}

/** Replaces a file that only its owner may read, atomically and durably. Writes nothing when the content is unchanged. */
export function writeSecretFile(path: string, text: string): void {
  replaceFile(path, text, 0o600, { directoryMode: 0o700 });
}

const draftLocks = new KeyedMutex();

/** `replaceFile` with the write and the syncs off the event loop. Calls for one path take effect in their order. */
export function replaceFileAsync(
  path: string,
  content: Content,
  mode: number,
  { sync = 'all', draft = `${path}.new`, directoryMode }: ReplaceOptions = {},
): Promise<boolean> {
  return draftLocks.run(draft, async () => {
    if (isUpToDate(path, content, mode)) return false;
    const parents = makeMissingDirectories(dirname(path), directoryMode);
    if (sync !== 'none') for (const parent of parents) await syncDirectoryAsync(parent);
    const file = await createDraft(draft, mode);
    try {
      if (lacksBits(fs.fstatSync(file.fd), mode)) await file.chmod(mode);
      await file.writeFile(content);
      if (sync !== 'none') await file.sync();
      await file.close();
      await fs.promises.rename(draft, path);
    } catch (error) {
      await Promise.all([file.close(), fs.promises.rm(draft, { force: true })]);
      throw withPath(error, draft);
    }
    if (sync === 'all') await syncDirectoryAsync(dirname(path));
    return true;
  });
}
