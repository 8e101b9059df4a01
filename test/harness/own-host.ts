import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { TAP } from 'tap';
import { temporaryDirectory } from '../../daemon/lib/testing/temporary-directory.ts';
import { spawnTest } from './child-test.ts';
import { runAgain } from './commands.ts';
import { destroyCgroups, inCgroups, makeCgroups, weighAsHost } from './own-cgroups.ts';

const marker = 'BALSA_OWN_HOST';
/** The last arguments of unshare. The shell stays as process 1, to reap orphans, also while an interrupted program cleans up. */
export const ownProcesses = ['--pid', '--kill-child', '--mount-proc', 'sh', '-c', 'trap "" INT; "$@" & wait $!', 'sh'];
const unshare = ['unshare', '--net', '--mount', '--propagation=private', ...ownProcesses];

const mount = (...args: string[]): void => void execFileSync('mount', ['--no-mtab', ...args]);

function enter(directory: string): void {
  const made = (path: string): string => {
    mkdirSync(join(directory, path), { recursive: true });
    return join(directory, path);
  };
  // The checkout, Node.js or the cache may be in what is about to be hidden.
  const needed = [process.cwd(), process.execPath, process.env['HOME'] ?? '', directory];
  for (const kept of new Set(needed.flatMap((path) => /^\/var\/lib\/[^/]+/.exec(path)?.[0] ?? [])))
    if (existsSync(kept)) mount('--rbind', kept, made(kept));
  for (const path of ['/var/log', '/var/lib']) mount('--rbind', made(path), path);
  for (const path of ['/etc', '/opt'])
    mount('-t', 'overlay', '-o', `lowerdir=${path},upperdir=${made(path)},workdir=${made(`work${path}`)}`, 'own', path);
  mount('-t', 'tmpfs', '-o', 'mode=755', 'own', '/run');
  // As under systemd. The mounts have no peers outside.
  mount('--make-rshared', '/');
}

/**
 * Runs a test file as on a host of its own, for a node with the default directories: /run, /var/lib and /var/log are empty, changes
 * to /etc and /opt stay inside, and all processes end with the test. True in there; outside, the file is run as a child.
 */
export function onOwnHost(t: TAP, testFile: string, timeoutMs: number): boolean {
  t.setTimeout(timeoutMs);
  const given = process.env[marker];
  if (given !== undefined) {
    enter(given);
    return true;
  }
  const directory = temporaryDirectory(t);
  const command = [...unshare, process.execPath, ...process.execArgv, fileURLToPath(testFile)];
  spawnTest(t, 'on its own host', command, { env: { [marker]: directory }, timeout: timeoutMs });
  return false;
}

/** The same for a program, with cgroups of its own too: a real kubelet reads all that it sees. Does not return outside. */
export async function enterOwnHost(file: string): Promise<void> {
  const given = process.env[marker];
  if (given !== undefined) {
    enter(given);
    return;
  }
  const directory = mkdtempSync(join(tmpdir(), 'balsa-host-'));
  const cgroups = makeCgroups(basename(directory));
  weighAsHost(cgroups);
  // The child gets a terminal's interrupt too, and this process cleans up after it.
  process.on('SIGINT', () => {});
  const status = runAgain(file, inCgroups(cgroups, unshare), { [marker]: directory });
  rmSync(directory, { recursive: true, force: true });
  await destroyCgroups(cgroups);
  process.exit(status);
}

export const isOnOwnHost = (): boolean => process.env[marker] !== undefined;
