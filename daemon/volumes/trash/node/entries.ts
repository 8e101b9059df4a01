// The trash on disk. An entry is a directory `.balsa-trash/<ID>/` beside the volumes. It holds `entry.json`, and the
// volume's directory under its old name. For a file-backed volume that is the link, and the image stays where it is.
//
// An entry leaves the trash by one rename, to a restore's directory or to `<ID>.erasing`. So a restore never gets files
// that are partly erased.
import { basename, dirname, join } from 'node:path';
import { ifMissing } from '../../../lib/errors.ts';
import { ifHung, isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { KeyedMutex } from '../../../lib/mutex.ts';
import { removeDirectory } from '../../directories/node/backing.ts';
import {
  defaultEntries,
  defaultVolumesDirectory,
  exists,
  recordedParents,
} from '../../directories/node/directories.ts';
import { closeImage, imageOf, mountImageOf } from '../../directories/node/image.ts';
import { isTrashId, type TrashEntry, trashName } from '../rules/trash.ts';

export interface StoredEntry extends TrashEntry {
  /** The trash's `hoursOf` when the entry was made. */
  readonly hour: number;
}

export interface FoundEntry extends StoredEntry {
  /** The entry's own directory. */
  readonly directory: string;
}

const erasingSuffix = '.erasing';

export const entryDirectory = (parent: string, id: string): string => join(parent, trashName, id);

/** The directory of volumes in whose trash an entry lies. */
export const parentOf = (directory: string): string => dirname(dirname(directory));

/** The volume's directory within an entry's. */
export const filesIn = (directory: string, { path }: Pick<TrashEntry, 'path'>): string =>
  join(directory, basename(path));

let changes = 0;
/** Rises whenever this process has added or removed an entry. */
export const trashChanges = (): number => changes;
export const noteTrashChange = (): void => void changes++;

export async function writeEntry(directory: string, entry: StoredEntry, signal?: AbortSignal): Promise<void> {
  const file = join(directory, 'entry.json');
  await isolatedFiles(parentOf(directory), { signal }).replaceFile(file, `${JSON.stringify(entry)}\n`, `${file}.new`);
}

/** Returns undefined if the entry is absent or damaged. Its files may be absent, while it is being made or restored. */
export async function readEntry(directory: string, signal?: AbortSignal): Promise<FoundEntry | undefined> {
  const files = isolatedFiles(parentOf(directory), { signal });
  const text = await files.readFile(join(directory, 'entry.json'), 'utf8').catch(ifMissing(''));
  try {
    const entry: StoredEntry = JSON.parse(text);
    return isTrashId(entry.id) && basename(entry.path) !== '' ? { ...entry, directory } : undefined;
  } catch {
    return undefined;
  }
}

/** The directories of volumes that may have a trash. A node without volumes starts no process for this. */
export async function parentsWithTrash(dataDir: string): Promise<string[]> {
  const parent = defaultVolumesDirectory(dataDir);
  const others = new Set(await recordedParents(dataDir)).difference(new Set([parent]));
  const hasTrash = await defaultEntries(dataDir).then((paths) => paths.includes(join(parent, trashName)), ifHung(true));
  return [...(hasTrash ? [parent] : []), ...others];
}

/** The directories in one trash, also those that are damaged or partly erased. */
export async function entryDirectoriesIn(parent: string, signal?: AbortSignal): Promise<string[]> {
  const names = await isolatedFiles(parent, { signal }).readdir(join(parent, trashName), 'latin1').catch(ifMissing([]));
  return names.filter((name) => isTrashId(basename(name, erasingSuffix))).map((name) => entryDirectory(parent, name));
}

export const isPartlyErased = (directory: string): boolean => directory.endsWith(erasingSuffix);

/** Returns the entry in a directory, if it has its files. */
async function wholeEntry(directory: string, signal?: AbortSignal): Promise<FoundEntry | undefined> {
  const entry = isPartlyErased(directory) ? undefined : await readEntry(directory, signal);
  return entry && (await exists(filesIn(directory, entry), parentOf(directory))) ? entry : undefined;
}

/** Returns the node's entries, and the directories of volumes whose trash cannot be read. */
export async function allEntries(dataDir: string, signal: AbortSignal) {
  const [found, unreadable]: [FoundEntry[], string[]] = [[], []];
  for (const parent of await parentsWithTrash(dataDir))
    try {
      for (const directory of await entryDirectoriesIn(parent, signal))
        found.push(...[(await wholeEntry(directory, signal)) ?? []].flat());
    } catch {
      signal.throwIfAborted();
      unreadable.push(parent);
    }
  return { found, unreadable };
}

export const findEntry = async (dataDir: string, id: string, signal: AbortSignal): Promise<FoundEntry | undefined> =>
  (await allEntries(dataDir, signal)).found.find((entry) => entry.id === id);

const hoursFile = (parent: string): string => join(parent, trashName, 'hours');

/**
 * A trash counts the hours that its node has run, and entries expire by that count. By the wall clock, a node that
 * starts with a wrong date would erase them all.
 */
export async function hoursOf(parent: string, signal?: AbortSignal): Promise<number> {
  const text = await isolatedFiles(parent, { signal }).readFile(hoursFile(parent), 'utf8').catch(ifMissing(''));
  return Number(text) || 0;
}

export async function countHour(parent: string, signal?: AbortSignal): Promise<void> {
  const [file, hours] = [hoursFile(parent), (await hoursOf(parent, signal)) + 1];
  await isolatedFiles(parent, { signal }).replaceFile(file, `${hours}\n`, `${file}.new`);
}

const locks = new KeyedMutex();
const readers = new Map<string, AbortController>();

/** Runs one task at a time on an entry. The task's signal is aborted if the entry is about to leave the trash. */
export function whileInTrash<T>(
  directory: string,
  signal: AbortSignal | undefined,
  read: (signal: AbortSignal) => Promise<T>,
) {
  return locks.run(directory, async (): Promise<T> => {
    const leaving = new AbortController();
    readers.set(directory, leaving);
    return read(AbortSignal.any([leaving.signal, ...(signal ? [signal] : [])])).finally(() =>
      readers.delete(directory),
    );
  });
}

/** Calls `read` with the path of an entry's files. An image is mounted meanwhile. */
export function readFiles<T>(
  entry: FoundEntry,
  signal: AbortSignal,
  read: (files: string, signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const files = filesIn(entry.directory, entry);
  return whileInTrash(entry.directory, signal, async (signal) => {
    const image = await imageOf(files, signal);
    try {
      const problem = await mountImageOf(files, signal);
      if (problem !== undefined) throw new Error(`${files} ${problem}`);
      return await read(files, signal);
    } finally {
      if (image !== undefined) await closeImage(image);
    }
  });
}

const beingCopied = new Set<string>();

/** The entry that a restore copies must not give way, least of all for that very copy. */
export const isBeingCopied = (directory: string): boolean => beingCopied.has(directory);

export function keptWhileCopied<T>(directory: string, copy: () => Promise<T>): Promise<T> {
  beingCopied.add(directory);
  return copy().finally(() => beingCopied.delete(directory));
}

/** Renames an entry out of the trash. Returns false if it is not there. */
export function takeEntry(directory: string, to: string, signal?: AbortSignal): Promise<boolean> {
  readers.get(directory)?.abort(new Error('its files have left the trash'));
  return locks.run(directory, async () => {
    const renaming = isolatedFiles(parentOf(directory), { signal }).renameDurably(directory, to);
    return renaming.then(() => true, ifMissing(false)).finally(noteTrashChange);
  });
}

/** Deletes an entry for good, with its image or its quota. Returns false if it has left the trash already. */
export async function eraseEntry(directory: string, signal?: AbortSignal): Promise<boolean> {
  const erasing = isPartlyErased(directory) ? directory : directory + erasingSuffix;
  if (erasing !== directory && !(await takeEntry(directory, erasing, signal))) return false;

  await locks.run(erasing, async () => {
    const names = await isolatedFiles(parentOf(erasing), { signal }).readdir(erasing, 'latin1').catch(ifMissing([]));
    for (const name of names.filter((one) => one.startsWith('pvc-')))
      await removeDirectory(join(erasing, name), signal);
    await removeDirectory(erasing, signal);
  });
  noteTrashChange();
  return true;
}
