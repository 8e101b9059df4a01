// Keeps a shared shim's socket from being replaced while a sandbox joins that shim.
//
// containerd gives a joining sandbox 100 ms to connect to the socket. If that fails, it deletes the socket and starts
// another shim in its place. On a busy machine that also happens to a healthy shim, whose pods containerd then cannot reach
// after its next restart. A mount point cannot be deleted, so the socket is mounted on itself meanwhile. Only the start
// of the joining sandbox fails then, and the kubelet tries it again.
import { detach, mountPoints } from '../../../../host/mount-table.ts';
import { argv } from '../../../../lib/argv.ts';
import { KeyedMutex } from '../../../../lib/mutex.ts';
import { runProgram } from '../../../../lib/run-program.ts';
import { bundleIds, endpointOf } from './shim-process.ts';

const mountTimeoutMs = 30_000;

/** By the socket's path: how many sandboxes are joining. */
const joining = new Map<string, number>();
const changes = new KeyedMutex();

async function pin(address: string): Promise<void> {
  const count = joining.get(address) ?? 0;
  if (count === 0)
    await runProgram('mount', argv`--no-canonicalize --bind ${address} ${address}`, { timeoutMs: mountTimeoutMs });
  joining.set(address, count + 1);
}

async function unpin(address: string): Promise<void> {
  const count = joining.get(address)! - 1;
  if (count > 0) return void joining.set(address, count);
  joining.delete(address);
  await detach(address);
}

export async function whileSocketIsPinned<T>(address: string, join: () => Promise<T>): Promise<T> {
  await changes.run(address, () => pin(address));
  try {
    return await join();
  } finally {
    await changes.run(address, () => unpin(address));
  }
}

/** Removes the mounts that a killed balsad has left on the sockets of the shims of the containerd behind `socket`. */
export async function unpinSockets(socket: string): Promise<void> {
  const addresses = new Set(bundleIds(socket).map((id) => endpointOf(socket, id)?.address));
  for (const { path } of await mountPoints()) if (addresses.has(path) && !joining.has(path)) await detach(path);
}
