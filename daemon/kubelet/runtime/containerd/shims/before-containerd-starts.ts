// A containerd that starts calls the shim of each sandbox and container, one after the other. It waits five seconds for
// each that does not answer, serves nobody meanwhile, and then kills the container without a stop signal.
import type { Logger } from '../../../../lib/logger.ts';
import { signalProcess, waitForExit } from '../../../../lib/processes.ts';
import { examineShim } from './examine-shim.ts';
import { pingWithin } from './ping-shim.ts';
import { bundleIds, initProcessOf, isSandboxBundle, killShim, type Shim, shimOf } from './shim-process.ts';

const answerTimeoutMs = 5000;
/** A shim that is slow gets this long to answer, before containerd starts all the same. */
const slowShimTimeoutMs = 20_000;
const graceMs = 10_000;

interface ShimInUse {
  readonly shim: Shim;
  readonly bundles: string[];
}

function shimsOf(socket: string): ShimInUse[] {
  const shims = new Map<number, ShimInUse>();
  for (const id of bundleIds(socket)) {
    const shim = shimOf(socket, id);
    if (shim !== undefined) shims.set(shim.pid, { shim, bundles: [...(shims.get(shim.pid)?.bundles ?? []), id] });
  }
  return [...shims.values()];
}

/** Returns the pids of the shims that a new containerd would wait for in vain. */
export async function silentShims(socket: string): Promise<number[]> {
  const shims = shimsOf(socket).map(({ shim }) => shim);
  const results = await Promise.all(shims.map((shim) => pingWithin(answerTimeoutMs, shim)));
  return shims.filter((_, index) => results[index] === 'silent').map(({ pid }) => pid);
}

/** Ends the stuck shims while no kubelet can do that. Only containerd knows the images' stop signals, so all get SIGTERM. */
export async function endStuckShims(socket: string, logger: Logger): Promise<void> {
  const endIfStuck = async ({ shim, bundles }: ShimInUse): Promise<void> => {
    const signal = AbortSignal.timeout(slowShimTimeoutMs);
    const fault = await examineShim(shim, { intervalMs: 1000, checks: 5, needsSocket: false, signal });
    if (fault === undefined) return;

    logger.warn({ pid: shim.pid, fault }, 'a containerd shim is stuck: ending it and its containers');
    const containers = bundles.filter((id) => !isSandboxBundle(socket, id));
    const pids = (): number[] => containers.flatMap((id) => initProcessOf(socket, id) ?? []);
    for (const pid of pids()) signalProcess(pid, 'SIGTERM');
    await waitForExit(pids(), graceMs);
    for (const pid of pids()) signalProcess(pid, 'SIGKILL');
    killShim(shim);
  };
  await Promise.all(shimsOf(socket).map(endIfStuck));
}
