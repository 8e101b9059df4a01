// The kubelet's knowledge of containerd's private files. Each quirk names the versions that need it: delete it when they are gone.
import { constants } from 'node:fs';
import { open, readFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { namesIn } from '../../../host/files.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { isRunning } from '../../../lib/processes.ts';

/**
 * Returns the name of the snapshotter that has this directory, or undefined if the directory is not in its default place.
 * containerd 1.6 to 2.1: CRI reports its snapshotter's directory, and no call of all these versions reports the name.
 */
export const snapshotterAt = (directory: string): string | undefined =>
  /^io\.containerd\.snapshotter\.v1\.(.+)/.exec(basename(directory))?.[1];

export const fifoBytes = 64 * 1024;

const stateDirOf = (runtimeSocket: string): string => join(dirname(runtimeSocket), 'state');

/** Returns the paths of the FIFOs, without their suffix, of a container's execs that have this stream. */
async function execsWith(stream: 'stdin' | 'stdout', stateDir: string, containerId: string): Promise<string[]> {
  const io = join(stateDir, 'io.containerd.grpc.v1.cri/containers', containerId, 'io');
  const suffix = `-${stream}`;
  const execs: string[] = [];
  for (const directory of await namesIn(io)) {
    const fifo = (await namesIn(join(io, directory))).find((name) => name.endsWith(suffix));
    if (fifo !== undefined) execs.push(join(io, directory, basename(fifo, suffix)));
  }
  return execs;
}

/**
 * Returns the IDs of a container's execs whose output is still open. Only Balsa's own containerd has these files.
 * containerd 1.6 to 2.1 at least: no call lists an exec whose command has ended.
 */
export async function openExecIds(runtimeSocket: string, containerId: string): Promise<string[]> {
  const execs = await execsWith('stdout', stateDirOf(runtimeSocket), containerId);
  // The container's own FIFOs are among them.
  return execs.map((exec) => basename(exec)).filter((id) => id !== containerId);
}

/** Returns the paths of the FIFOs, without `-stdin`, of the execs whose command has ended. */
async function endedExecs(stateDir: string, containerId: string): Promise<string[]> {
  const bundle = join(stateDir, 'io.containerd.runtime.v2.task/k8s.io', containerId);
  const ended: string[] = [];
  for (const exec of await execsWith('stdin', stateDir, containerId)) {
    const pid = Number(await readFile(join(bundle, `${basename(exec)}.pid`), 'utf8').catch(ifMissing('')));
    if (pid > 0 && !isRunning(pid)) ended.push(exec);
  }
  return ended;
}

async function hasReader(fifo: string): Promise<boolean> {
  try {
    await (await open(fifo, constants.O_WRONLY | constants.O_NONBLOCK)).close();
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENXIO') return false;
    throw error;
  }
}

async function discardStdin(exec: string): Promise<void> {
  // A child of the command keeps the session, and may still want the input.
  if (await hasReader(`${exec}-stdout`)) return;
  await using stdin = await open(`${exec}-stdin`, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    await stdin.read(Buffer.allocUnsafe(fifoBytes), 0, fifoBytes, null);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
  }
}

/**
 * Returns a periodic task that discards the input that a container's ended execs have left. Only Balsa's own containerd has these files.
 * containerd 1.6 to 2.3 at least: `ExecIO.Attach` reports the exit of an exec only after its last write to the stdin FIFO, which never
 * returns if the command has ended and the FIFO is full. Reading the FIFO ends that write.
 */
export function unreadStdinDiscarder(runtimeSocket: string, containerId: string): () => Promise<void> {
  let endedBefore: string[] = [];
  return async () => {
    const ended = await endedExecs(stateDirOf(runtimeSocket), containerId);
    // A short command can end before the shim has opened its FIFOs.
    for (const exec of ended) if (endedBefore.includes(exec)) await discardStdin(exec).catch(ifMissing(undefined));
    endedBefore = ended;
  };
}
