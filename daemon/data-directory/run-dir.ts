import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pollUntil } from '../lib/retry.ts';

function isRunning(pid: number): boolean {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('balsad');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT' || (error as NodeJS.ErrnoException).code === 'ESRCH')
      return false;
    throw error;
  }
}

const pidFile = (runDir: string): string => join(runDir, 'balsad.pid');

/** The process id of the balsad that runs with this directory; undefined when none does. */
export function holderOf(runDir: string): number | undefined {
  let holder = 0;
  try {
    holder = Number(readFileSync(pidFile(runDir), 'utf8'));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
  return holder > 0 && isRunning(holder) ? holder : undefined;
}

/**
 * Makes the directory of sockets and process ids this process's own; returns the release. Throws when another balsad
 * holds it: two daemons on one set of containers would undo each other's work.
 */
export function claimRunDir(runDir: string): () => void {
  try {
    mkdirSync(runDir, { recursive: true, mode: 0o755 });
  } catch (error) {
    throw new Error(
      `--run-dir: ${runDir} cannot be a directory (${(error as NodeJS.ErrnoException).code}): choose another`,
    );
  }
  const file = pidFile(runDir);
  const holder = holderOf(runDir);
  if (holder !== undefined && holder !== process.pid)
    throw new Error(
      `balsad is already running here (process ${holder}); for a second node on this host give it a --run-dir, --data-dir and ports of its own`,
    );
  writeFileSync(file, String(process.pid));
  return () => rmSync(file, { force: true });
}

/** A daemon that stops in order takes some seconds, and gives up by itself after thirty. A removed node's pods get thirty more. */
const stopWithinMs = 75_000;

export async function stopDaemon(runDir: string): Promise<void> {
  const pid = holderOf(runDir);
  if (pid === undefined) return;
  process.kill(pid, 'SIGTERM');
  if (!(await pollUntil(() => holderOf(runDir) !== pid, { intervalMs: 100, timeoutMs: stopWithinMs })))
    throw new Error(`balsad (process ${pid}) does not stop`);
}
