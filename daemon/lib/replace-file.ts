import { readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';

/** Whether an error means that bytes, inodes or a quota have run out. Node has no name for EDQUOT. */
export function isDiskFull(error: unknown): boolean {
  const { code, errno } = (error ?? {}) as NodeJS.ErrnoException;
  return code === 'ENOSPC' || errno === -122;
}

/** Writes and syncs a file that nothing reads yet. A failure leaves none. */
export function writeNewFile(path: string, text: string, mode: number): void {
  try {
    writeFileSync(path, text, { mode, flush: true });
  } catch (error) {
    rmSync(path, { force: true });
    // The error of a write does not name its file.
    if (error instanceof Error && !error.message.includes(path)) error.message += ` '${path}'`;
    throw error;
  }
}

/**
 * Replaces a file atomically: a crash or a full disk leaves the old content or the new. Returns false, and needs no disk space,
 * when the file already has this content and no wider permissions than `mode`.
 */
export function replaceFile(path: string, text: string, mode = 0o644): boolean {
  const present = statSync(path, { throwIfNoEntry: false });
  if (present !== undefined && (present.mode & 0o777 & ~mode) === 0 && readFileSync(path, 'utf8') === text)
    return false;
  writeNewFile(`${path}.new`, text, mode);
  renameSync(`${path}.new`, path);
  return true;
}
