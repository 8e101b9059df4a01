import { every } from '../../lib/periodic.ts';

const pollIntervalMs = 2000;

/**
 * Wraps `read`: if a call is slow and `mayHang()` is true, the wrapper returns the last result instead of waiting.
 * Writes to a hung disk occupy all of Node.js's I/O threads, so no file can be read, yet the Node's status must still
 * be sent to report that disk.
 */
export function orLastKnown<Args extends unknown[], Result>(
  read: (...args: Args) => Promise<Result>,
  mayHang: () => boolean,
): (...args: Args) => Promise<Result> {
  let last: { readonly result: Result } | undefined;
  let abandonedReads = 0;
  return (...args) =>
    new Promise((resolve, reject) => {
      if (abandonedReads > 0 && last !== undefined && mayHang()) return resolve(last.result);
      const reading = read(...args).then((result) => {
        last = { result };
        resolve(result);
      }, reject);
      const poll = every(pollIntervalMs, {}, () => {
        if (last === undefined || !mayHang()) return;
        void poll.stop();
        abandonedReads++;
        void reading.then(() => abandonedReads--);
        resolve(last.result);
      });
      void reading.then(poll.stop);
    });
}
