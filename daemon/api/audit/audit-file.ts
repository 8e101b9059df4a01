import { createWriteStream, existsSync, fstatSync, openSync, renameSync, type WriteStream } from 'node:fs';
import { readdir, rm } from 'node:fs/promises';
import { join, parse } from 'node:path';
import { failureOf } from '../../lib/components/component.ts';
import { LastingFailure } from '../../lib/components/health-checks.ts';
import { heapBytes } from '../../lib/heap-size.ts';
import type { Logger } from '../../lib/logger.ts';
import { countLostEvent } from './metrics.ts';

/** Zero turns each off. */
export interface AuditRotation {
  readonly maxBytes: number;
  readonly maxBackups: number;
  readonly maxAgeMs: number;
}

export const noRotation: AuditRotation = { maxBytes: 0, maxBackups: 0, maxAgeMs: 0 };

const retryDelayMs = 5000;
/** With more waiting for a disk or a pipe that has stalled, records are lost instead of the server. */
const maxWaitingBytes = heapBytes / 8;

/** As kube-apiserver names them: `audit-2026-01-31T12-00-00.000.log`, in UTC. */
function backupPath(path: string, time: number): string {
  const { dir, name, ext } = parse(path);
  return join(dir, `${name}-${new Date(time).toISOString().slice(0, -1).replaceAll(':', '-')}${ext}`);
}

/** The backups of `path`, newest first. No other file is among them. */
async function backupsOf(path: string): Promise<{ path: string; time: number }[]> {
  const { dir, name } = parse(path);
  const backups = (await readdir(dir)).flatMap((entry) => {
    const stamp = entry.slice(name.length + 1, name.length + 24);
    const time = Date.parse(`${stamp.replace(/T(\d\d)-(\d\d)-/, 'T$1:$2:')}Z`);
    return !Number.isNaN(time) && backupPath(path, time) === join(dir, entry) ? [{ path: join(dir, entry), time }] : [];
  });
  return backups.sort((a, b) => b.time - a.time);
}

/** The audit log on disk: appended to, rotated by size, and opened again after an error such as a full disk. */
export class AuditFile {
  readonly #path: string;
  readonly #rotation: AuditRotation;
  readonly #logger: Logger;
  readonly #failure: LastingFailure;
  #stream: WriteStream | undefined;
  /** NaN for a device or a pipe, which is never rotated. */
  #bytes = 0;
  /** The unwritten bytes of all streams, because the stream of a rotated file may still be writing. */
  #waitingBytes = 0;
  #isClosed = false;
  #writeFailedAt: number | undefined;
  #renameFailedAt = Number.NEGATIVE_INFINITY;
  /** Closing of former files, and pruning. */
  #background: Promise<void>;

  constructor(path: string, rotation: AuditRotation, logger: Logger) {
    this.#path = path;
    this.#rotation = rotation;
    this.#logger = logger;
    this.#failure = new LastingFailure(logger, 0);
    this.#open();
    this.#background = this.#prune();
  }

  write(line: string): void {
    // A call may end after the server has stopped.
    if (this.#isClosed) {
      countLostEvent();
      return;
    }
    // An error ends a stream for good.
    if (this.#writeFailedAt !== undefined && performance.now() - this.#writeFailedAt > retryDelayMs) {
      this.#open();
      // The last line may be cut off.
      this.#stream?.write('\n');
    }
    if (this.#waitingBytes > maxWaitingBytes) {
      countLostEvent();
      this.#logger.error({ path: this.#path }, 'the audit log is written too slowly: records are lost');
      return;
    }
    const { maxBytes } = this.#rotation;
    const length = Buffer.byteLength(line);
    const isFull = maxBytes > 0 && this.#bytes > 0 && this.#bytes + length > maxBytes;
    if (isFull && this.#writeFailedAt === undefined) this.#rotate();
    this.#bytes += length;
    if (this.#stream === undefined) {
      countLostEvent();
      return;
    }
    this.#waitingBytes += length;
    this.#stream.write(line, (error) => {
      this.#waitingBytes -= length;
      if (error) countLostEvent();
      else this.#failure.clear();
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([this.#background, endOf(this.#stream)]);
  }

  /** Opens at once, so that the stream cannot get the file that replaces this one. */
  #open(): void {
    const fail = (error: unknown): void => {
      this.#writeFailedAt = performance.now();
      this.#logger.error({ err: error, path: this.#path }, 'the audit log cannot be written');
      this.#failure.failed(failureOf('the audit log cannot be written', error));
    };
    this.#writeFailedAt = undefined;
    this.#stream = undefined;
    try {
      // Events are for administrators alone: they may hold what was written.
      const fd = openSync(this.#path, 'a', 0o600);
      const stats = fstatSync(fd);
      this.#bytes = stats.isFile() ? stats.size : Number.NaN;
      this.#stream = createWriteStream(this.#path, { fd }).on('error', fail);
    } catch (error) {
      fail(error);
    }
  }

  #rotate(): void {
    if (performance.now() - this.#renameFailedAt < retryDelayMs) return;
    let time = Date.now();
    while (existsSync(backupPath(this.#path, time))) time++;
    try {
      // Someone else may have moved it away.
      if (existsSync(this.#path)) renameSync(this.#path, backupPath(this.#path, time));
    } catch (error) {
      this.#renameFailedAt = performance.now();
      this.#logger.error({ err: error, path: this.#path }, 'the audit log cannot be rotated, and goes on growing');
      return;
    }
    this.#background = Promise.all([this.#background, endOf(this.#stream)]).then(() => this.#prune());
    this.#open();
  }

  async #prune(): Promise<void> {
    const { maxBackups, maxAgeMs } = this.#rotation;
    if (maxBackups === 0 && maxAgeMs === 0) return;
    try {
      for (const [index, { path, time }] of (await backupsOf(this.#path)).entries())
        if ((maxBackups > 0 && index >= maxBackups) || (maxAgeMs > 0 && Date.now() - time > maxAgeMs)) await rm(path);
    } catch (error) {
      this.#logger.error({ err: error, path: this.#path }, 'old audit logs cannot be deleted');
    }
  }
}

const endOf = (stream: WriteStream | undefined): Promise<unknown> =>
  new Promise((resolve) => (stream === undefined ? resolve(undefined) : stream.end(resolve)));
