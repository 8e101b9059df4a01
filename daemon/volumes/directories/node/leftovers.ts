// The directories that operations have left beside the volumes: a node was away for the clean-up, or a failed move's
// copy may be the last one.
import { basename, dirname, join } from 'node:path';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { ifHung, isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { operationOf, stagingName } from '../../operations/rules/operation.ts';
import { defaultEntries, exists, recordedParents } from './directories.ts';
import { isAbsent } from './is-absent.ts';

/** The directories of operations in one directory of volumes, each named `<volume>.<operation>`. */
export async function stagingDirectoriesIn(parent: string): Promise<string[]> {
  const staging = join(parent, stagingName);
  const names = await isolatedFiles(parent).readdir(staging, 'latin1').catch(ifMissing([]));
  return names.filter((name) => /^pvc-[a-z0-9-]+\.[a-z0-9-]+$/.test(name)).map((name) => join(staging, name));
}

/** The guard reports a disk that cannot be read. */
const ifUnreadable = (error: NodeJS.ErrnoException): string[] => (error.code === undefined ? ifHung([])(error) : []);

/** Returns the staging directories whose operation has ended, sorted. */
export async function leftoverDirectories(client: ApiClient, dataDir: string): Promise<string[]> {
  const known = [
    ...(await defaultEntries(dataDir).catch(ifHung([]))).map(dirname),
    ...(await recordedParents(dataDir)),
  ];
  const leftovers: string[] = [];
  for (const parent of new Set(known))
    for (const path of await stagingDirectoriesIn(parent).catch(ifUnreadable)) {
      const [name = '', id] = basename(path).split('.');
      const volume = await client.get(persistentvolumes, { name }).catch((error: unknown) => {
        if (!isAbsent(error)) throw error;
      });
      // The operation may have ended, and cleaned up, since the directory was listed.
      if ((!volume || operationOf(volume)?.id !== id) && (await exists(path, parent))) leftovers.push(path);
    }
  return leftovers.sort();
}
