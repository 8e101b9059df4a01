// Finds out whether a disk is read-only, failing, slow or hung, by making a small synchronous write to it.
import { constants, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { argv } from './argv.ts';
import { errorMessage } from './errors.ts';
import { runProgram } from './run-program.ts';

const intervalMs = 15_000;
const hungAfterMs = 20_000;
export const slowWriteMs = 1000;
/** A disk counts as slow after this many slow writes in a row. Fewer mean only that it is busy. */
const slowWritesInRow = 4;

export const diskAdvice = 'find the cause with dmesg, then repair or replace the disk';

/**
 * The disk faults that the error messages of Node and of coreutils show. Other errors, such as a missing directory or a
 * share's refusal, say nothing of the disk.
 */
const errorFaults: readonly (readonly [RegExp, string])[] = [
  [/read-only file system/i, 'is read-only'],
  [/i\/o error|input\/output error/i, 'fails with I/O errors'],
];

const missingDirectory = /no such file or directory/i;

export const faultOfError = (error: unknown): string | undefined =>
  errorFaults.find(([words]) => words.test(errorMessage(error)))?.[1];

export const writeCheckFileIn = (directory: string): string => join(directory, 'write-check');

/**
 * Overwrites one block of the test file in place, so the write does not wait for other programs' writes in the file
 * system's journal. If the disk hangs, the call occupies one of Node.js's I/O threads.
 */
export const writeBlock = (directory: string): Promise<void> =>
  writeFile(writeCheckFileIn(directory), Buffer.alloc(4096), {
    flag: constants.O_WRONLY | constants.O_CREAT | constants.O_DSYNC,
    mode: 0o600,
  });

/** The program has no real timeout, because its hanging is how a hung disk is detected. */
const run = (program: string, args: readonly string[]): Promise<unknown> =>
  runProgram(program, args, { env: { ...process.env, LC_ALL: 'C' }, timeoutMs: 2 ** 31 - 1 });

/** Runs `writeBlock`'s write in a process of its own, where it does not queue behind the writes to another disk. */
export async function writeBlockIsolated(directory: string): Promise<void> {
  await run('dd', [
    'if=/dev/zero',
    `of=${writeCheckFileIn(directory)}`,
    'bs=4096',
    'count=1',
    'conv=notrunc,fdatasync',
  ]);
}

/**
 * Tests the disk of a user's directory by updating the directory's timestamp. No test file is written, because the
 * directory may be on a network share.
 */
export async function writeTimestamp(directory: string): Promise<void> {
  // The suffix "/." makes the calls fail on anything but a directory. A user who may patch the Node chooses the path,
  // and could name a device.
  const onlyDirectory = `${directory}/.`;
  await run('touch', argv`-c -- ${onlyDirectory}`);
  // Without -d, the sync of uutils ignores its operand, and waits for every file system.
  await run('sync', argv`-d -- ${onlyDirectory}`);
}

/** A clock that advances only while the event loop is idle, so that a busy event loop is not mistaken for a slow disk. */
const idleMs = (): number => performance.nodeTiming.idleTime;

export class DiskHealth {
  /** Whether the last write has found its directory. */
  hasDirectory = false;
  readonly #write: () => Promise<void>;
  readonly #now: () => number;
  #startedAt = Number.NEGATIVE_INFINITY;
  #isWriting = false;
  #slowWrites = 0;
  #errorFault: string | undefined;

  constructor(write: () => Promise<void>, now: () => number = idleMs) {
    this.#write = write;
    this.#now = now;
  }

  /** Completes the sentence "the disk ...". Undefined while the disk works. */
  get fault(): string | undefined {
    if (this.#isWriting && this.#now() - this.#startedAt >= hungAfterMs) return 'hangs';
    return (
      this.#errorFault ?? (this.#slowWrites >= slowWritesInRow ? 'is slow: each write takes over a second' : undefined)
    );
  }

  /**
   * Call this every few seconds. It starts a test write every `intervalMs` while one `isNeeded`, or at every call if the
   * last write was slow or showed a fault.
   */
  check({ isNeeded = true } = {}): void {
    const isSuspect = this.#slowWrites > 0 || this.#errorFault !== undefined;
    const isDue = isNeeded && this.#now() - this.#startedAt >= intervalMs;
    if (this.#isWriting || !(isSuspect || isDue)) return;
    this.#isWriting = true;
    this.#startedAt = this.#now();
    const ended = (error: unknown = ''): void => {
      this.#isWriting = false;
      this.#errorFault = faultOfError(error);
      this.hasDirectory = !missingDirectory.test(errorMessage(error));
      const tookMs = this.#now() - this.#startedAt;
      // A disk that has hung is not well before a write is quick again.
      const weight = tookMs >= hungAfterMs ? slowWritesInRow : 1;
      this.#slowWrites = tookMs > slowWriteMs ? this.#slowWrites + weight : 0;
    };
    this.#write().then(() => ended(), ended);
  }
}
