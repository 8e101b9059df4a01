// Puts the cause into the error of each call that fails for its connection, so that every command reports it alike.

import { errorMessage } from '../../daemon/lib/errors.ts';
import { runningTimeout } from '../../daemon/lib/running-timeout.ts';
import type { Channel } from '../../daemon/transport/grpc/channel.ts';
import { GrpcError, grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import { ExplainedError } from '../command-line/exit-codes.ts';
import {
  type Attempt,
  explainLostConnection,
  explainNoConnection,
  explainNoQuorum,
  explainRefusal,
} from './explain-connection.ts';
import { readServerClock } from './server-clock.ts';
import type { UserChannel } from './user-channel.ts';

/** After this long without a connection, a probe decides whether to wait on: grpc-js would for minutes, or for ever. */
const probeAfterMs = 5000;
/** The calls that fail together, and those that are repeated at once, share one probe. */
const keepResultMs = 1000;

export function explainingChannel(attempt: Attempt, channel: UserChannel): Channel {
  let probe: Promise<string | undefined> | undefined;
  const findCause = (): Promise<string | undefined> =>
    (probe ??= explainNoConnection(attempt)
      .catch((error: unknown) => `cannot connect, and cannot find out why: ${errorMessage(error)}`)
      .finally(() => setTimeout(() => (probe = undefined), keepResultMs).unref()));

  async function reportOn(error: GrpcError, hasTimeout: boolean): Promise<string | undefined> {
    if (error.status === grpcStatus.unauthenticated) {
      attempt.user.source.onRefused?.();
      return explainRefusal(attempt, error.message);
    }
    if (!hasStatus(error, grpcStatus.unavailable, grpcStatus.deadlineExceeded, grpcStatus.cancelled)) return undefined;
    if (channel.isConnecting) return (await findCause()) ?? explainLostConnection(attempt);
    // A call with a timeout has no time for another.
    if (error.status === grpcStatus.cancelled || hasTimeout) return undefined;
    return explainNoQuorum(attempt, channel, error.message);
  }

  async function explain(error: unknown, hasTimeout: boolean): Promise<unknown> {
    if (!(error instanceof GrpcError) || error instanceof ExplainedError) return error;
    if (error.status === grpcStatus.unimplemented)
      return new GrpcError(error.status, `the server is too old for this (${error.message}): upgrade every server`);
    const report = await reportOn(error, hasTimeout).catch(() => undefined);
    return report === undefined ? error : new ExplainedError(error.status, report);
  }

  return {
    async *call(path, requests, options = {}) {
      const hopeless = new AbortController();
      const giveUpIfHopeless = async (): Promise<void> => {
        const cause = channel.isConnecting ? await findCause() : undefined;
        if (cause !== undefined && channel.isConnecting)
          hopeless.abort(new ExplainedError(grpcStatus.unavailable, cause));
      };
      const stopWaiting = channel.isConnecting ? runningTimeout(probeAfterMs, giveUpIfHopeless) : undefined;
      const signal = options.signal ? AbortSignal.any([options.signal, hopeless.signal]) : hopeless.signal;
      try {
        yield* channel.call(path, requests, { ...options, signal, onHeaders: readServerClock });
      } catch (error) {
        hopeless.signal.throwIfAborted();
        throw signal.aborted ? error : await explain(error, options.timeoutMs !== undefined);
      } finally {
        stopWaiting?.();
      }
    },
    [Symbol.dispose]: () => channel[Symbol.dispose](),
  };
}
