// Tells the time by the server's clock. Objects and logs carry the cluster's times, and this machine's clock may be wrong.
import { InterceptingCall, type Interceptor } from '@grpc/grpc-js';

/** The Date header has whole seconds and arrives with a delay, so a smaller difference says nothing about the clocks. */
const toleranceMs = 5000;

let offsetMs = 0;

/** Compares this machine's clock with the Date header of each response. */
export const readingServerClock: Interceptor = (options, nextCall) =>
  new InterceptingCall(nextCall(options), {
    start: (metadata, _, next) =>
      next(metadata, {
        onReceiveMetadata(headers, deliver) {
          const differenceMs = Date.parse(String(headers.get('date')[0])) - Date.now();
          if (!Number.isNaN(differenceMs)) offsetMs = Math.abs(differenceMs) > toleranceMs ? differenceMs : 0;
          deliver(headers);
        },
      }),
  });

/** Converts a time of this machine's clock to the server's. Until a server has answered, the clocks count as equal. */
export const serverTime = (localMs: number = Date.now()): number => localMs + offsetMs;
