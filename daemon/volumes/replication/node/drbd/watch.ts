import { createInterface } from 'node:readline';
import { sleepUnlessAborted } from '../../../../lib/bounded-wait.ts';
import type { Logger } from '../../../../lib/logger.ts';
import { spawnTethered } from '../../../../lib/supervisor/spawn-child.ts';
import { touchesTable, watchKernel } from '../../../../netlink/kernel-watch.ts';
import { loadNetlink } from '../../../../netlink/netlink.ts';
import { firewallTable, writeFirewall } from './firewall.ts';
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
 * Meanwhile it restores the ports' rules whenever a reload of the host's firewall has removed them.
 */
export async function watchDevices(
  onChange: (copyId: string) => void,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  const restoreFirewall = (): Promise<void> =>
    writeFirewall().catch((err: unknown) => logger.warn({ err }, 'cannot guard the ports of replicated volumes'));
  const firewallWatch = watchKernel({
    netlink: loadNetlink(),
    concerns: (event) => touchesTable(event, firewallTable),
    onChange: () => void restoreFirewall(),
    logger,
  });
  await restoreFirewall();

  while (!signal.aborted) {
    await followEvents(onChange, signal).catch((err: unknown) => {
      if (!signal.aborted) logger.warn({ err }, 'cannot watch the DRBD devices');
    });
    await sleepUnlessAborted(restartDelayMs, signal);
  }
  firewallWatch.stop();
}
