import { detach, mountAt, mountPoints, mountsBelow } from '../../host/mount-table.ts';
import { argv } from '../../lib/argv.ts';
import { isResponding } from '../../lib/isolated-files/isolated-files.ts';
import { KeyedMutex } from '../../lib/mutex.ts';
import { ProgramError, runProgram } from '../../lib/run-program.ts';

/** As long as Kubernetes waits before it forces the unmount. */
const silenceLimitMs = 60_000;

/** By the share's device number. Of two pods that give up a share together, one must see that it is the last. */
const abandoning = new KeyedMutex();

/**
 * Gives up a silent share. Its pod has no unsaved writes (see `flushShares`), or was deleted by force. Forcing the unmount
 * fails the requests that wait for the server. But all mounts of one export on a node share their requests, and forcing one
 * would also lose the writes of pods that still run. Only the last mount is forced; any other is just detached.
 */
async function abandon(directory: string, device: string): Promise<void> {
  await abandoning.run(device, async () => {
    const mount = await mountAt(directory);
    if (mount === undefined) return;

    // Propagation may show the same mount at further places, such as below a bind mount of the data directory.
    const ownSuffix = mount.path.split('/').slice(-4).join('/');
    const isLast = (await mountPoints()).every((other) => other.device !== device || other.path.endsWith(ownSuffix));
    await detach(mount.path, { force: isLast });
  });
}

/** Whether the server has stored all that this node has written to the share, or has refused it for good. */
async function flush(path: string, signal: AbortSignal | undefined, timeoutMs: number): Promise<boolean> {
  if (!(await isResponding(path, { timeoutMs, signal }))) return false;
  try {
    await runProgram('sync', argv`-f ${path}`, { timeoutMs, signal });
  } catch (error) {
    if (!(error instanceof ProgramError)) throw error;
    return error.code !== 'ETIMEDOUT';
  }
  return true;
}

/**
 * Waits until the writable shares below a directory have no unsaved writes, and rejects with the way out if a server is silent.
 *
 * A process can end while the kernel still holds its writes, such as those to a mapped file. No unmount settles them: a
 * plain or a lazy one leaves them to the share's other mounts, and a forced one fails only those that are on their way. They
 * would reach the server later, on top of the writes of the pod's replacement on another node.
 */
export async function flushShares(
  directory: string,
  signal?: AbortSignal,
  timeoutMs: number = silenceLimitMs,
): Promise<void> {
  for (const path of await mountsBelow(directory)) {
    if ((await mountAt(path))?.options.split(',').includes('ro') ?? true) continue;
    if (!(await flush(path, signal, timeoutMs)))
      throw new Error(
        "The pod's NFS server does not respond, and may not have all of the pod's writes. Bring the server back. " +
          'If it is gone for good, delete the pod with --force',
      );
  }
}

/**
 * Unmounts a pod's share, also if its server is gone. It asks the server first, and does not leave that to `umount`:
 * on a silent server, `umount` may hang, detach the share with its writes pending, or find it busy with our own calls.
 */
export async function unmountShare(
  directory: string,
  signal?: AbortSignal,
  timeoutMs: number = silenceLimitMs,
): Promise<void> {
  const mount = await mountAt(directory);
  if (mount === undefined) return;

  if (await isResponding(directory, { timeoutMs, signal })) await runProgram('umount', argv`${directory}`, { signal });
  else await abandon(directory, mount.device);
}

/**
 * A process cannot end while it has writes for a server that is silent. As in Kubernetes, its pod then stays, because
 * the server may only be restarting. Returns the way out for the first such share below the directory, if there is one.
 */
export async function silentShareAdvice(directory: string, signal?: AbortSignal): Promise<string | undefined> {
  for (const path of await mountsBelow(directory))
    if (!(await isResponding(path, { signal })))
      return (
        "The pod's NFS server does not respond, and a process cannot end before its writes are stored. Bring the server back. " +
        `If it is gone for good, discard the unsaved writes of all pods on this node to that share, and then delete the pod with --force. The command may not return for minutes; repeat it if the share is busy. On the node, run umount --force --no-canonicalize --internal-only ${path}`
      );
  return undefined;
}
