import { constants } from 'node:fs';
import { type FileHandle, mkdir, open, readlink, rm, rmdir, writeFile } from 'node:fs/promises';
import { dirname, isAbsolute } from 'node:path';
import { runProgram } from '../../lib/run-program.ts';
import { ifMissing } from '../files.ts';
import { isBelow, unmountBelow } from '../mount-table.ts';

/** Opens a file as a location only, so a device or a FIFO notices nothing. Node has no constant for it. */
const O_PATH = 0o10000000;

/** A path to the open file itself, whatever has been renamed or replaced since. */
const pathOf = ({ fd }: FileHandle): string => `/proc/${process.pid}/fd/${fd}`;

/** Makes a directory with the mode and owner of its parent. */
async function makeDirectory(parent: FileHandle, name: string): Promise<FileHandle> {
  const path = `${pathOf(parent)}/${name}`;
  const { mode, uid, gid } = await parent.stat();
  const isNew = await mkdir(path).then(
    () => true,
    (error: NodeJS.ErrnoException) => {
      // Another pod with the same volume was faster.
      if (error.code === 'EEXIST') return false;
      throw error;
    },
  );
  const directory = await open(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
  if (!isNew) return directory;
  try {
    await directory.chown(uid, gid);
    await directory.chmod(mode & 0o7777);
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
async function openSubPath(volume: string, subPath: string): Promise<FileHandle> {
  if (isAbsolute(subPath)) throw new Error('subPath must be relative');
  if (subPath.split('/').includes('..')) throw new Error(`subPath must not contain '..'`);
  let at = await open(volume, O_PATH);
  try {
    const root = await readlink(pathOf(at));
    for (const part of subPath.split('/').filter((one) => one !== '' && one !== '.')) {
      const parent = at;
      const found = await open(`${pathOf(parent)}/${part}`, O_PATH).catch(ifMissing(undefined));
      at = found ?? (await makeDirectory(parent, part));
      await parent.close();
      if (!isBelow(await readlink(pathOf(at)), root))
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
  return readlink(pathOf(source)).finally(() => source.close());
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
    if ((await source.stat()).isDirectory()) await mkdir(target);
    else await writeFile(target, '');
    await runProgram('mount', ['--no-canonicalize', '--bind', pathOf(source), target]);
  } finally {
    await source.close();
  }
}
