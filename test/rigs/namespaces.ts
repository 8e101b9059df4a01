import { execFileSync, spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const marker = 'BALSA_RIG_NAMESPACES';
/** The shell stays as process 1, to reap orphans, also while an interrupted rig cleans up. */
export const ownProcesses = ['--pid', '--kill-child', '--mount-proc', 'sh', '-c', 'trap "" INT; "$@" & wait $!', 'sh'];

/** Starts the program `file` again with mounts of its own, and further arguments of unshare. Does not return outside. */
export function enterNamespaces(file: string, ...unshare: string[]): void {
  if (process.env[marker] === undefined) {
    const command = [process.execPath, ...process.execArgv, fileURLToPath(file), ...process.argv.slice(2)];
    const env = { ...process.env, [marker]: '1' };
    process.exit(spawnSync('unshare', ['--mount', ...unshare, ...command], { env, stdio: 'inherit' }).status ?? 1);
  }
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'X-mount.mkdir', 'tmpfs', '/run/netns']);
}
