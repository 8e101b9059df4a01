// Longhorn learns the kubelet's directory from the command line of a process named `kubelet`, and installs no driver without one.
import type { Logger } from '../lib/logger.ts';
import { spawnChild } from '../lib/supervisor/spawn-child.ts';
import { customaryRoot } from './customary-root.ts';

/** The comment is for readers of `ps`. Longhorn reads one line only. */
const script = "read -r line # stands for balsad's kubelet";

/** Starts an idle shell with a kubelet's command line. The shell ends with its input, and so with balsad. */
export function startMarkerProcess(logger: Logger): { readonly pid: number | undefined; stop(): void } {
  const args = ['-c', script, `--root-dir=${customaryRoot}`];
  const child = spawnChild({ program: '/bin/sh', argv0: 'kubelet', args }, ['pipe', 'ignore', 'ignore']);
  const warn = (reason: unknown): void =>
    logger.warn({ reason }, 'no process is named kubelet, so Longhorn needs its value csi.kubeletRootDir');
  child.on('error', (error) => warn(error.message));
  child.on('exit', (code, signal) => warn(`ended with ${signal ?? code}`));
  return {
    pid: child.pid,
    stop() {
      child.removeAllListeners('exit');
      child.stdin?.destroy();
    },
  };
}
