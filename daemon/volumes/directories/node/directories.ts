import { createHash } from 'node:crypto';
import { mkdir, readFile, readlink, rename, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { entriesOf, hasEntries, namesIn } from '../../../host/files.ts';
import { isMountPoint } from '../../../host/mount-table.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { ifHung, isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { replaceFileAsync } from '../../../lib/replace-file.ts';
import { lastBackupDirectory } from '../../backups/node/reading/paths.ts';
import { type LocalPath, parseDirectoryName } from '../rules/volume.ts';

/** Where volumes are made unless their StorageClass names a `path`. */
export const defaultVolumesDirectory = (dataDir: string): string => join(dataDir, 'local-path');

/** A file for each volume that was made, with the path of its directory. A record never deletes a directory. */
const recordsDirectory = (dataDir: string): string => join(dataDir, 'kubelet/local-path-volumes');
/** The old location of these records. The first release deletes what is recorded here once the volume is absent, so it is kept empty. */
const oldRecordsDirectory = (dataDir: string): string => join(dataDir, 'kubelet/local-volumes');

export const exists = (path: string, root: string = path): Promise<boolean> =>
  isolatedFiles(root)
    .lstat(path)
    .then(() => true, ifMissing(false));

/** Moves the first release's records to the others. */
export async function migrateRecords(dataDir: string): Promise<void> {
  for (const name of await namesIn(oldRecordsDirectory(dataDir))) {
    await mkdir(recordsDirectory(dataDir), { recursive: true });
    await rename(join(oldRecordsDirectory(dataDir), name), join(recordsDirectory(dataDir), name));
  }
}

export async function recordDirectory(dataDir: string, { volume, path }: LocalPath): Promise<void> {
  const records = recordsDirectory(dataDir);
  // The temporary file is kept elsewhere, because among the records it would be mistaken for one.
  await replaceFileAsync(join(records, volume), path, 0o644, { directoryMode: 0o755, draft: `${records}.new` });
}

const readRecord = (file: string): Promise<string> => readFile(file, 'utf8').catch(ifMissing(''));

export async function isRecorded(dataDir: string, volume: string): Promise<boolean> {
  // The old directory is read first, because `migrateRecords` may be moving the record to the new one.
  for (const records of [oldRecordsDirectory(dataDir), recordsDirectory(dataDir)])
    if ((await readRecord(join(records, volume))) !== '') return true;
  return false;
}

/** The directories that have a record, whether or not they exist. */
export async function recordedDirectories(dataDir: string): Promise<string[]> {
  const paths: string[] = [];
  for (const records of [oldRecordsDirectory(dataDir), recordsDirectory(dataDir)])
    for (const name of await namesIn(records)) paths.push(await readRecord(join(records, name)));
  return paths.filter((path) => parseDirectoryName(path) !== undefined);
}

/** A file for each class's `path` in which an operation has gathered files, with that path. It may have no volume yet. */
const parentsDirectory = (dataDir: string): string => join(dataDir, 'kubelet/local-path-parents');

export async function recordParent(dataDir: string, { volume, path }: LocalPath): Promise<void> {
  const parent = dirname(path);
  const record = join(parentsDirectory(dataDir), createHash('sha256').update(parent).digest('hex').slice(0, 32));
  if (parent === defaultVolumesDirectory(dataDir) || (await readRecord(record)) === parent) return;
  const draft = `${parentsDirectory(dataDir)}.${volume}`;
  await replaceFileAsync(record, parent, 0o644, { directoryMode: 0o755, draft });
}

/** The directories of volumes that records name, whether or not they exist. */
export async function recordedParents(dataDir: string): Promise<string[]> {
  const names = await namesIn(parentsDirectory(dataDir));
  const parents = await Promise.all(names.map((name) => readRecord(join(parentsDirectory(dataDir), name))));
  return [...parents.filter(Boolean), ...(await recordedDirectories(dataDir)).map((path) => dirname(path))];
}

/**
 * Pods run as any user, so a directory that is empty and as `mkdir` left it becomes writable for all. The mode of one that holds data
 * is its users' business.
 */
export async function makeWritable({ path }: LocalPath): Promise<void> {
  const files = isolatedFiles(path);
  const { uid, mode } = await files.stat(path);
  const isAsMade = uid === process.getuid?.() && (mode & 0o7022) === 0;
  if (isAsMade && !(await hasEntries(files, path))) await files.chmod(path, 0o777);
}

export async function removeRecord(dataDir: string, volume: string): Promise<void> {
  await rm(lastBackupDirectory(dataDir, volume), { recursive: true, force: true });
  await rm(join(recordsDirectory(dataDir), volume), { force: true });
}

/** Whether the default place is a mount or a link, and so may hang. Does not touch it. */
export async function isDefaultElsewhere(dataDir: string): Promise<boolean> {
  const parent = defaultVolumesDirectory(dataDir);
  return (await isMountPoint(parent)) || (await readlink(parent).catch(() => undefined)) !== undefined;
}

/** The paths of all that is in the default place. Unless that is a mount or a link, a node without volumes starts no process for it. */
export async function defaultEntries(dataDir: string): Promise<string[]> {
  const parent = defaultVolumesDirectory(dataDir);
  if (!(await namesIn(dataDir)).includes(basename(parent))) return [];
  const isElsewhere = await isDefaultElsewhere(dataDir);
  return (await entriesOf(Buffer.from(parent), isElsewhere ? isolatedFiles(parent) : undefined)).map(String);
}

/** The directories of local-path volumes that exist on this host, sorted: those in the default place and those recorded. */
export async function volumeDirectories(dataDir: string): Promise<string[]> {
  const paths = new Set([
    ...(await defaultEntries(dataDir).catch(ifHung([]))),
    ...(await recordedDirectories(dataDir)),
  ]);
  const named = [...paths].filter((path) => parseDirectoryName(path) !== undefined);
  const found = await Promise.all(named.map((path) => exists(path, dirname(path)).catch(ifHung(true))));
  return named.filter((_, index) => found[index]).sort();
}
