import { existsSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Logger } from '../../../../lib/logger.ts';
import { every } from '../../../../lib/periodic.ts';
import { childrenOf, processesWith, signalProcess, statOf } from '../../../../lib/processes.ts';

const pollMs = 30_000;

const read = (path: string): string => {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return ''; // The process has ended meanwhile.
  }
};

function workingDirectory(pid: number): string {
  try {
    return readlinkSync(`/proc/${pid}/cwd`);
  } catch {
    return '';
  }
}

/** All shims of the containerd behind `socket`. */
export function findShims(socket: string): number[] {
  return processesWith(
    (words) => words[0]?.includes('containerd-shim') === true && words[words.indexOf('-address') + 1] === socket,
  );
}

/** The shims of the containers whose bundles are in the directory. */
function shimsInUse(bundles: string): number[] {
  const names = existsSync(bundles) ? readdirSync(bundles) : [];
  return names.flatMap((name) => statOf(Number(read(join(bundles, name, 'init.pid'))))?.parent ?? []);
}

/**
 * Finds the shims that containerd will never ask for again. A shim runs in the bundle of its first sandbox. A shared
 * shim outlives that bundle, and is in use as long as it runs the container of any other.
 */
export function findStrayShims(socket: string): number[] {
  const withoutBundle = findShims(socket).filter((pid) => workingDirectory(pid).endsWith(' (deleted)'));
  const directories = new Set(withoutBundle.map((pid) => dirname(workingDirectory(pid))));
  const inUse = new Set([...directories].flatMap(shimsInUse));
  return withoutBundle.filter((pid) => !inUse.has(pid));
}

/** Ends a shim and what runs below it. */
export function endShim(pid: number): void {
  for (const child of childrenOf(pid)) signalProcess(child, 'SIGKILL');
  signalProcess(pid, 'SIGKILL');
}

/**
 * Ends shims that containerd has lost. When a daemon is killed while it waits for a container to be created, the call is
 * cancelled, and containerd may remove the bundle without ending its shim. A shim must be found stray twice in a row, since one
 * that is being removed in the usual way looks the same for a moment. Returns the function that stops the looking.
 */
export function removeStrayShims(socket: string, logger: Logger): () => void {
  let suspects: readonly number[] = [];
  const timer = every(pollMs, { logger }, () => {
    const found = findStrayShims(socket);
    for (const pid of found.filter((one) => suspects.includes(one))) {
      logger.info({ pid }, 'killing an orphaned containerd shim');
      endShim(pid);
    }
    suspects = found;
  });
  return () => void timer.stop();
}
