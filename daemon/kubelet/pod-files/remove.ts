// Removes directory trees that containers have written, and may still be writing. The programs `rm` and `find` do it, because
// they work relative to open directories and hold a bounded number of names in memory. Node's `fs.rm` works by path, so it would
// follow a directory that has just been replaced by a symbolic link. It also lists a whole directory at once.

import { opendir, rmdir } from 'node:fs/promises';
import { hasEntries, pathsAroundMounts } from '../../host/files.ts';
import { mountSuffixes, refuseMountsBelow } from '../../host/mount-table.ts';
import { argv } from '../../lib/argv.ts';
import { ifMissing } from '../../lib/errors.ts';
import { runProgram } from '../../lib/run-program.ts';

/** The timeout is long, because a tree may have millions of files. */
const timeoutMs = 3_600_000;

/** Tries rmdir, and returns whether the directory is gone. Most directories are empty, so this saves starting `rm`. */
const removeIfEmpty = (directory: string): Promise<boolean> =>
  rmdir(directory).then(
    () => true,
    (error: NodeJS.ErrnoException) => error.code === 'ENOENT',
  );

/** Rejects, and removes nothing, while anything is mounted on or below the directory. */
export async function removePodTree(directory: string): Promise<void> {
  await refuseMountsBelow(directory);
  if (!(await removeIfEmpty(directory))) await runProgram('rm', argv`-rf -- ${directory}`, { timeoutMs });
}

/** Empties a directory, except for what is mounted in it. */
export async function emptyDirectory(directory: string): Promise<void> {
  const [mounts = []] = await mountSuffixes([directory]);
  if (mounts.length > 0) {
    // Only a privileged container can have mounted something here.
    const paths = await pathsAroundMounts(directory, mounts);
    const input = Buffer.concat(paths.flatMap((path) => [path, Buffer.of(0)]));
    await runProgram('xargs', argv`-0r rm -rf --`, { input });
  } else if (await hasEntries({ opendir }, directory).catch(ifMissing(false)))
    await runProgram('find', argv`${directory} -mindepth 1 -delete`);
}
