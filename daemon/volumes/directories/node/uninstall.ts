import { basename, dirname, join } from 'node:path';
import { isBelow, mountsBelow } from '../../../host/mount-table.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { snapshotsName } from '../../backups/node/reading/paths.ts';
import { stagingName } from '../../operations/rules/operation.ts';
import { entryDirectoriesIn } from '../../trash/node/entries.ts';
import { trashName } from '../../trash/rules/trash.ts';
import { parseDirectoryName } from '../rules/volume.ts';
import { defaultEntries, exists, volumeDirectories } from './directories.ts';
import { identitiesName, identityFile, rememberedBackupsFile } from './identity.ts';
import { imagesName } from './image.ts';

/** The volumes of this host that `--clean` deletes and keeps, by their real paths. */
export interface VolumePlan {
  readonly deleted: readonly string[];
  /** The paths of the kept volumes and of their identity files. */
  readonly kept: readonly string[];
}

const isVolume = (path: string): boolean =>
  !path.split('/').some((name) => [identitiesName, stagingName, imagesName, snapshotsName].includes(name));

const isEmptyTrash = async (path: string): Promise<boolean> =>
  basename(path) === trashName && (await entryDirectoriesIn(dirname(path))).length === 0;

/**
 * Decides which volumes `--clean` deletes. `root` is the real path of the data directory. Volumes outside that
 * directory, or on a separate file system that is mounted inside it, are always kept.
 */
export async function planVolumes(root: string, keepAll: boolean): Promise<VolumePlan> {
  // Every entry counts as a volume, also under a name that the provisioner did not choose.
  const inParent = await defaultEntries(root);
  const paths = new Set<string>();
  for (const path of [...inParent, ...(await volumeDirectories(root))])
    paths.add(
      join(
        await isolatedFiles(dirname(path))
          .realpath(dirname(path))
          .catch(ifMissing(dirname(path))),
        basename(path),
      ),
    );
  const mounts = (await mountsBelow(root)).filter((mount) => mount !== root && !mount.split('/').includes(imagesName));
  const stays = (path: string): boolean =>
    keepAll || !isBelow(path, root) || mounts.some((mount) => isBelow(path, mount) || isBelow(mount, path));
  const kept = [...paths].filter(stays);
  for (const identity of [...kept.map(identityFile), ...kept.map(rememberedBackupsFile)])
    if (isBelow(identity, root) && (await exists(identity))) kept.push(identity);

  const deleted: string[] = [];
  for (const path of paths) if (!stays(path) && isVolume(path) && !(await isEmptyTrash(path))) deleted.push(path);
  return { deleted, kept };
}

function describe(path: string): string {
  const claim = parseDirectoryName(path)?.claim;
  const printable = path.replace(/\p{Cc}/gu, '?');
  if (basename(path) === trashName) return `  ${printable} (the trash of deleted claims)\n`;
  return `  ${printable}${claim === undefined ? '' : ` (claim ${claim.namespace}/${claim.name})`}\n`;
}

export function describeVolumePlan({ deleted, kept }: VolumePlan): string {
  const section = (heading: string, paths: readonly string[]): string =>
    paths.length === 0 ? '' : `${heading}:\n${paths.map(describe).join('')}`;
  return (
    section('These volumes are kept', kept.filter(isVolume)) +
    section('--clean deletes the data of these volumes (--keep-volumes keeps it)', deleted)
  );
}
