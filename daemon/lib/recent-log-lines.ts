/** Lines kept in memory for whoever asks later. */
const kept = 2000;

/** The last lines this process has logged, and those to come: what `balsactl daemon logs` reads where no journal is at hand. */
export class RecentLines {
  readonly #lines: string[] = [];
  readonly #listeners = new Set<(line: string) => void>();

  add(line: string): void {
    this.#lines.push(line);
    // Cut in portions: moving the whole array for each line would cost more than the line.
    if (this.#lines.length >= 2 * kept) this.#lines.splice(0, kept);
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
