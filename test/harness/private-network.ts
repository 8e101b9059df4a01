import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { TAP } from 'tap';
import { spawnTest } from './child-test.ts';
import { runAgain } from './commands.ts';
import { isFullRun } from './short-form.ts';

const marker = 'BALSA_PRIVATE_NETWORK';

/** Milliseconds for one file; the full run tries more cases, and emulated machines are slow. */
const timeoutMs = (): number => (isFullRun ? 3_000_000 : 600_000) * Number(process.env['BALSA_LAB_SLOWNESS'] ?? 1);
const unshare = ['unshare', '--net', '--mount', '--propagation', 'private'] as const;

/**
 * Runs a test file in network and mount namespaces of its own, which vanish with its processes, however they end: nothing of
 * the host is touched. True in there; outside, the file is run as a child and its results taken over.
 */
export function inPrivateNetwork(t: TAP, testFile: string): boolean {
  t.setTimeout(timeoutMs());
  // The runner has given the file its namespaces already.
  if (process.env['BALSA_TEST_ISOLATED'] === fileURLToPath(testFile)) process.env[marker] = '1';
  if (process.env[marker] !== undefined) {
    enter();
    return true;
  }
  const command = [...unshare, process.execPath, ...process.execArgv, fileURLToPath(testFile)];
  spawnTest(t, 'in a network of its own', command, { env: { [marker]: '1' }, timeout: timeoutMs() });
  return false;
}

/** The same for a program; does not return outside. */
export function enterPrivateNetwork(file: string): void {
  if (process.env[marker] === undefined) process.exit(runAgain(file, unshare, { [marker]: '1' }));
  enter();
}

function enter(): void {
  execFileSync('mkdir', ['-p', '/run/netns']);
  execFileSync('mount', ['-t', 'tmpfs', 'balsa-lab', '/run/netns']);
  execFileSync('ip', ['link', 'set', 'lo', 'up']);
}
