import { createInterface } from 'node:readline';
import { sleepUnlessAborted } from '../../../lib/bounded-wait.ts';
import type { Logger } from '../../../lib/logger.ts';
import { spawnTethered } from '../../../lib/supervisor/spawn-child.ts';
import { loadModule } from './module.ts';
import { programPath } from './programs.ts';

const restartDelayMs = 2000;

async function followEvents(onChange: (copyId: string) => void, signal: AbortSignal): Promise<void> {
  await loadModule(signal);
  signal.throwIfAborted();
  const child = spawnTethered({ program: programPath('drbdsetup-84'), args: ['events2', 'all'] });
  let complaint = '';
  child.on('error', (error) => (complaint = error.message));
  child.stderr!.on('data', (chunk) => (complaint = String(chunk).trim()));
  try {
    for await (const line of createInterface({ input: child.stdout!, signal })) {
      const copyId = / name:balsa-([0-9a-f]{8})\b/.exec(line)?.[1];
      if (copyId !== undefined) onChange(copyId);
    }
  } finally {
    child.stdin!.destroy();
  }
  throw new Error(`drbdsetup events2 has ended: ${complaint}`);
}

/**
 * Calls `onChange` whenever the state of a copy may have changed, until the signal aborts. One process serves all copies.
 * It names each of them when it starts, so its restart loses no change. The progress of a resync is no change.
 */
export async function watchDevices(
  onChange: (copyId: string) => void,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    await followEvents(onChange, signal).catch((err: unknown) => {
      if (!signal.aborted) logger.warn({ err }, 'cannot watch the DRBD devices');
    });
    await sleepUnlessAborted(restartDelayMs, signal);
  }
}
