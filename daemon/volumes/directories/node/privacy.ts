// Keeps the host's accounts out of volumes.
//
// Pods run as any user, so a volume's own directory is open to all, and only the directory above it protects it. Balsa
// makes that with the mode 0700. But the volumes of 0.6.0 and earlier lie directly in their class's `path`, which the
// owner has made. Such a directory is closed if it holds nothing but volumes. Otherwise others may need it, and the
// node only reports it.
import { dirname } from 'node:path';
import type { ComponentProblem } from '../../../lib/components/component.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { hasType, isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import type { Logger } from '../../../lib/logger.ts';
import { parseDirectoryName, privateDirectoryName } from '../rules/volume.ts';

const othersMayEnter = 0o001;
const allOfOthers = 0o007;
const sticky = 0o1000;
/** These are the whole host's, also while they are empty. */
const systemDirectories = ['/', '/home', '/media', '/mnt', '/opt', '/srv'];

const isVolume = (name: string): boolean => parseDirectoryName(name) !== undefined;
const needsNoOtherAccount = (name: string): boolean =>
  isVolume(name) || name.startsWith('.balsa-') || [privateDirectoryName, 'lost+found'].includes(name);

/** Takes the rights of others away if it may. Returns whether any account can still reach a volume in `parent`. */
async function closeOrFindOpen(parent: string, logger: Logger, signal?: AbortSignal): Promise<boolean> {
  const files = isolatedFiles(parent, { signal });
  const { mode } = await files.stat(parent);
  if ((mode & othersMayEnter) === 0) return false;

  const real = await files.realpath(parent);
  const names = await files.readdir(real, 'latin1');
  if (!names.some(isVolume)) return false;
  if (names.every(needsNoOtherAccount) && (mode & sticky) === 0 && !systemDirectories.includes(real)) {
    // A share may refuse this, and a file system without modes may ignore it.
    await files
      .chmod(real, mode & 0o7777 & ~allOfOthers)
      .catch((err: unknown) => logger.debug({ err }, 'cannot chmod'));
    if (((await files.stat(real)).mode & othersMayEnter) === 0) {
      logger.info({ path: parent }, "closed a directory of volumes to the host's other accounts");
      return false;
    }
  }

  for (let above = real; above !== '/'; above = dirname(above))
    if (((await files.stat(dirname(above))).mode & othersMayEnter) === 0) return false;
  for (const name of names.filter(isVolume)) {
    // A file-backed volume is a link into a directory that is closed.
    const volume = await files.lstat(`${real}/${name}`);
    if (hasType(volume, 'S_IFDIR') && (volume.mode & allOfOthers) !== 0) return true;
  }
  return false;
}

/** Closes the directories that hold these volumes. Returns a warning of those that stay open. */
export async function closeParentsOf(
  volumePaths: readonly string[],
  logger: Logger,
  signal?: AbortSignal,
): Promise<ComponentProblem | undefined> {
  const open: string[] = [];
  for (const parent of new Set(volumePaths.map((path) => dirname(path)))) {
    const isOpen = await closeOrFindOpen(parent, logger, signal)
      .catch(ifMissing(false))
      .catch((err: unknown) => logger.debug({ err, path: parent }, 'cannot check the mode of a directory of volumes'));
    if (isOpen) open.push(parent);
  }
  if (open.length === 0) return undefined;
  return {
    kind: 'VolumesExposed',
    cause: `any account of the host can read and delete the volumes in ${open.join(', ')}`,
  };
}
