// The files of a restic repository, as the backup gateway reads and writes them for an agent.
import { createReadStream } from 'node:fs';
import { errorMessage } from '../../../../lib/errors.ts';
import type { Access } from '../access.ts';

export interface StoredFile {
  readonly name: string;
  readonly size: number;
}

/** `end` is the last byte, as in HTTP. Without it the range goes to the end of the file. */
export interface ByteRange {
  readonly start: number;
  readonly end?: number | undefined;
}

export interface Upload {
  /** The path of a local file with the content. */
  readonly path: string;
  readonly size: number;
  /** The content's MD5, in base64. */
  readonly md5: string;
}

export type UseContent = (content: AsyncIterable<Uint8Array>, length: number) => Promise<void>;

/** Paths are those of restic's REST protocol, such as `config` or `data/<id>`. The gateway has checked them. */
export interface Storage {
  /** A folder that does not exist is empty. */
  list(folder: string, signal: AbortSignal): Promise<StoredFile[]>;
  /** Returns false if there is no such file. */
  read(path: string, range: ByteRange, use: UseContent, signal: AbortSignal): Promise<boolean>;
  /** After a failure the file may be there whole, and on some REST servers in part. */
  write(path: string, upload: Upload, signal: AbortSignal): Promise<void>;
  remove(path: string, signal: AbortSignal): Promise<void>;
}

export interface StorageContext {
  readonly access: Access;
  /** The directory in which files in transit are buffered, as unnamed files. */
  readonly spoolDirectory: string;
  /** Aborted when the storage is no longer used. Its programs and connections then end. */
  readonly signal: AbortSignal;
}

/** The failures that restic does not retry, and the status that tells it so. Programs and servers report them as text. */
const permanentFailures = [
  { status: 507, text: /No space left|ENOSPC|[Qq]uota exceeded|answers 507/ },
  { status: 403, text: /(answers|returned|StatusCode:) 40[13]\b|AccessDenied|EACCES|Permission denied/ },
  { status: 416, text: /answers 416|InvalidRange/ },
];

export const statusOfFailure = (error: unknown): number =>
  permanentFailures.find(({ text }) => text.test(errorMessage(error)))?.status ?? 502;

/** Every backend but REST keeps a pack in a folder that is named by its first two digits. */
export const layoutPathOf = (path: string): string => path.replace(/^data\/(..)/, 'data/$1/$1');

export const lengthOf = ({ start, end = Number.POSITIVE_INFINITY }: ByteRange, size: number): number =>
  Math.max(0, Math.min(size, end + 1) - start);

/** Opens the file only when it is read. An unnamed file may be gone by the time that an unused stream opens it. */
export async function* contentOf(path: string, range?: ByteRange): AsyncGenerator<Uint8Array> {
  yield* createReadStream(path, range);
}

export const transferTimeoutMs = 30 * 60_000;
/** As long as restic waits for a request that moves no data. */
export const idleTimeoutMs = 5 * 60_000;

/** Limits the listing of a folder, because a listing is held in memory, and an agent can add any number of files. */
export const maxListedFiles = 100_000;
export const tooManyFiles = (folder: string): Error =>
  new Error(`the folder ${folder} has more than ${maxListedFiles} files: keep fewer backups`);
