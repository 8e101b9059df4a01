import { createHash } from 'node:crypto';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Mutex } from '../../lib/mutex.ts';
import { makeDurableDirectory, replaceFileAsync } from '../../lib/replace-file.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';

/** The grant of an image that was pulled without credentials, or with the node's. */
export const anyone = 'anyone';
export const secretGrant = (uid: string): string => `secret:${uid}`;

/** The newest are kept. Whoever has lost its grant pulls again. */
const maxGrants = 200;

/** Format 1. Who may use an image: hashes of credentials, uids of Secrets and of pods, or `anyone`. */
interface PullRecord {
  readonly format: 1;
  readonly id: string;
  readonly grants: readonly string[];
}

export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

/**
 * Which credentials each image was pulled with (KEP-2535), so that a private image is not handed to a pod that could not
 * pull it. An image without a record was loaded by the administrator, and is everyone's.
 */
export class PullRecords {
  readonly #directory: string;
  readonly #runtime: ContainerRuntime;
  #recovered = false;
  readonly #mutex = new Mutex();

  constructor(directory: string, runtime: ContainerRuntime) {
    this.#directory = directory;
    this.#runtime = runtime;
  }

  /** Returns who may use the image, or undefined if no pull has brought it. */
  grantsOf(id: string): Promise<readonly string[] | undefined> {
    return this.#locked(async () => {
      // A pull that is in flight, or was cut off, may have brought it.
      for (const name of await this.#files('.intent')) await this.#recordIntent(name);
      return this.#read(id);
    });
  }

  grant(id: string, grants: readonly string[]): Promise<void> {
    return this.#locked(async () => {
      const known = (await this.#read(id)) ?? [];
      if (grants.some((one) => !known.includes(one)))
        await this.#write(id, [...new Set([...grants, ...known])].slice(0, maxGrants));
    });
  }

  /** Runs `pull`. If the daemon dies in it, the image is not taken for one that the administrator loaded. */
  async whilePulling<T>(image: string, pull: () => Promise<T>): Promise<T> {
    const name = `${sha256(image)}.intent`;
    const before = (await this.#runtime.imageStatus(image))?.id;
    await this.#locked(() => this.#writeFile(name, { image, before }));
    try {
      return await pull();
    } finally {
      await this.#locked(() => this.#settle(name));
    }
  }

  #locked<T>(work: () => Promise<T>): Promise<T> {
    return this.#mutex.run(async () => {
      if (!this.#recovered) await this.#recover();
      return work();
    });
  }

  /** Settles the pulls of an earlier process, and removes the records of images that are gone. */
  async #recover(): Promise<void> {
    makeDurableDirectory(this.#directory, 0o700);
    for (const name of await this.#files('.intent')) await this.#settle(name);
    for (const name of await this.#files('.json')) {
      const id = (await this.#readFile<PullRecord>(name))?.id;
      if (id !== undefined && (await this.#runtime.imageStatus(id)) === undefined)
        await rm(join(this.#directory, name));
    }
    this.#recovered = true;
  }

  async #settle(intent: string): Promise<void> {
    await this.#recordIntent(intent);
    await rm(join(this.#directory, intent), { force: true });
  }

  async #recordIntent(intent: string): Promise<void> {
    const { image, before } = (await this.#readFile<{ image: string; before: string }>(intent)) ?? {};
    const id = image === undefined ? undefined : (await this.#runtime.imageStatus(image))?.id;
    if (id !== undefined && id !== before && (await this.#read(id)) === undefined) await this.#write(id, []);
  }

  async #files(extension: string): Promise<string[]> {
    return (await readdir(this.#directory)).filter((name) => name.endsWith(extension));
  }

  async #read(id: string): Promise<readonly string[] | undefined> {
    const record = await this.#readFile<PullRecord>(`${sha256(id)}.json`);
    return record === undefined ? undefined : (record.grants ?? []);
  }

  #write(id: string, grants: readonly string[]): Promise<void> {
    return this.#writeFile(`${sha256(id)}.json`, { id, grants });
  }

  /** Returns undefined for a file that is absent, and no fields for a damaged one, which thus grants nothing. */
  async #readFile<T>(name: string): Promise<Partial<T> | undefined> {
    try {
      return JSON.parse(await readFile(join(this.#directory, name), 'utf8')) as T;
    } catch (error) {
      if (error instanceof SyntaxError) return {};
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      throw error;
    }
  }

  async #writeFile(name: string, fields: object): Promise<void> {
    const file = join(this.#directory, name);
    await replaceFileAsync(file, JSON.stringify({ format: 1, ...fields }), 0o600);
  }
}
