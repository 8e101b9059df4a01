import { createCipheriv, createDecipheriv, createHmac, randomBytes } from 'node:crypto';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { readdir, readFile, rm, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { gunzip, gzip, gzipSync } from 'node:zlib';
import { apiError } from '../apimachinery/api-error.ts';
import { errorMessage } from '../lib/errors.ts';
import { replaceFileAsync, syncDirectoryAsync, writeSecretFile } from '../lib/replace-file.ts';

/** An object that pods refer to. Without `file`, the API said that it does not exist. */
export interface ObjectEntry {
  readonly file?: string;
  /** For a claim: the PersistentVolume that it is bound to. */
  readonly volume?: string;
}

/** The files that make up one checkpoint. */
export interface CheckpointContents {
  /** Each informer's objects, spread over shards. */
  readonly collections: Readonly<Record<string, readonly string[]>>;
  readonly objects: Readonly<Record<string, ObjectEntry>>;
}

export interface CheckpointIndex extends CheckpointContents {
  readonly format: number;
  readonly writtenAt: string;
}

const format = 1;
const indexFile = 'index';
const ivBytes = 12;
const tagBytes = 16;
/** The least that a file costs a disk. */
const blockBytes = 4096;
/** Compressing a text up to this length takes about a millisecond, and often less than a trip to the thread pool. */
const shortTextLength = 128 << 10;

const directoryOf = (dataDir: string): string => join(dataDir, 'checkpoint');
const keyFileOf = (dataDir: string): string => join(dataDir, 'pki/checkpoint.key');

export const hasCheckpoint = (dataDir: string): boolean => existsSync(join(directoryOf(dataDir), indexFile));

/** The key goes too, so that what stays in the disk's free blocks cannot be read. */
export function removeCheckpoint(dataDir: string): void {
  rmSync(keyFileOf(dataDir), { force: true });
  rmSync(directoryOf(dataDir), { recursive: true, force: true, maxRetries: 3 });
}

/** Creates the key if there is none, or a damaged one. */
export function ensureKey(dataDir: string): void {
  const path = keyFileOf(dataDir);
  if (!existsSync(path) || !/^[0-9a-f]{64}$/.test(readFileSync(path, 'utf8')))
    writeSecretFile(path, randomBytes(32).toString('hex'));
}

/**
 * The checkpoint's directory. Files are compressed, encrypted, and named after their content, so none is written twice. Replacing
 * the index switches from one complete checkpoint to the next.
 */
export class CheckpointFiles {
  /** Since this object was created, in whole blocks. */
  bytesWritten = 0;
  readonly #directory: string;
  readonly #cipherKey: Buffer;
  readonly #nameKey: Buffer;
  /** Files known to be intact. */
  #present = new Set<string>();

  /** Throws if the key is missing. */
  constructor(dataDir: string) {
    this.#directory = directoryOf(dataDir);
    const key = readFileSync(keyFileOf(dataDir));
    this.#cipherKey = createHmac('sha256', key).update('cipher').digest();
    this.#nameKey = createHmac('sha256', key).update('name').digest();
  }

  nameOf(text: string): string {
    return createHmac('sha256', this.#nameKey).update(text).digest('hex').slice(0, 32);
  }

  /** Throws an error that names the file if it is missing or damaged. */
  async read<T>(name: string): Promise<T> {
    return JSON.parse((await promisify(gunzip)(await this.#decrypt(name))).toString()) as T;
  }

  async readObject<T>(key: string, { file }: ObjectEntry): Promise<T> {
    if (file === undefined) throw apiError('NotFound', `${key} not found`);
    return this.read(file);
  }

  async readIndex(): Promise<CheckpointIndex> {
    const index = await this.read<CheckpointIndex>(indexFile);
    if (index.format !== format) throw new Error(`the checkpoint has format ${index.format}, of another release`);
    return index;
  }

  /** Throws like `read`. A file that passes is not written again. */
  async verify(name: string): Promise<void> {
    await this.#decrypt(name);
    this.#present.add(name);
  }

  /** Returns the name of the file that holds `text`. */
  async add(text: string): Promise<string> {
    const name = this.nameOf(text);
    if (!this.#present.has(name)) await this.#write(name, text);
    this.#present.add(name);
    return name;
  }

  /** Makes `contents` the checkpoint, and removes all other files. */
  async commit(contents: CheckpointContents, now: Date): Promise<void> {
    await syncDirectoryAsync(this.#directory);
    await this.#write(indexFile, JSON.stringify({ format, writtenAt: now.toISOString(), ...contents }));
    await syncDirectoryAsync(this.#directory);
    this.#present = new Set(filesOf(contents));
    for (const entry of await readdir(this.#directory, { withFileTypes: true })) {
      if (entry.name === indexFile || this.#present.has(entry.name)) continue;
      const path = join(this.#directory, entry.name);
      await (entry.isDirectory() ? rm(path, { recursive: true }) : unlink(path));
    }
  }

  async #decrypt(name: string): Promise<Buffer> {
    const path = join(this.#directory, name);
    try {
      const bytes = await readFile(path);
      const iv = bytes.subarray(0, ivBytes);
      const decipher = createDecipheriv('aes-256-gcm', this.#cipherKey, iv, { authTagLength: tagBytes });
      decipher.setAAD(Buffer.from(name)).setAuthTag(bytes.subarray(-tagBytes));
      return Buffer.concat([decipher.update(bytes.subarray(ivBytes, -tagBytes)), decipher.final()]);
    } catch (error) {
      throw new Error(`${path} is missing or damaged: ${errorMessage(error)}`);
    }
  }

  async #write(name: string, text: string): Promise<void> {
    const iv = randomBytes(ivBytes);
    const cipher = createCipheriv('aes-256-gcm', this.#cipherKey, iv).setAAD(Buffer.from(name));
    const compressed = await (text.length <= shortTextLength ? gzipSync : promisify(gzip))(text, { level: 1 });
    const bytes = Buffer.concat([iv, cipher.update(compressed), cipher.final(), cipher.getAuthTag()]);
    const path = join(this.#directory, name);
    await replaceFileAsync(path, bytes, 0o600, { directoryMode: 0o700, sync: 'content' });
    this.bytesWritten += Math.ceil(bytes.length / blockBytes) * blockBytes;
  }
}

export const filesOf = ({ collections, objects }: CheckpointContents): string[] => [
  ...Object.values(collections).flat(),
  ...Object.values(objects).flatMap(({ file }) => file ?? []),
];
