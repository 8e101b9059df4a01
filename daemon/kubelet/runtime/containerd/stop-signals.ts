// Sends a container its own stop signal where containerd ignores CRI's field for that, as 2.1 and earlier do.
import { constants } from 'node:os';
import { TasksService as Tasks } from '../../../../proto/generated/containerd/tasks.ts';
import { isRuntimeError } from '../../../host/runtime-error.ts';
import { endsWithin } from '../../../lib/bounded-wait.ts';
import { own } from '../../../lib/own-keys.ts';
import { maxTimerMs } from '../../pods/grace-period.ts';
import { connectUnary } from '../../unary-client.ts';

const killTimeoutMs = 30_000;
/** Node.js has no names for these. */
const otherSignals = { SIGCLD: constants.signals.SIGCHLD, SIGRTMIN: 34, SIGRTMAX: 64 };

/** Reads a stop signal of a pod or an image, such as `SIGINT`, `quit`, `3` or `SIGRTMIN+3`. Anything else is SIGTERM. */
export function stopSignalNumber(text: string): number {
  const [, name = '', offset = 0] = /^(?:SIG)?(\w+)([+-]\d+)?$/.exec(text.toUpperCase()) ?? [];
  const named = own<number>({ ...constants.signals, ...otherSignals }, `SIG${name}`);
  const number = (named ?? Number(name)) + Number(offset);
  return number >= 1 && number <= otherSignals.SIGRTMAX ? number : constants.signals.SIGTERM;
}

/** containerd may close a shim's connection before the wait for its ended container is answered. */
const hasEnded = (error: unknown): boolean =>
  isRuntimeError(error) && (error.code === 'NotFound' || error.details.includes('ttrpc: closed'));

/** Resolves when the container has ended or the time is over. It kills nothing. */
export type SignalAndWait = (containerId: string, signal: string, timeoutSeconds: number) => Promise<void>;

export function stopSignalSender(endpoint: string): SignalAndWait {
  // A shorter grace period stops a container again, and many programs take a second signal for an order to quit at once.
  const signalled = new Set<string>();
  return async (containerId, signal, timeoutSeconds) => {
    using containerd = connectUnary(endpoint, { 'containerd-namespace': 'k8s.io' });
    const waiting = new AbortController();
    const isFirst = !signalled.has(containerId);
    signalled.add(containerId);
    try {
      if (isFirst) await containerd.call(Tasks.kill, { containerId, signal: stopSignalNumber(signal) }, killTimeoutMs);
      // The call gets no deadline, because containerd reports one that has passed as an unknown error.
      const exit = containerd.call(Tasks.wait, { containerId, execId: '' }, 0, waiting.signal);
      if (await endsWithin(Math.min(timeoutSeconds * 1000, maxTimerMs), exit)) await exit;
    } catch (error) {
      if (!hasEnded(error)) throw error;
    } finally {
      waiting.abort();
      if (isFirst) signalled.delete(containerId);
    }
  };
}
