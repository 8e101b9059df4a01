// The bundle's file: written whole or not at all, and for its owner alone.
import { accessSync, constants, linkSync, lstatSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { createGzip } from 'node:zlib';
import { pack } from 'tar-stream';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { renameDurably, writeNewFile } from '../../daemon/lib/replace-file.ts';

/** Throws if the file could not be written, or would replace something unasked. */
export function checkDestination(file: string, mayReplace: boolean): void {
  try {
    // With the slash, a file in the directory's place fails too.
    accessSync(`${dirname(file)}/`, constants.W_OK);
  } catch (error) {
    throw new Error(`cannot write ${file}: ${errorMessage(error)}`);
  }
  const present = lstatSync(file, { throwIfNoEntry: false });
  if (present === undefined) return;
  if (!present.isFile()) throw new Error(`${file} is not a regular file: name another`);
  if (!mayReplace) throw new Error(`${file} exists: name another file, or replace it with --force`);
}

/** `files`: texts by their paths in the archive. */
export function packFiles(files: ReadonlyMap<string, string>, mtime: Date): Promise<Buffer> {
  const archive = pack();
  for (const [name, text] of files) archive.entry({ name, mode: 0o600, mtime }, text);
  archive.finalize();
  return buffer(archive.pipe(createGzip()));
}

/** Unlike a rename, a link fails if the name is taken. Some file systems have no links. */
function tryLink(draft: string, file: string): boolean {
  try {
    linkSync(draft, file);
    return true;
  } catch {
    return false; // The caller looks at what is there.
  }
}

export function saveArchive(file: string, content: Buffer, mayReplace: boolean): void {
  const draft = `${file}.${process.pid}.new`;
  writeNewFile(draft, content, 0o600);
  try {
    if (tryLink(draft, file)) return;
    checkDestination(file, mayReplace);
    renameDurably(draft, file);
  } finally {
    rmSync(draft, { force: true });
  }
}
