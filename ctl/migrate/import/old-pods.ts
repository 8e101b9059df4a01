// A pod of the old cluster that still runs would share its hostPath, NFS or CSI volume with its successor.
import { readdir, readFile } from 'node:fs/promises';
import { inUseMessage } from '../volumes/directory-users.ts';

/** The shim that holds each pod, as k3s, k0s and MicroK8s ship it. */
const oldShim = /^[^\0]*\/(data\/[^/\0]+|k0s|microk8s\/[^/\0]+)\/bin\/containerd-shim[^/\0]*\0/;

/** Throws if this machine runs pods of another distribution. */
export async function requireNoOldPods(): Promise<void> {
  const entries = process.platform === 'linux' ? await readdir('/proc') : [];
  for (const pid of entries.filter((name) => /^\d+$/.test(name))) {
    // A process may end while it is looked at.
    const commandLine = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    if (oldShim.test(commandLine))
      throw new Error(`nothing was imported: ${inUseMessage(`the process ${pid} holds one`)}`);
  }
}
