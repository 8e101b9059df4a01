import { cacheBytes, textBytes } from './bounded-cache.ts';

/** Lines kept in memory for whoever asks later. */
const kept = 2000;
const maxBytes = cacheBytes.medium;

/** The last lines this process has logged, and those to come: what `balsactl daemon logs` reads where no journal is at hand. */
export class RecentLines {
  readonly #lines: string[] = [];
  #bytes = 0;
  readonly #listeners = new Set<(line: string) => void>();

  add(line: string): void {
    this.#lines.push(line);
    this.#bytes += textBytes(line);
    // Cut in portions: moving the whole array for each line would cost more than the line.
    while (this.#lines.length >= 2 * kept || (this.#bytes > maxBytes && this.#lines.length > 1))
      for (const cut of this.#lines.splice(0, this.#lines.length >> 1)) this.#bytes -= textBytes(cut);
    for (const listener of this.#listeners) listener(line);
  }

  last(count: number): readonly string[] {
    return count === 0 ? [] : this.#lines.slice(-Math.min(count, kept));
  }

  /** Calls back for each new line; returns what ends that. A listener must not log. */
  follow(listener: (line: string) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

export const recentLines = new RecentLines();

/** Lines a slow reader may be behind before the oldest of them are left out: memory is the daemon's, not the reader's. */
const mostBehind = 10_000;

export async function* readRecentLines(
  { follow, tailLines }: { readonly follow: boolean; readonly tailLines: number },
  signal: AbortSignal,
): AsyncIterable<Buffer> {
  let waiting = [...recentLines.last(tailLines)];
  let wake = (): void => {};
  const unfollow = follow
    ? recentLines.follow((line) => {
        if (waiting.length < mostBehind) waiting.push(line);
        wake();
      })
    : () => {};
  signal.addEventListener('abort', () => wake());
  try {
    while (!signal.aborted) {
      const lines = waiting;
      waiting = [];
      if (lines.length > 0) yield Buffer.from(lines.join(''));
      if (!follow) return;
      if (waiting.length > 0) continue;
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
    }
  } finally {
    unfollow();
  }
}
