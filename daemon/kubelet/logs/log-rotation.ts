import { createReadStream, createWriteStream } from 'node:fs';
import { rename, rm, stat, utimes } from 'node:fs/promises';
import { dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import type { LogLimits } from '../../config/kubelet-settings.ts';
import { isRuntimeError } from '../../host/runtime-error.ts';
import { ifMissing } from '../../lib/errors.ts';
import { syncDirectoryAsync } from '../../lib/replace-file.ts';
import { isRunning } from '../pods/pod-runtime.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { rotatedFiles } from './log-files.ts';

/** Rejects with ENOENT if the file is compressed already, or is pruned meanwhile. */
async function compress(path: string, signal: AbortSignal | undefined): Promise<void> {
  const part = `${path}.tmp`;
  try {
    const { atime, mtime, mode } = await stat(path);
    await pipeline(createReadStream(path), createGzip(), createWriteStream(part, { mode, flush: true }), { signal });
    // `logs --since` passes over old files by their time.
    await utimes(part, atime, mtime);
    await rename(part, `${path}.gz`);
  } finally {
    await rm(part, { force: true });
  }
  await syncDirectoryAsync(dirname(path));
  await rm(path);
}

/** The names give the order of the files, so a new one sorts last also after the clock was set back. */
function nextStamp(now: Date, newest = ''): string {
  const newestMs = Date.parse(newest.slice(-15).replace(/(....)(..)(..)-(..)(..)(..)/, '$1-$2-$3T$4:$5:$6Z'));
  const time = new Date(Math.max(now.getTime(), (newestMs || 0) + 1000));
  return time.toISOString().replace(/[-:]/g, '').replace('T', '-').slice(0, 15);
}

/** How many calls of `rotateFastLogs` check a log after its last rotation. */
const extraChecks = 10;

const sizeOf = (log: string): Promise<number | undefined> => stat(log).then(({ size }) => size, ifMissing(undefined));

/**
 * Keeps the logs of running containers within limits.
 *
 * Rotation is quick and frees disk space, while compression is slow and needs some. So they are separate tasks, which
 * may run at the same time: neither a large file nor a full disk delays the rotation of any log.
 */
export class LogRotation {
  readonly #runtime: ContainerRuntime;
  readonly #limits: LogLimits;
  /** By the ID of a running container. Spares asking the runtime for each path every time. */
  readonly #logPaths = new Map<string, string>();
  /** The IDs of the containers whose logs are being checked. */
  readonly #busy = new Set<string>();
  /** The logs that may have rotated files to compress. */
  readonly #uncompressed = new Set<string>();
  /** By the ID of a container whose log was rotated lately. */
  readonly #extraChecksLeft = new Map<string, number>();

  constructor(runtime: ContainerRuntime, limits: LogLimits) {
    this.#runtime = runtime;
    this.#limits = limits;
  }

  /** Calls may overlap. A container for which the runtime fails or hangs holds up no other. */
  async rotate(now: Date = new Date()): Promise<void> {
    const running = new Set((await this.#runtime.listContainers({ state: { state: 1 } })).map(({ id }) => id));
    for (const id of this.#logPaths.keys()) if (!running.has(id)) this.#logPaths.delete(id);
    await this.#checkAll([...running], now);
  }

  /**
   * Checks only the logs that were rotated lately, and so can be called more often than `rotate`. A log that fills
   * within seconds would otherwise grow to many times its limit, and so would each of its rotated files.
   */
  async rotateFastLogs(now: Date = new Date()): Promise<void> {
    const fast = [...this.#extraChecksLeft];
    for (const [id, left] of fast) {
      if (left > 1) this.#extraChecksLeft.set(id, left - 1);
      else this.#extraChecksLeft.delete(id);
    }
    await this.#checkAll(
      fast.map(([id]) => id),
      now,
    );
  }

  async #checkAll(ids: readonly string[], now: Date): Promise<void> {
    const checks = ids
      .filter((id) => !this.#busy.has(id))
      .map((id) => {
        this.#busy.add(id);
        return this.#check(id, now).finally(() => this.#busy.delete(id));
      });
    for (const result of await Promise.allSettled(checks))
      if (result.status === 'rejected' && !isRuntimeError(result.reason, 'NotFound')) throw result.reason;
  }

  /**
   * Compresses each log's rotated files but the newest, to which the runtime may still write. A file that fails is
   * tried again after its log's next rotation. Calls must not overlap.
   */
  async compress(signal?: AbortSignal): Promise<void> {
    const failures: unknown[] = [];
    for (const log of [...this.#uncompressed]) {
      this.#uncompressed.delete(log);
      try {
        for (const file of (await rotatedFiles(log)).slice(0, -1))
          await compress(file, signal).catch(ifMissing(undefined));
      } catch (error) {
        if (signal?.aborted) return;
        failures.push(error);
      }
    }
    if (failures.length > 0) throw failures[0];
  }

  async #check(id: string, now: Date): Promise<void> {
    const known = this.#logPaths.get(id);
    if (known !== undefined && ((await sizeOf(known)) ?? Infinity) <= this.#limits.bytes) return;

    const status = await this.#runtime.containerStatus(id);
    if (status.logPath === '' || !isRunning({ name: '', sandboxId: '', status })) return;
    this.#logPaths.set(id, status.logPath);
    const size = await sizeOf(status.logPath);
    // After an interrupted rotation or a deletion, the runtime writes to a file that nothing limits.
    if (size === undefined) await this.#runtime.reopenContainerLog(id);
    else if (size > this.#limits.bytes) await this.#moveAside(id, status.logPath, now);
    // Also at the first sight of a log, since a restart of balsad may have interrupted a compression.
    this.#uncompressed.add(status.logPath);
  }

  async #moveAside(id: string, log: string, now: Date): Promise<void> {
    const rotated = await rotatedFiles(log);
    const kept = this.#limits.files - 2;
    for (const file of rotated.slice(0, Math.max(0, rotated.length - kept)))
      for (const suffix of ['', '.tmp', '.gz']) await rm(file + suffix, { force: true });

    const aside = `${log}.${nextStamp(now, rotated.at(-1))}`;
    await rename(log, aside);
    try {
      await this.#runtime.reopenContainerLog(id);
    } catch (error) {
      // Put it back, so that the runtime's file is found where it is looked for.
      await rename(aside, log);
      throw error;
    }
    this.#extraChecksLeft.set(id, extraChecks);
  }
}
