import { createReadStream, createWriteStream } from 'node:fs';
import { readdir, rename, rm, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import type { LogLimits } from '../config/kubelet-settings.ts';
import { isRuntimeError } from '../host/runtime-error.ts';
import { ifMissing } from '../lib/errors.ts';
import { syncDirectoryAsync } from '../lib/replace-file.ts';
import { isRunning } from './pods/pod-runtime.ts';
import type { ContainerRuntime } from './runtime.ts';

async function compress(path: string): Promise<void> {
  const part = `${path}.tmp`;
  try {
    await pipeline(createReadStream(path), createGzip(), createWriteStream(part, { flush: true }));
    await rename(part, `${path}.gz`);
  } finally {
    await rm(part, { force: true });
  }
  await syncDirectoryAsync(dirname(path));
  await rm(path);
}

/** The rotated files of a log, oldest first: the time in their names sorts. */
async function rotatedFiles(log: string): Promise<string[]> {
  const names = await readdir(dirname(log));
  return names
    .filter((name) => name.startsWith(`${basename(log)}.`))
    .sort()
    .map((name) => join(dirname(log), name));
}

/** Removes what an interrupted compression has left, and all but the newest `keep` rotated files. Returns those. */
async function pruneRotated(log: string, keep: number): Promise<string[]> {
  const files = await rotatedFiles(log);
  const logs = files.filter((file) => !file.endsWith('.tmp') && !files.includes(`${file}.gz`));
  const kept = logs.slice(Math.max(0, logs.length - keep));
  for (const file of files) if (!kept.includes(file)) await rm(file, { force: true });
  return kept;
}

/**
 * Moves a log aside that has grown too long, has the runtime open a new one, and compresses all rotated files but the last,
 * which a reader may still follow.
 */
async function rotate(
  runtime: ContainerRuntime,
  containerId: string,
  log: string,
  limits: LogLimits,
  now: Date,
): Promise<void> {
  const kept = await pruneRotated(log, limits.files - 2);
  const stamp = now.toISOString().replace(/[-:]/g, '').replace('T', '-').slice(0, 15);
  const aside = `${log}.${stamp}`;
  await rename(log, aside);
  try {
    await runtime.reopenContainerLog(containerId);
  } catch (error) {
    // Put it back, so that the runtime's file is found where it is looked for.
    await rename(aside, log);
    throw error;
  }
  // Compression needs disk space, so it comes last: a full disk must not stop the steps that free some.
  for (const file of kept) if (!file.endsWith('.gz')) await compress(file);
}

const sizeOf = (log: string): Promise<number | undefined> => stat(log).then(({ size }) => size, ifMissing(undefined));

/** Keeps the logs of running containers within limits. `logPaths` spares the next call from asking the runtime for each path. */
export async function rotateLogs(
  runtime: ContainerRuntime,
  limits: LogLimits,
  now: Date = new Date(),
  logPaths: Map<string, string> = new Map(),
): Promise<void> {
  const containers = await runtime.listContainers({ state: { state: 1 } });
  const running = new Set(containers.map(({ id }) => id));
  for (const id of logPaths.keys()) if (!running.has(id)) logPaths.delete(id);

  const failures: unknown[] = [];
  for (const { id } of containers) {
    try {
      const known = logPaths.get(id);
      if (known !== undefined && ((await sizeOf(known)) ?? Infinity) <= limits.bytes) continue;

      const status = await runtime.containerStatus(id);
      if (status.logPath === '' || !isRunning({ name: '', sandboxId: '', status })) continue;
      logPaths.set(id, status.logPath);
      const size = await sizeOf(status.logPath);
      // After an interrupted rotation or a deletion, the runtime writes to a file that nothing reads or limits.
      if (size === undefined) await runtime.reopenContainerLog(id);
      else if (size > limits.bytes) await rotate(runtime, id, status.logPath, limits, now);
    } catch (error) {
      if (!isRuntimeError(error, 'NotFound')) failures.push(error);
    }
  }
  // Errors are thrown only at the end, so that one failing log does not keep the others from being rotated.
  if (failures.length > 0) throw failures[0];
}
