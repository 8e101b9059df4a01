// The files of one copy of a replicated volume: .balsa-images/<volume>.<copy ID>/{replica,metadata,decisions-<count>,stopped-<count>,mount/}.
import { constants } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { refuseMountsBelow } from '../../../host/mount-table.ts';
import { argv } from '../../../lib/argv.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { type IsolatedFiles, isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import { runProgram } from '../../../lib/run-program.ts';
import { imageIn, imageOf, imagesName, isReplica } from '../../directories/node/image.ts';
import { createImageFile, reserve, unmountImage } from '../../directories/node/xfs-image.ts';

/** The count is the name of an empty file, because a rename needs no free block: a full disk must not stop a failover. */
const decisionsPrefix = 'decisions-';

/**
 * The note of a clean stop, with the sum of both nodes' decisions at that time. The sum exposes an old note, which a
 * restored disk brings back, and which a release before 0.6.0 does not delete.
 */
const stoppedPrefix = 'stopped-';

/** These say that the copy is not there, or that its disk has failed. A timeout or a lack of memory says neither. */
const unreadableCodes = ['ENOENT', 'ENOTDIR', 'EIO', 'EUCLEAN', 'EBADMSG', 'Unknown system error -117'];

function ifUnreadable(error: unknown): undefined {
  if (!unreadableCodes.includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
}

/** The kernel's `struct meta_data_on_disk`, at the start of external metadata. */
const superblock = { flagsOffset: 56, consistentFlag: 1 };

export interface CopyOnDisk {
  readonly decisions: number;
  readonly imageBytes: number;
  /** The count in the note of a clean stop. */
  readonly stoppedAt: number | undefined;
}

function countIn(names: readonly string[], prefix: string): number | undefined {
  const name = names.find((one) => one.startsWith(prefix) && /^\d+$/.test(one.slice(prefix.length)));
  return name === undefined ? undefined : Number(name.slice(prefix.length));
}

export class CopyFiles {
  readonly id: string;
  /** The volume's path on this node. It is a link, which leads nowhere unless the copy is mounted. */
  readonly path: string;
  readonly directory: string;
  readonly dataFile: string;
  readonly metadataFile: string;
  readonly mountPoint: string;
  readonly #signal: AbortSignal | undefined;
  readonly #files: IsolatedFiles;

  constructor({ id, path }: { readonly id: string; readonly path: string }, signal?: AbortSignal) {
    const [volume] = basename(path).split('_');
    const image = imageIn(join(dirname(path), imagesName, `${volume}.${id}`));
    this.id = id;
    this.path = path;
    this.directory = image.directory;
    this.dataFile = image.replica;
    this.metadataFile = join(image.directory, 'metadata');
    this.mountPoint = image.mountPoint;
    this.#signal = signal;
    // These calls get a thread of their own, because the threads of the volume's other users wait while it is suspended.
    this.#files = isolatedFiles(this.dataFile, { signal });
  }

  /** Undefined if the copy is not whole, or cannot be read. Rejects if the disk is slow. */
  async read(): Promise<CopyOnDisk | undefined> {
    try {
      const names = await this.#names();
      const decisions = countIn(names, decisionsPrefix);
      if (decisions === undefined) return undefined;
      const { size } = await this.#files.stat(this.dataFile);
      return { decisions, imageBytes: size, stoppedAt: countIn(names, stoppedPrefix) };
    } catch (error) {
      return ifUnreadable(error);
    }
  }

  /** Whether a copy without a device was only partly synced. Undefined if its metadata cannot be read. */
  async isInconsistent(): Promise<boolean | undefined> {
    try {
      const file = await this.#files.open(this.metadataFile, constants.O_RDONLY);
      const flags = await file.read(4, superblock.flagsOffset).finally(() => file.close());
      return flags.length < 4 ? undefined : (flags.readUInt32BE() & superblock.consistentFlag) === 0;
    } catch (error) {
      return ifUnreadable(error);
    }
  }

  /** The first count declares the copy whole. */
  async saveDecisions(count: number): Promise<void> {
    const [old, file] = [await this.#decisionsName(), join(this.directory, decisionsPrefix + count)];
    if (old !== undefined) return this.#files.renameDurably(join(this.directory, old), file);

    await this.#files.sync(this.directory);
    await this.#files.appendFile(file, '', { mode: 0o600 });
    await this.#files.sync(this.directory);
  }

  /** For a copy that has no device any more. */
  async noteCleanStop(decisions: number): Promise<void> {
    await this.forgetCleanStop();
    await this.sync();
    await this.#files.appendFile(join(this.directory, stoppedPrefix + decisions), '', { mode: 0o600 });
    await this.#files.sync(this.directory);
  }

  /** Must succeed before the copy connects again. */
  async forgetCleanStop(): Promise<void> {
    const count = countIn(await this.#names(), stoppedPrefix);
    if (count !== undefined) await this.#files.unlink(join(this.directory, stoppedPrefix + count));
    await this.#files.sync(this.directory);
  }

  sync(): Promise<void> {
    return this.#files.sync(this.dataFile);
  }

  exists(path: string = this.directory): Promise<boolean> {
    return this.#files.lstat(path).then(() => true, ifMissing(false));
  }

  /** Makes the volume's ordinary image the copy's data file. Each step can be repeated, and none copies a block. */
  async adoptImage(): Promise<void> {
    if (!(await this.exists())) {
      const image = await imageOf(this.path, this.#signal);
      if (image === undefined || !(await this.exists(image.file)))
        throw new Error(`${this.path} is not an ordinary file-backed volume, so it cannot become the first copy`);
      await unmountImage(image.mountPoint);
      await this.#files.renameDurably(image.directory, this.directory);
    }
    if (!(await this.exists(this.dataFile)))
      await this.#files.renameDurably(imageIn(this.directory).file, this.dataFile);
    await this.link();
  }

  /** Makes the data file an ordinary image again. */
  async releaseImage(): Promise<void> {
    const name = await this.#decisionsName();
    if (name !== undefined) await this.#files.unlink(join(this.directory, name));
    await this.#files.renameDurably(this.dataFile, imageIn(this.directory).file);
  }

  async createEmpty(bytes: number): Promise<void> {
    const parent = dirname(this.path);
    await this.#files.mkdir(dirname(parent), { recursive: true });
    await this.#files.mkdir(this.directory, { recursive: true, mode: 0o700 });
    if (!(await this.exists(this.dataFile))) await createImageFile(this.dataFile, this.#signal);
    await reserve(this.dataFile, bytes, this.#signal);
    for (const directory of [dirname(this.directory), parent, dirname(parent)]) await this.#files.sync(directory);
  }

  /** What is at the volume's path. `OtherFiles` are those of a volume that is not replicated. */
  async linkState(): Promise<'Absent' | 'ThisCopy' | 'OtherCopy' | 'OtherFiles'> {
    const target = await this.#files.readlink(this.path).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'EINVAL') return '';
      return ifMissing(undefined)(error);
    });
    if (target === undefined) return 'Absent';
    if (target === this.#linkTarget()) return 'ThisCopy';

    const image = await imageOf(this.path, this.#signal);
    return image !== undefined && (await isReplica(image, this.#signal)) ? 'OtherCopy' : 'OtherFiles';
  }

  /** Replaces the link at the volume's path atomically. */
  async link(): Promise<void> {
    const draft = join(this.directory, 'link');
    await this.#files.unlink(draft).catch(ifMissing(undefined));
    await this.#files.symlink(this.#linkTarget(), draft);
    await this.#files.renameDurably(draft, this.path);
  }

  /** Also removes the link, if that leads to this copy. */
  async remove(): Promise<void> {
    await refuseMountsBelow(this.directory, this.#files);
    await runProgram('rm', argv`-rf -- ${this.directory}`, { signal: this.#signal });
    await this.#files.sync(dirname(this.directory)).catch(ifMissing(undefined));
    if ((await this.linkState()) !== 'ThisCopy') return;

    await this.#files.unlink(this.path);
    await this.#files.sync(dirname(this.path));
  }

  #linkTarget(): string {
    return imageIn(join(imagesName, basename(this.directory))).files;
  }

  #names(): Promise<string[]> {
    return this.#files.readdir(this.directory, 'latin1');
  }

  async #decisionsName(): Promise<string | undefined> {
    const count = countIn(await this.#names(), decisionsPrefix);
    return count === undefined ? undefined : decisionsPrefix + count;
  }
}

/** The copies that the disk has beside a volume's path, whatever the record says. */
export async function copiesBeside(path: string, signal?: AbortSignal): Promise<CopyFiles[]> {
  const images = join(dirname(path), imagesName);
  const copies: CopyFiles[] = [];
  for (const name of await isolatedFiles(images, { signal }).readdir(images, 'latin1').catch(ifMissing([]))) {
    const copy = new CopyFiles({ id: name.slice(-8), path }, signal);
    if (basename(copy.directory) === name && (await copy.exists(copy.dataFile))) copies.push(copy);
  }
  return copies;
}
