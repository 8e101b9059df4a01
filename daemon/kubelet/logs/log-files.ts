// Reads the files of one run of a container, the rotated ones and the current one, as one log.
import { type FileHandle, open, readdir, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { createGunzip } from 'node:zlib';
import { sleepUnlessAborted } from '../../lib/bounded-wait.ts';
import { errorMessage, ifMissing } from '../../lib/errors.ts';

const chunkBytes = 64 * 1024;
const pollMs = 100;
const newlineByte = 0x0a;
/** A file's time comes from a coarser clock than the times of its lines. */
const fileTimeErrorMs = 2000;

/** The paths of a log's rotated files, oldest first. A path is given without `.gz`, whether or not it is compressed. */
export async function rotatedFiles(log: string): Promise<string[]> {
  const prefix = `${basename(log)}.`;
  const stamps = (await readdir(dirname(log)).catch(ifMissing([])))
    .filter((name) => name.startsWith(prefix))
    .flatMap((name) => /^(\d{8}-\d{6})(?:\.gz|\.tmp)?$/.exec(name.slice(prefix.length))?.[1] ?? []);
  return [...new Set(stamps)].sort().map((stamp) => join(dirname(log), prefix + stamp));
}

interface LogFile {
  readonly path: string;
  readonly handle: FileHandle;
}

const isCompressed = ({ path }: LogFile): boolean => path.endsWith('.gz');

const openIfPresent = (path: string): Promise<LogFile | undefined> =>
  open(path, 'r').then((handle) => ({ path, handle }), ifMissing(undefined));

/** Compression removes the plain file last, so in this order one of the two is found unless both have been pruned. */
const openRotated = async (path: string): Promise<LogFile | undefined> =>
  (await openIfPresent(path)) ?? openIfPresent(`${path}.gz`);

interface OpenLog {
  /** The file that the runtime writes to. */
  readonly current: LogFile;
  readonly older: readonly string[];
}

/**
 * A rotation renames the log, and then has the runtime create a new one. Between the two steps the runtime writes to
 * the newest rotated file. That state lasts if balsad is killed there, and for good if the container then ends.
 */
async function openLog(path: string): Promise<OpenLog> {
  for (;;) {
    const rotated = await rotatedFiles(path);
    const newest = rotated.at(-1);
    const named = await openIfPresent(path);
    const current = named ?? (newest === undefined ? undefined : await openIfPresent(newest));
    let isSettled = false;
    try {
      isSettled = (await rotatedFiles(path)).at(-1) === newest;
    } finally {
      if (!isSettled) await current?.handle.close();
    }
    if (!isSettled) continue;

    if (current === undefined) return { current: { path, handle: await open(path, 'r') }, older: rotated };
    return { current, older: named === undefined ? rotated.slice(0, -1) : rotated };
  }
}

/** Rejects with ENOENT if the run has no log file. */
export async function requireLog(path: string): Promise<void> {
  await (await openLog(path)).current.handle.close();
}

async function* plainChunks(handle: FileHandle, start: number, end: number): AsyncGenerator<Buffer> {
  for (let position = start; position < end;) {
    const buffer = Buffer.allocUnsafe(Math.min(chunkBytes, end - position));
    const { bytesRead } = await handle.read(buffer, 0, buffer.length, position);
    if (bytesRead === 0) return;
    position += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

/** A damaged file ends with a line that says so, and does not hide the newer files. */
async function* unzippedChunks({ path, handle }: LogFile): AsyncGenerator<Buffer> {
  const { size, mtime } = await handle.stat();
  const unzipped = createGunzip({ chunkSize: chunkBytes });
  try {
    yield* Readable.from(plainChunks(handle, 0, size))
      .on('error', (error) => unzipped.destroy(error))
      .pipe(unzipped);
  } catch (error) {
    const notice = `balsad cannot read the rest of ${basename(path)}: ${errorMessage(error)}`;
    yield Buffer.from(`\n${mtime.toISOString()} stderr F ${notice}\n`);
  }
}

async function* chunksOf(file: LogFile, start: number): AsyncGenerator<Buffer> {
  if (isCompressed(file)) yield* unzippedChunks(file);
  else yield* plainChunks(file.handle, start, (await file.handle.stat()).size);
}

/** Cuts chunks into lines without their newlines. A line that still lacks its newline is left out. */
async function* linesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer[]> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    const data = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    const lines: Buffer[] = [];
    let start = 0;
    for (let end = data.indexOf(newlineByte); end !== -1; end = data.indexOf(newlineByte, start)) {
      lines.push(data.subarray(start, end));
      start = end + 1;
    }
    rest = data.subarray(start);
    if (lines.length > 0) yield lines;
  }
}

/** Where the last `count` lines of the first `size` bytes begin, and how many lines the file lacks for that. */
async function plainTail(handle: FileHandle, count: number, size: number): Promise<{ offset: number; lacks: number }> {
  const block = Buffer.alloc(chunkBytes);
  let newlines = 0;
  for (let end = size; end > 0; end -= block.length) {
    const start = Math.max(0, end - block.length);
    const { bytesRead } = await handle.read(block, 0, end - start, start);
    for (let at = bytesRead - 1; at >= 0; at--)
      if (block[at] === newlineByte && newlines++ === count) return { offset: start + at + 1, lacks: 0 };
  }
  return { offset: 0, lacks: count - newlines };
}

/** A rotated file, and how much of its beginning is not wanted. */
interface Part {
  readonly file: LogFile;
  readonly offset: number;
  readonly skippedLines: number;
}

/** Opens the rotated files that hold the last `count` lines and those after `since`, and adds them to the front of `parts`. */
async function openParts(paths: readonly string[], count: number, since: number, parts: Part[]): Promise<void> {
  let lacks = count;
  for (const path of paths.toReversed()) {
    if (lacks === 0) return;
    const file = await openRotated(path);
    if (file === undefined) continue;
    const part = { file, offset: 0, skippedLines: 0 };
    parts.unshift(part);

    const { size, mtimeMs } = await file.handle.stat();
    if (mtimeMs + fileTimeErrorMs < since) return parts.shift()?.file.handle.close();
    if (lacks === Number.POSITIVE_INFINITY) continue;

    if (isCompressed(file)) {
      let total = 0;
      for await (const lines of linesOf(unzippedChunks(file))) total += lines.length;
      part.skippedLines = Math.max(0, total - lacks);
      lacks = Math.max(0, lacks - total);
    } else ({ offset: part.offset, lacks } = await plainTail(file.handle, lacks, size));
  }
}

async function* rotatedLines(paths: readonly string[], count: number, since: number): AsyncGenerator<Buffer[]> {
  const parts: Part[] = [];
  try {
    await openParts(paths, count, since, parts);
    for (const { file, offset, skippedLines } of parts) {
      let skips = skippedLines;
      for await (const lines of linesOf(chunksOf(file, offset))) {
        if (skips < lines.length) yield lines.slice(skips);
        skips = Math.max(0, skips - lines.length);
      }
    }
  } finally {
    await Promise.all(parts.map(({ file }) => file.handle.close()));
  }
}

/** The first line has a time in nanoseconds, so it identifies a file also after its compression. */
async function firstLineOf(file: LogFile): Promise<string | undefined> {
  for await (const [line] of linesOf(chunksOf(file, 0))) return line?.toString('latin1');
  return undefined;
}

/** The files that were rotated after `read.current`. There are some only if the reader is slower than the container. */
async function rotatedAfter(read: OpenLog, rotated: readonly string[]): Promise<readonly string[]> {
  const later = rotated.filter((path) => path > (read.older.at(-1) ?? ''));
  const first = later[0] === undefined ? undefined : await openRotated(later[0]);
  if (first === undefined) return later;
  try {
    return (await firstLineOf(first)) === (await firstLineOf(read.current)) ? later.slice(1) : later;
  } finally {
    await first.handle.close();
  }
}

export interface Following {
  readonly isRunning: () => Promise<boolean>;
  readonly signal: AbortSignal;
}

async function isReplaced(path: string, { handle }: LogFile): Promise<boolean> {
  const named = await stat(path).catch(ifMissing(undefined));
  return named !== undefined && named.ino !== (await handle.stat()).ino;
}

/** Goes on until the container has ended, or the file is no longer the log at `path`. */
async function* growingChunks(path: string, file: LogFile, start: number, { isRunning, signal }: Following) {
  let position = start;
  let isLastLook = false;
  while (!signal.aborted) {
    const { size } = await file.handle.stat();
    for await (const chunk of plainChunks(file.handle, position, size)) {
      position += chunk.length;
      isLastLook = false;
      yield chunk;
    }
    if (isLastLook) return;

    // The runtime writes its last lines to a file shortly after it has opened the next one, or reported the exit.
    isLastLook = (await isReplaced(path, file)) || !(await isRunning());
    if ((await file.handle.stat()).size <= position) await sleepUnlessAborted(pollMs, signal);
  }
}

export interface LineSelection {
  readonly tailLines?: number | undefined;
  /** Milliseconds since the epoch. Only whole files that are older are left out. */
  readonly since?: number | undefined;
  readonly following?: Following | undefined;
}

/** The lines of a log as the runtime wrote them, oldest first, in batches. Rejects with ENOENT if it has no file. */
export async function* readLogLines(path: string, selection: LineSelection): AsyncGenerator<Buffer[]> {
  const { tailLines, since = 0, following } = selection;
  const all = Number.POSITIVE_INFINITY;
  let log = await openLog(path);
  try {
    const { size } = await log.current.handle.stat();
    const tail = tailLines === undefined ? undefined : await plainTail(log.current.handle, tailLines, size);
    let offset = tail?.offset ?? 0;
    yield* rotatedLines(log.older, tail?.lacks ?? all, since);
    if (following === undefined) return yield* linesOf(plainChunks(log.current.handle, offset, size));

    for (;;) {
      yield* linesOf(growingChunks(path, log.current, offset, following));
      if (following.signal.aborted || !(await isReplaced(path, log.current))) return;

      const read = log;
      log = await openLog(path);
      offset = 0;
      const missed = await rotatedAfter(read, log.older).finally(() => read.current.handle.close());
      yield* rotatedLines(missed, all, since);
    }
  } finally {
    await log.current.handle.close();
  }
}
