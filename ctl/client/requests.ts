import { PassThrough } from 'node:stream';

export interface Requests<T> extends AsyncIterable<T> {
  write(request: T, done?: () => void): boolean;
  once(event: 'drain', listener: () => void): void;
  end(): void;
}

/** Returns the requests of a streaming call, beginning with `first`. The server sees their end only after `end`. */
export function requestsAfter<T>(first: T): Requests<T> {
  const requests = new PassThrough({ objectMode: true, highWaterMark: 1 });
  requests.write(first);
  return requests;
}
