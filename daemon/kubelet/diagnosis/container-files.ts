// A container's file system as its process would see it, put together from the image's layers and the mounts without mounting
// anything. Images and volumes are untrusted, and a volume may change meanwhile: each name is opened from its open directory,
// the kernel follows no link, and nothing but a regular file is read.
import { constants } from 'node:fs';
import { posix } from 'node:path';
import {
  type FileStatus,
  hasType,
  type IsolatedFiles,
  isolatedFiles,
  O_PATH,
  type OpenFile,
} from '../../lib/isolated-files/isolated-files.ts';

const maxLinks = 40;
const maxLookUps = 2000;
const maxListedBytes = 256 * 1024;

export interface FileMount {
  readonly containerPath: string;
  /** Empty if the runtime mounts something that the kubelet cannot see. */
  readonly hostPath: string;
  readonly readonly: boolean;
}

interface Source {
  readonly files: IsolatedFiles;
  readonly file: OpenFile;
}

export interface Entry {
  /** The path, with symbolic links resolved. */
  readonly path: string;
  /** Undefined where the kubelet cannot see: in an image without layers, or in the runtime's own mounts. */
  readonly status: FileStatus | undefined;
  readonly parent: Entry | undefined;
  /** The mount that it is in. */
  readonly mount: FileMount | undefined;
  /** For a directory of the image, one source for each layer that has it, the top layer first. */
  readonly sources: readonly Source[];
  readonly link?: string;
}

/** `missing` has the last entry on the way that exists, and the path that was looked for below it. */
export type LookUp =
  | { readonly kind: 'found'; readonly entry: Entry }
  | { readonly kind: 'missing' | 'unknown'; readonly at: Entry; readonly path: string };

export const isDirectory = ({ status }: Entry): boolean => status !== undefined && hasType(status, 'S_IFDIR');
export const isRegular = ({ status }: Entry): boolean => status !== undefined && hasType(status, 'S_IFREG');

const runtimeMounts = ['/proc', '/sys', '/dev'];
const unseen = (path: string, parent?: Entry, mount?: FileMount): Entry => ({
  path,
  status: undefined,
  parent,
  mount,
  sources: [],
});

/** The open files of one inspection. */
export class OpenFiles {
  readonly #signal: AbortSignal;
  readonly #open: OpenFile[] = [];
  #lookUps = 0;

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  /** Opens a directory or file of the host, through links. Undefined if there is none. */
  root(path: string, queue = path): Promise<(Source & { status: FileStatus }) | undefined> {
    return this.open(isolatedFiles(queue, { signal: this.#signal }), path, O_PATH);
  }

  async open(
    files: IsolatedFiles,
    path: string,
    flags: number,
  ): Promise<(Source & { status: FileStatus }) | undefined> {
    if (++this.#lookUps > maxLookUps) throw new Error(`more than ${maxLookUps} files to look at`);
    try {
      const file = await files.open(path, flags);
      this.#open.push(file);
      return { files, file, status: await files.stat(file.path) };
    } catch (error) {
      if (['ENOENT', 'ENOTDIR', 'ENAMETOOLONG'].includes((error as NodeJS.ErrnoException).code ?? '')) return undefined;
      throw error;
    }
  }

  /** A file on a share that hangs is closed when the share returns. */
  async close(): Promise<void> {
    await Promise.allSettled(this.#open.map((file) => file.close()));
  }
}

export class ContainerFiles {
  readonly #open: OpenFiles;
  readonly #root: Entry;
  /** By the path of the mount point, without links. */
  readonly #mounts: ReadonlyMap<string, Entry>;
  readonly #children: Map<string, Entry | undefined>;
  /** Whether an answer has depended on a volume's content, which may change. Shared with the views that `withMount` returns. */
  readonly usage: { readVolume: boolean };

  private constructor(open: OpenFiles, root: Entry, mounts: ReadonlyMap<string, Entry>, from?: ContainerFiles) {
    this.#open = open;
    this.#root = root;
    this.#mounts = mounts;
    this.#children = from === undefined ? new Map() : from.#children;
    this.usage = from?.usage ?? { readVolume: false };
  }

  /**
   * `layers`: directories in the format of overlayfs, the top first; none if the runtime does not show them. A directory that a
   * layer has made opaque still shows what lies below, because Node.js reads no extended attributes.
   */
  static async ofImage(open: OpenFiles, layers: readonly string[]): Promise<ContainerFiles> {
    const sources = [];
    for (const layer of layers) sources.push(await open.root(layer, layers[0]));
    const found = sources.filter((source) => source !== undefined);
    // A runtime in another mount namespace names directories that are not here.
    const isWhole = found.length === layers.length;
    const root = isWhole ? { ...unseen('/'), status: found[0]?.status, sources: found } : unseen('/');
    return new ContainerFiles(open, root, new Map(runtimeMounts.map((path) => [path, unseen(path, root)])));
  }

  get seesImage(): boolean {
    return this.#root.status !== undefined;
  }

  /** Returns this view with one more mount, and what is mounted. */
  async withMount(mount: FileMount): Promise<{ files: ContainerFiles; source: Entry }> {
    const target = await this.lookUp(mount.containerPath);
    const path = target.kind === 'found' ? target.entry.path : target.path;
    const parent = target.kind === 'found' ? target.entry.parent : target.at;
    const found = mount.hostPath === '' ? undefined : await this.#open.root(mount.hostPath);
    const source = { ...unseen(path, parent, mount), ...(found && { status: found.status, sources: [found] }) };
    const mounts = new Map(this.#mounts).set(path, source);
    return { files: new ContainerFiles(this.#open, this.#root, mounts, this), source };
  }

  /** Follows links as the container would: none leads out of it. */
  async lookUp(wanted: string, cwd = '/'): Promise<LookUp> {
    const names = (wanted.startsWith('/') ? wanted : `${cwd}/${wanted}`).split('/');
    const way = [this.#root];
    for (let links = 0; names.length > 0;) {
      const name = names.shift()!;
      if (name === '..' && way.length > 1) way.pop();
      if (name === '' || name === '.' || name === '..') continue;
      const at = way.at(-1)!;
      const entry = await this.#child(at, name);
      if (entry === undefined || (entry.link !== undefined && ++links > maxLinks))
        return { kind: 'missing', at, path: posix.join(at.path, name, ...names) };
      if (entry.link === undefined) way.push(entry);
      else {
        if (entry.link.startsWith('/')) way.length = 1;
        names.unshift(...entry.link.split('/'));
      }
    }
    const entry = way.at(-1)!;
    return entry.status === undefined ? { kind: 'unknown', at: entry, path: entry.path } : { kind: 'found', entry };
  }

  async #child(parent: Entry, name: string): Promise<Entry | undefined> {
    const path = posix.join(parent.path, name);
    const mounted = this.#mounts.get(path);
    if (mounted !== undefined) return mounted;
    if (parent.status === undefined) return unseen(path, parent, parent.mount);
    if (parent.mount !== undefined) this.usage.readVolume = true;
    const key = `${parent.mount?.containerPath}\0${path}`;
    if (!this.#children.has(key)) this.#children.set(key, await this.#find(parent, name, path));
    const found = this.#children.get(key);
    if (found !== undefined || !isDirectory(parent)) return found;
    // The runtime makes the directories that lead to a mount point.
    const leadsToMount = [...this.#mounts.keys()].some((point) => point.startsWith(`${path}/`));
    const status = { ...parent.status, mode: constants.S_IFDIR | 0o755 };
    return leadsToMount ? { ...unseen(path, parent, parent.mount), status } : undefined;
  }

  async #find(parent: Entry, name: string, path: string): Promise<Entry | undefined> {
    const directories = [];
    const entry = unseen(path, parent, parent.mount);
    for (const { files, file } of parent.sources) {
      const found = await this.#open.open(files, `${file.path}/${name}`, O_PATH | constants.O_NOFOLLOW);
      if (found === undefined) continue;
      const { status } = found;
      if (hasType(status, 'S_IFDIR')) {
        directories.push(found);
        continue;
      }
      const isWhiteout = parent.mount === undefined && hasType(status, 'S_IFCHR');
      if (isWhiteout || directories.length > 0) break;
      if (hasType(status, 'S_IFLNK')) return { ...entry, status, link: await files.readlink(`${file.path}/${name}`) };
      return { ...entry, status, sources: [found] };
    }
    return directories[0] && { ...entry, status: directories[0].status, sources: directories };
  }

  /** The names in a directory, with some that a layer has deleted. None if it is very large. */
  async list(directory: Entry): Promise<string[]> {
    if (!isDirectory(directory)) return [];
    if (directory.mount !== undefined) this.usage.readVolume = true;
    const names = [];
    for (const { files, file } of directory.sources) {
      if ((await files.stat(file.path)).size > maxListedBytes) return [];
      names.push(...(await files.readdir(file.path, 'latin1')));
    }
    // A ConfigMap's volume keeps its versions under names that begin with two dots.
    return [...new Set(names)].filter((name) => !name.startsWith('..')).sort();
  }

  async read(entry: Entry, length: number, position = 0): Promise<Buffer> {
    const [source] = entry.sources;
    if (source === undefined || !isRegular(entry)) return Buffer.alloc(0);
    if (entry.mount !== undefined) this.usage.readVolume = true;
    const opened = await this.#open.open(source.files, source.file.path, constants.O_RDONLY | constants.O_NONBLOCK);
    return opened?.file.read(length, position) ?? Buffer.alloc(0);
  }
}
