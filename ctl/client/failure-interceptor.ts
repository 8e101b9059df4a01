// Puts the cause into the error of each call that fails for its connection, so that every command reports it alike.
import { connectivityState, InterceptingCall, type Interceptor, type StatusObject, status } from '@grpc/grpc-js';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { runningTimeout } from '../../daemon/lib/running-timeout.ts';
import { explainedKey, isExplained } from '../command-line/exit-codes.ts';
import {
  type Attempt,
  explainJoinPort,
  explainLostConnection,
  explainNoConnection,
  explainNoQuorum,
  explainRefusal,
} from './explain-connection.ts';
import type { UserChannel } from './user-channel.ts';

/** After this long without a connection, a probe decides whether to wait on: grpc-js would for minutes, or for ever. */
const probeAfterMs = 5000;
/** The calls that fail together, and those that are repeated at once, share one probe. */
const keepResultMs = 1000;

const connectionCodes = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED];

function withReport(ended: StatusObject, details: string | undefined, code: status = ended.code): StatusObject {
  if (details === undefined) return ended;
  const metadata = ended.metadata.clone();
  metadata.set(explainedKey, 'true');
  return { code, details, metadata };
}

export function explainingFailures(attempt: Attempt, channel: UserChannel): Interceptor {
  const isConnecting = (): boolean =>
    ![connectivityState.READY, connectivityState.SHUTDOWN].includes(channel.getConnectivityState(false));
  let probe: Promise<string | undefined> | undefined;
  const findCause = (): Promise<string | undefined> =>
    (probe ??= explainNoConnection(attempt)
      .catch((error: unknown) => `cannot connect, and cannot find out why: ${errorMessage(error)}`)
      .finally(() => setTimeout(() => (probe = undefined), keepResultMs).unref()));

  async function explain(ended: StatusObject, hasDeadline: boolean): Promise<StatusObject> {
    const { code, details } = ended;
    if (details === channel.localFailure) return withReport(ended, details);
    if (code === status.UNAUTHENTICATED) {
      attempt.user.source.onRefused?.();
      return withReport(ended, explainRefusal(attempt, details));
    }
    // Commands take UNIMPLEMENTED for an old server.
    if (code === status.UNIMPLEMENTED)
      return withReport(ended, await explainJoinPort(attempt, channel), status.UNKNOWN);
    if (!connectionCodes.includes(code)) return ended;
    if (isConnecting()) return withReport(ended, (await findCause()) ?? explainLostConnection(attempt));
    // A call with a deadline has no time for another.
    if (code === status.CANCELLED || hasDeadline) return ended;
    return withReport(ended, await explainNoQuorum(attempt, channel, details));
  }

  return (options, nextCall) => {
    const call = nextCall(options);
    let isOver = false;
    let givenUpFor: string | undefined;
    const giveUpIfHopeless = async (): Promise<void> => {
      const cause = isConnecting() ? await findCause() : undefined;
      if (cause === undefined || isOver || !isConnecting()) return;
      givenUpFor = cause;
      call.cancelWithStatus(status.UNAVAILABLE, cause);
    };
    const stopWaiting = isConnecting() ? runningTimeout(probeAfterMs, giveUpIfHopeless) : undefined;
    return new InterceptingCall(call, {
      cancel(next) {
        isOver = true;
        next();
      },
      start: (metadata, _, next) =>
        next(metadata, {
          onReceiveStatus(ended, deliver) {
            const needsCause = !isOver && givenUpFor === undefined && ended.code !== status.OK;
            isOver = true;
            stopWaiting?.();
            if (needsCause) explain(ended, options.deadline !== undefined).then(deliver, () => deliver(ended));
            else deliver(withReport(ended, givenUpFor));
          },
        }),
    });
  };
}

let lastTold: string | undefined;

/** For a command that repeats a call: says why it waits, once for each cause. */
export function tellWhyWaiting(error: unknown): void {
  if (!isExplained(error)) return;
  // The clock's reading is part of some causes.
  const cause = error.details.replace(/\d/g, '');
  if (cause !== lastTold) process.stderr.write(`balsactl: trying again: ${error.details}\n`);
  lastTold = cause;
}
