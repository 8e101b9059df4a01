// Saves the exit codes that a start of containerd would lose.
//
// A shim keeps the exit code of a container that ends while containerd is down. But containerd 2.1 takes a task without
// processes for a leak when it starts, deletes it, and reports the code 255 with the reason Unknown. A Job that has
// succeeded would then run again. So balsad itself waits for each container at its shim until containerd has started, and
// the kubelet reads the answers in place of that 255. containerd 2.4 records exits in the bundle, and a code that it
// reports itself is never replaced.

import { readFile, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { join } from 'node:path';
import { WaitRequest, WaitResponse } from '../../../../../proto/generated/containerd/shim.ts';
import { namesIn } from '../../../../host/files.ts';
import { ifMissing } from '../../../../lib/errors.ts';
import type { Logger } from '../../../../lib/logger.ts';
import { replaceFile } from '../../../../lib/replace-file.ts';
import type { ContainerRuntime } from '../../runtime.ts';
import { bundleIds, endpointOf, isSandboxBundle, type ShimEndpoint } from './shim-process.ts';
import { requestFrame, responsePayload } from './ttrpc.ts';

const unknownExit = { exitCode: 255, reason: 'Unknown' };

interface SavedExit {
  readonly exitCode: number;
  readonly finishedAtMs: number;
}

/** The files are on disk, because containerd keeps its 255 across a reboot too. */
export const exitCodesDirectory = (dataDir: string): string => join(dataDir, 'containerd/exit-codes');

/** Resolves when the container has ended, or to undefined if its shim does not know it. */
async function exitOf(shim: ShimEndpoint, id: string, signal: AbortSignal): Promise<SavedExit | undefined> {
  const socket = connect({ path: shim.address, signal });
  socket.write(requestFrame(shim, 'Wait', WaitRequest.encode({ id }).finish()));
  let bytes = Buffer.alloc(0);
  for await (const chunk of socket) {
    bytes = Buffer.concat([bytes, chunk]);
    const payload = responsePayload(bytes);
    if (payload === undefined) continue;
    const { exitStatus, exitedAt } = WaitResponse.decode(payload);
    if (exitedAt === undefined) return undefined;
    return { exitCode: exitStatus, finishedAtMs: Number(exitedAt.seconds) * 1000 + Math.floor(exitedAt.nanos / 1e6) };
  }
  return undefined;
}

interface SaveOptions {
  readonly socket: string;
  readonly directory: string;
  readonly logger: Logger;
}

/** Runs `start`, and saves the exit code of each container that has ended before it or ends meanwhile. */
export async function savingExitCodes<T>(
  { socket, directory, logger }: SaveOptions,
  start: () => Promise<T>,
): Promise<T> {
  const started = new AbortController();
  async function save(id: string): Promise<void> {
    const shim = isSandboxBundle(socket, id) ? undefined : endpointOf(socket, id);
    const exit = shim && (await exitOf(shim, id, started.signal));
    if (exit !== undefined) replaceFile(join(directory, id), JSON.stringify(exit), 0o600, { directoryMode: 0o700 });
  }

  for (const containerId of bundleIds(socket))
    save(containerId).catch((err: NodeJS.ErrnoException) => {
      // The container still runs, or its shim has ended.
      if (['ABORT_ERR', 'ENOENT', 'ECONNREFUSED', 'ECONNRESET'].includes(err.code ?? '')) return;
      logger.warn({ err, containerId }, "cannot save a container's exit code: it may be reported as 255");
    });
  return start().finally(() => started.abort());
}

/** Removes the files of the containers that are gone. */
export async function removeOldExitCodes(runtime: ContainerRuntime, directory: string): Promise<void> {
  const saved = await namesIn(directory);
  if (saved.length === 0) return;
  const present = new Set((await runtime.listContainers()).map(({ id }) => id));
  for (const id of saved) if (!present.has(id)) await rm(join(directory, id), { force: true });
}

export const withSavedExitCodes = (runtime: ContainerRuntime, directory: string): ContainerRuntime => ({
  ...runtime,
  async containerStatus(id) {
    const status = await runtime.containerStatus(id);
    if (status.exitCode !== unknownExit.exitCode || status.reason !== unknownExit.reason) return status;
    const saved = await readFile(join(directory, status.id), 'utf8').catch(ifMissing(''));
    if (saved === '') return status;

    const { exitCode, finishedAtMs } = JSON.parse(saved) as SavedExit;
    const reason = exitCode === 0 ? 'Completed' : 'Error';
    return { ...status, exitCode, reason, finishedAt: BigInt(finishedAtMs) * 1_000_000n };
  },
});
