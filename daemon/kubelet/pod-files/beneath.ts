// Opens a path in a directory tree that containers can write to. A container may replace any part of the path at any
// moment. So each name is opened relative to its already open parent, the kernel follows no symbolic link, and the
// caller uses the descriptor.
import { constants } from 'node:fs';
import {
  type FileStatus,
  hasType,
  type IsolatedFiles,
  isolatedFiles,
  O_PATH,
  type OpenFile,
} from '../../lib/isolated-files/isolated-files.ts';

/** The most symbolic links that are followed in one path, as in Linux. */
const maxLinks = 40;
const maxLookUps = 2048;

/** A file that is opened with O_PATH, which has no effect on a FIFO or a device. The caller closes it, or disposes of it. */
export interface Located extends AsyncDisposable {
  readonly file: OpenFile;
  readonly status: FileStatus;
}

export type Locator = Pick<IsolatedFiles, 'open' | 'stat'>;

async function locate(files: Locator, path: string | Buffer, flags: number): Promise<Located> {
  const file = await files.open(path, O_PATH | flags);
  try {
    return { file, status: await files.stat(file.path), [Symbol.asyncDispose]: () => file.close() };
  } catch (error) {
    await file.close();
    throw error;
  }
}

/** Opens the root of a tree. The kubelet or the administrator has chosen this path, so symbolic links in it are followed. */
export const openRoot = (files: Locator, root: string): Promise<Located> => locate(files, root, 0);

/** The path of one name in an open directory. A Buffer keeps a name that is not UTF-8. */
export const entryPath = (directory: OpenFile, name: string | Buffer): Buffer =>
  Buffer.concat([Buffer.from(`${directory.path}/`), Buffer.from(name)]);

/** Opens one name in an open directory. A link is opened itself. */
export const openEntry = (files: Locator, directory: OpenFile, name: string | Buffer): Promise<Located> =>
  locate(files, entryPath(directory, name), constants.O_NOFOLLOW);

const namesOf = (path: string): string[] => path.split('/').filter((name) => name !== '' && name !== '.');

export interface BeneathOptions {
  /** Creates a missing component of the path. It is not called for a component that comes from the target of a symbolic link. */
  readonly make?: (directory: Located, name: string) => Promise<void>;
}

/** Opens `path` beneath `root`. Links are followed as on the host, but nothing outside the root is touched, even to see if it exists. */
export async function openBeneath(root: string, path: string, { make }: BeneathOptions = {}): Promise<Located> {
  const files = isolatedFiles(root);
  const realRoot = namesOf(await files.realpath(root));
  const namesFromRoot = (absolute: readonly string[]): string[] => {
    const base = [realRoot, namesOf(root)].find((names) => names.every((name, index) => absolute[index] === name));
    if (base === undefined)
      throw new Error(`${JSON.stringify(path)} is not within volume path ${JSON.stringify(root)}`);
    return absolute.slice(base.length);
  };
  const written = namesOf(path);
  /** The path components from symbolic links, which are resolved before the rest of `written`. */
  let linked: string[] = [];
  /** The names from the root to `at`, none of them a link. */
  let way: string[] = [];
  let at = await openRoot(files, root);
  const moveTo = async (next: Located): Promise<void> => {
    const previous = at;
    at = next;
    await previous.file.close();
  };
  const restartAt = async (absolute: readonly string[]): Promise<void> => {
    [linked, way] = [namesFromRoot(absolute), []];
    await moveTo(await openRoot(files, root));
  };
  try {
    for (let [links, lookUps] = [0, 0]; linked.length + written.length > 0; lookUps++) {
      if (links > maxLinks || lookUps > maxLookUps)
        throw Object.assign(new Error(`${JSON.stringify(path)} has too many links or directories`), { code: 'ELOOP' });
      const isWritten = linked.length === 0;
      const name = linked.shift() ?? written.shift()!;
      if (name === '..') {
        // ".." is resolved by walking down from the root again. If a container has just moved the open directory higher
        // up, the kernel's ".." could lead out of the root.
        const parent = [...realRoot, ...way].slice(0, -1);
        for (; linked[0] === '..'; linked.shift()) parent.pop();
        await restartAt([...parent, ...linked]);
        continue;
      }
      const next = await openEntry(files, at.file, name).catch(async (error: NodeJS.ErrnoException) => {
        if (error.code !== 'ENOENT' || make === undefined || !isWritten) throw error;
        await make(at, name);
        return openEntry(files, at.file, name);
      });
      if (!hasType(next.status, 'S_IFLNK')) {
        way.push(name);
        await moveTo(next);
        continue;
      }
      links++;
      await next.file.close();
      const target = await files.readlink(`${at.file.path}/${name}`);
      if (target.startsWith('/')) await restartAt([...namesOf(target), ...linked]);
      else linked.unshift(...namesOf(target));
    }
    return at;
  } catch (error) {
    await at.file.close();
    throw error;
  }
}

/** The content of a regular file beneath `root`. Rejects for any other type, and for more than `maxBytes`. */
export async function readBeneath(root: string, path: string, maxBytes: number): Promise<Buffer> {
  await using located = await openBeneath(root, path);
  const { file, status } = located;
  if (!hasType(status, 'S_IFREG')) throw new Error(`${JSON.stringify(path)} is not a regular file`);
  if (status.size > maxBytes)
    throw Object.assign(new Error(`${JSON.stringify(path)} is larger than ${maxBytes} bytes`), { code: 'EFBIG' });
  // Without O_NONBLOCK, the open would block while a container holds a file lease (fcntl F_SETLEASE) on the file.
  const content = await isolatedFiles(root).open(file.path, constants.O_RDONLY | constants.O_NONBLOCK);
  return await content.read(status.size, 0).finally(() => content.close());
}
