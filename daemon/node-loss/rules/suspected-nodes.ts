/** The nodes that do not answer the leader's own probes. The endpoint controllers read it, and the probes write it. */
export class SuspectedNodes {
  #names: ReadonlySet<string> = new Set();
  readonly #listeners = new Set<(nodeName: string) => void>();

  has(nodeName: string): boolean {
    return this.#names.has(nodeName);
  }

  set(nodeNames: Iterable<string>): void {
    const before = this.#names;
    this.#names = new Set(nodeNames);
    for (const name of new Set([...before, ...this.#names]))
      if (before.has(name) !== this.#names.has(name)) for (const listener of this.#listeners) listener(name);
  }

  /** Returns the function that ends the calls. */
  onChange(listener: (nodeName: string) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
