import { readdir, readFile, readlink, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { ifMissing } from '../../lib/errors.ts';
import { type PayloadFiles, pooledFiles } from './payload-files.ts';

export interface PayloadFile {
  readonly data: Buffer;
  readonly mode: number;
  /** The owner, if that is not root. `prepare` of `writePayload` sets it. */
  readonly user?: number | undefined;
}

/** Relative path -> content. */
export type Payload = ReadonlyMap<string, PayloadFile>;

const dataLinkName = '..data';
const nextLinkName = '..data_tmp';

/** Undefined until a payload has been written whole. */
export const currentVersion = (directory: string): Promise<string | undefined> =>
  readlink(join(directory, dataLinkName)).catch(ifMissing(undefined));

async function filesBelow(directory: string): Promise<string[]> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true });
  return entries
    .filter((entry) => !entry.isDirectory())
    .map((entry) => join(entry.parentPath, entry.name).slice(directory.length + 1));
}

async function holds(directory: string, payload: Payload): Promise<boolean> {
  const present = new Set(await filesBelow(directory));
  if (present.size !== payload.size) return false;
  for (const [path, { data }] of payload) {
    if (!present.has(path)) return false;
    if (!data.equals(await readFile(join(directory, path)))) return false;
  }
  return true;
}

/** Throws for a path that would leave the volume, or could be taken for the writer's own files. */
function checkPath(path: string): void {
  const parts = path.split('/');
  if (path === '' || path.startsWith('/') || parts.includes('..') || path.startsWith('..'))
    throw new Error(`invalid path: ${JSON.stringify(path)} must be relative and must not contain or start with '..'`);
}

/**
 * Makes `directory` hold just the payload, so that a reader sees all of the old content or all of the new: each version is
 * a directory of its own, `..data` links to the current one, and each visible name links through `..data`.
 * `prepare` sees a new version before readers do. Resolves to whether anything changed.
 */
export async function writePayload(
  directory: string,
  payload: Payload,
  prepare: (version: string) => Promise<void> = async () => {},
  files: PayloadFiles = pooledFiles,
): Promise<boolean> {
  for (const path of payload.keys()) checkPath(path);
  await files.mkdir(directory, { recursive: true });
  const names = (await files.readdir(directory, { withFileTypes: true })).map(({ name }) => name);
  const old = names.includes(dataLinkName) ? await currentVersion(directory) : undefined;
  if (old !== undefined && (await holds(join(directory, old), payload).catch(() => false))) {
    await updateNames(directory, old, payload, files);
    return false;
  }
  const stamp = new Date().toISOString().replace(/[-T:]/g, '_').replace('Z', '');
  const version = await files.mkdtemp(join(directory, `..${stamp}.`));
  await files.chmod(version, 0o755);
  for (const [path, { data, mode }] of payload) {
    const file = join(version, path);
    if (path.includes('/')) await files.mkdir(dirname(file), { recursive: true, mode: 0o755 });
    await files.writeFile(file, data);
    await files.chmod(file, mode); // Not subject to the umask.
  }
  await prepare(version);
  const next = join(directory, nextLinkName);
  if (names.includes(nextLinkName)) await rm(next, { force: true });
  await files.symlink(version.slice(directory.length + 1), next);
  await files.rename(next, join(directory, dataLinkName));
  await updateNames(directory, version.slice(directory.length + 1), payload, files);
  return true;
}

const firstElements = (payload: Payload): Set<string> =>
  new Set([...payload.keys()].map((path) => path.split('/')[0] ?? path));

/** Links the payload's names. Removes other names, and versions (of a writer that was killed, too) that nothing points to. */
async function updateNames(directory: string, version: string, payload: Payload, files: PayloadFiles): Promise<void> {
  const keep = firstElements(payload);
  const entries = await files.readdir(directory, { withFileTypes: true });
  const present = new Set(['.', ...entries.map(({ name }) => name)]);
  for (const name of keep) if (!present.has(name)) await files.symlink(join(dataLinkName, name), join(directory, name));
  for (const entry of entries) {
    const { name } = entry;
    // A mount point: removing it would unmount another volume in the containers.
    if (!entry.isSymbolicLink() && !name.startsWith('..')) continue;
    if (name === dataLinkName || name === version || keep.has(name)) continue;
    await rm(join(directory, name), { recursive: true, force: true });
  }
}
