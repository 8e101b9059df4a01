import { backoffMs } from '../../daemon/lib/backoff.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { retry } from '../../daemon/lib/retry.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { isExplained } from '../command-line/exit-codes.ts';

/** Long enough for a server to restart, or for another to take the lead. */
const outageTimeoutMs = 120_000;
const refusalTimeoutMs = 60_000;
const backoff = { initialMs: 100, maxMs: 1000 };

/** The server is unreachable, has no quorum or is overloaded. Other requests would fail too, and this one may succeed later. */
export const isOutage = (error: unknown): boolean =>
  hasStatus(
    error,
    grpcStatus.unavailable,
    grpcStatus.deadlineExceeded,
    grpcStatus.cancelled,
    grpcStatus.resourceExhausted,
  );

let lastTold: string | undefined;

/** For a command that repeats a call: says why it waits, once for each cause. */
export function tellWhyWaiting(error: unknown): void {
  if (!isExplained(error)) return;
  // The clock's reading is part of some causes.
  const cause = errorMessage(error).replace(/\d/g, '');
  if (cause !== lastTold) process.stderr.write(`balsactl: trying again: ${errorMessage(error)}\n`);
  lastTold = cause;
}

/** Repeats `request` during an outage, or while the server refuses it with one of `codes`. */
export function retrying<T>(request: () => Promise<T>, ...codes: readonly number[]): Promise<T> {
  // The timeouts begin with the first failure, since a request may copy a volume for hours before it.
  let firstFailure: number | undefined;
  return retry(request, {
    intervalMs: (index) => backoffMs(index, backoff),
    isRetryable(error) {
      firstFailure ??= performance.now();
      const failingMs = performance.now() - firstFailure;
      return isOutage(error) ? failingMs < outageTimeoutMs : hasStatus(error, ...codes) && failingMs < refusalTimeoutMs;
    },
    onRetry: tellWhyWaiting,
  });
}
