// Tells a shim that is stuck from one that is slow.
import { sleepUnlessAborted } from '../../../../lib/bounded-wait.ts';
import { pingShim, resultWithin } from './ping-shim.ts';
import { isIdle, type Shim, stateOf } from './shim-process.ts';

export type ShimFault = 'stopped' | 'deadlocked' | 'lost-socket';

export interface Examination {
  readonly intervalMs: number;
  /** How many checks in a row must find a fault. */
  readonly checks: number;
  /** Whether a lost socket is a fault. The shim's containers keep running then, but no other can start in it. */
  readonly needsSocket: boolean;
  /** Called after each check that got no answer. `fault` is undefined if the shim may only be slow. */
  readonly onSilence?: (count: number, fault: ShimFault | undefined) => void;
  readonly signal: AbortSignal;
}

/**
 * Resolves to the fault of a stuck shim. Resolves to undefined when the shim answers or ends, or `signal` is aborted.
 *
 * Ending a shim restarts its pods, which may be a database with one replica. So silence alone is never a fault, however
 * long it lasts: the kernel must also show that the shim is stopped, or that it has nothing to wait for. Checks are
 * counted and time is not, so a suspended machine or a clock that is set brings no shim closer to its end.
 */
export async function examineShim(shim: Shim, examination: Examination): Promise<ShimFault | undefined> {
  const { intervalMs, checks, needsSocket, onSilence, signal } = examination;
  let call = new AbortController();
  // One call stays open, so that a late answer counts, and a slow shim does not collect waiting calls.
  let ping = pingShim(shim, call.signal);
  const hangUp = (): void => call.abort();
  signal.addEventListener('abort', hangUp);
  try {
    for (let count = 1, faults = 0; !signal.aborted; count++) {
      const result = await resultWithin(intervalMs, ping);
      if (result === 'answered' || signal.aborted) return undefined;
      const state = stateOf(shim);
      if (state === 'ended') return undefined;

      let fault: ShimFault | undefined;
      if (state === 'stopped') fault = 'stopped';
      else if (result === 'silent' && isIdle(shim)) fault = 'deadlocked';
      else if (result === 'no-socket' && needsSocket) fault = 'lost-socket';
      else if (result !== 'silent') return undefined;

      faults = fault === undefined ? 0 : faults + 1;
      if (faults >= checks) return fault;
      if (result === 'silent') onSilence?.(count, fault);
      else {
        await sleepUnlessAborted(intervalMs, signal);
        call = new AbortController();
        ping = pingShim(shim, call.signal);
      }
    }
    return undefined;
  } finally {
    signal.removeEventListener('abort', hangUp);
    hangUp();
  }
}
