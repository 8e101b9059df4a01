import { constants } from 'node:fs';
import { mkdir, rm, rmdir, writeFile } from 'node:fs/promises';
import { dirname, isAbsolute } from 'node:path';
import { ifMissing } from '../../lib/errors.ts';
import {
  hasType,
  type IsolatedFiles,
  isolatedFiles,
  O_PATH,
  type OpenFile,
} from '../../lib/isolated-files/isolated-files.ts';
import { runProgram } from '../../lib/run-program.ts';
import { isBelow, unmountBelow } from '../mount-table.ts';

/** Makes a directory with the mode and owner of its parent. */
async function makeDirectory(files: IsolatedFiles, parent: OpenFile, name: string): Promise<OpenFile> {
  const path = `${parent.path}/${name}`;
  const { mode, uid, gid } = await files.stat(parent.path);
  const isNew = await files.mkdir(path).then(
    () => true,
    (error: NodeJS.ErrnoException) => {
      // Another pod with the same volume was faster.
      if (error.code === 'EEXIST') return false;
      throw error;
    },
  );
  const directory = await files.open(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
  if (!isNew) return directory;
  try {
    await files.chown(directory.path, uid, gid);
    await files.chmod(directory.path, mode & 0o7777);
    return directory;
  } catch (error) {
    await directory.close();
    throw error;
  }
}

/**
 * Opens a `subPath` of a volume, and makes it if it is missing. Containers may replace any part by a link meanwhile, so each part
 * is opened from its open parent, and the kernel is asked where it really is.
 */
async function openSubPath(volume: string, subPath: string): Promise<OpenFile> {
  if (isAbsolute(subPath)) throw new Error('subPath must be relative');
  if (subPath.split('/').includes('..')) throw new Error(`subPath must not contain '..'`);
  const files = isolatedFiles(volume);
  let at = await files.open(volume, O_PATH);
  try {
    const root = await files.readlink(at.path);
    for (const part of subPath.split('/').filter((one) => one !== '' && one !== '.')) {
      const parent = at;
      const found = await files.open(`${parent.path}/${part}`, O_PATH).catch(ifMissing(undefined));
      at = found ?? (await makeDirectory(files, parent, part));
      await parent.close();
      if (!isBelow(await files.readlink(at.path), root))
        throw new Error(`subpath ${JSON.stringify(subPath)} not within volume path ${JSON.stringify(root)}`);
    }
    return at;
  } catch (error) {
    await at.close();
    throw error;
  }
}

/** Where a `subPath` is now. Only for runtimes that mount nothing: the path may lead elsewhere a moment later. */
export async function resolveSubPath(volume: string, subPath: string): Promise<string> {
  const source = await openSubPath(volume, subPath);
  return isolatedFiles(volume)
    .readlink(source.path)
    .finally(() => source.close());
}

/** Bind-mounts a `subPath` on `target`, out of the containers' reach, in place of an earlier mount there. */
export async function pinSubPath(volume: string, subPath: string, target: string): Promise<void> {
  const source = await openSubPath(volume, subPath);
  try {
    await unmountBelow(target);
    await rmdir(target).catch((error: NodeJS.ErrnoException) =>
      error.code === 'ENOTDIR' ? rm(target) : ifMissing(undefined)(error),
    );
    await mkdir(dirname(target), { recursive: true, mode: 0o750 });
    if (hasType(await isolatedFiles(volume).stat(source.path), 'S_IFDIR')) await mkdir(target);
    else await writeFile(target, '');
    await runProgram('mount', ['--no-canonicalize', '--bind', source.path, target]);
  } finally {
    await source.close();
  }
}
