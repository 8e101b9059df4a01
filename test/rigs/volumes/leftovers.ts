// What must be gone once no operation is in flight. Each row returns what it finds.
import { existsSync, lstatSync, readdirSync, readlinkSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { PersistentVolume } from '../../../daemon/apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../../daemon/apimachinery/types/resources.ts';
import { enforcesSize } from '../../../daemon/volumes/directories/rules/size.ts';
import { localPathOf } from '../../../daemon/volumes/directories/rules/volume.ts';
import { trashName } from '../../../daemon/volumes/trash/rules/trash.ts';
import { eventually } from '../../harness/test-node.ts';
import { loopDevicesBelow, type Machine } from './machine.ts';
import { commandLineOf, processesNamed } from './processes.ts';
import type { VolumeSite } from './site.ts';

/** Nodes look for what a kill has left every 15 s. */
const timeoutMs = 90_000;

const pathsIn = (directory: string): string[] =>
  existsSync(directory) ? readdirSync(directory).map((name) => join(directory, name)) : [];

/** These have one entry for each volume. All of Balsa's other directories on the disk must be empty. */
const perVolume = ['.balsa-identities', '.balsa-images'];

/** The paths beyond one for each of the volumes. */
function beyond(volumes: readonly PersistentVolume[], paths: readonly string[]): string[] {
  const own = volumes.flatMap(({ metadata }) => [
    paths.find((path) => path.includes(metadata.name) && !path.endsWith('.backups')),
    paths.find((path) => path.endsWith(`.${metadata.name}.backups`)),
  ]);
  return paths.filter((path) => !own.includes(path));
}

function onMachine({ node, volumesDirectory }: Machine, volumes: readonly PersistentVolume[]): string[] {
  const trash = pathsIn(join(volumesDirectory, trashName)).filter((path) => basename(path) !== 'hours');
  const trashed = trash.flatMap(pathsIn).filter((path) => basename(path).startsWith('pvc-'));
  const trashedImages = trashed.flatMap((path) =>
    lstatSync(path).isSymbolicLink() ? readlinkSync(path).split('/')[1] : [],
  );
  const notTrashed = (directory: string) =>
    pathsIn(directory).filter((path) => !trashedImages.includes(basename(path)));
  const paths = pathsIn(volumesDirectory).filter((path) => basename(path) !== trashName);
  const hidden = paths.filter((path) => basename(path).startsWith('.'));
  const directories = paths.filter((path) => !hidden.includes(path));
  const images = loopDevicesBelow(node.directory).map(({ name, file }) => `${name} on ${file}`);
  return [
    ...beyond(volumes, directories),
    ...hidden.flatMap((path) => beyond(perVolume.includes(basename(path)) ? volumes : [], notTrashed(path))),
    ...trash.filter((entry) => !trashed.some((files) => dirname(files) === entry)),
    ...beyond(volumes.filter(enforcesSize), images),
    ...pathsIn(join(node.dataDir, 'kubelet')).filter((path) => basename(path).startsWith('fence-')),
  ];
}

export const resticLocks = ({ repository }: VolumeSite): string[] =>
  pathsIn(join(repository, 'locks')).filter((path) => /\/[0-9a-f]{64}$/.test(path));

const leftovers: Readonly<Record<string, (site: VolumeSite, volumes: readonly PersistentVolume[]) => string[]>> = {
  files: ({ machines }, volumes) =>
    machines.flatMap((machine) =>
      onMachine(
        machine,
        volumes.filter((volume) => localPathOf(volume).node === machine.name),
      ),
    ),
  'restic locks': resticLocks,
  processes: () => processesNamed('restic', 'rsync', 'cp').map(commandLineOf),
};

export async function checkLeftovers(site: VolumeSite): Promise<void> {
  const isClean = async (): Promise<boolean> => {
    const { items } = await site.client.list(persistentvolumes);
    const found = Object.entries(leftovers).flatMap(([kind, find]) =>
      find(site, items).map((one) => `${kind}: ${one}`),
    );
    if (found.length > 0) throw new Error(found.join('\n'));
    return true;
  };
  await eventually('nothing is left', isClean, timeoutMs, 500);
}
