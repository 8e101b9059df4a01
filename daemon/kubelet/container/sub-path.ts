import { mkdir, rm, rmdir, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { unmountBelow } from '../../host/mount-table.ts';
import { argv } from '../../lib/argv.ts';
import { ifMissing } from '../../lib/errors.ts';
import { hasType, type IsolatedFiles, isolatedFiles } from '../../lib/isolated-files/isolated-files.ts';
import { runProgram } from '../../lib/run-program.ts';
import { entryPath, type Located, openBeneath, openEntry } from '../pod-files/beneath.ts';

/** Makes a directory with the mode and owner of its parent. */
async function makeDirectory(files: IsolatedFiles, parent: Located, name: string): Promise<void> {
  const isNew = await files.mkdir(entryPath(parent.file, name)).then(
    () => true,
    (error: NodeJS.ErrnoException) => {
      // Another pod with the same volume was faster.
      if (error.code === 'EEXIST') return false;
      throw error;
    },
  );
  if (!isNew) return;
  await using made = await openEntry(files, parent.file, name);
  if (!hasType(made.status, 'S_IFDIR')) throw new Error(`${JSON.stringify(name)} was replaced while it was being made`);
  await files.chown(made.file.path, parent.status.uid, parent.status.gid);
  await files.chmod(made.file.path, parent.status.mode & 0o7777);
}

/** Opens a `subPath` of a volume, and makes it if it is missing. */
const openSubPath = (volume: string, subPath: string): Promise<Located> =>
  openBeneath(volume, subPath, { make: (parent, name) => makeDirectory(isolatedFiles(volume), parent, name) });

/** Where a `subPath` is now. Only for runtimes that mount nothing: the path may lead elsewhere a moment later. */
export async function resolveSubPath(volume: string, subPath: string): Promise<string> {
  await using source = await openSubPath(volume, subPath);
  return await isolatedFiles(volume).readlink(source.file.path);
}

/** Bind-mounts a `subPath` on `target`, out of the containers' reach, in place of an earlier mount there. */
export async function pinSubPath(volume: string, subPath: string, target: string): Promise<void> {
  await using source = await openSubPath(volume, subPath);
  await unmountBelow(target);
  await rmdir(target).catch((error: NodeJS.ErrnoException) =>
    error.code === 'ENOTDIR' ? rm(target) : ifMissing(undefined)(error),
  );
  await mkdir(dirname(target), { recursive: true, mode: 0o750 });
  if (hasType(source.status, 'S_IFDIR')) await mkdir(target);
  else await writeFile(target, '');
  await runProgram('mount', argv`--no-canonicalize --bind ${source.file.path} ${target}`);
}
