/**
 * Observations in buckets, for code that runs with every request: no labels are looked up, and nothing is done for who reads
 * the metrics until they are read.
 */
export class Buckets {
  readonly #bounds: readonly number[];
  /** One count for each bound, then the count above the last bound, and then the sum. */
  readonly #counts: Float64Array;

  /** Upper bounds, rising. With `memory` one thread may observe and others read. */
  constructor(bounds: readonly number[], memory?: SharedArrayBuffer) {
    this.#bounds = bounds;
    this.#counts = memory === undefined ? new Float64Array(bounds.length + 2) : new Float64Array(memory);
  }

  static sharedMemory(bounds: readonly number[]): SharedArrayBuffer {
    return new SharedArrayBuffer((bounds.length + 2) * Float64Array.BYTES_PER_ELEMENT);
  }

  observe(value: number): void {
    let index = 0;
    while (index < this.#bounds.length && value > this.#bounds[index]!) index++;
    this.#counts[index]!++;
    this.#counts[this.#bounds.length + 1]! += value;
  }

  get count(): number {
    return this.#counts.subarray(0, -1).reduce((total, count) => total + count, 0);
  }

  /** `bound` is one of the upper bounds. */
  countAbove(bound: number): number {
    return this.#counts.subarray(this.#bounds.indexOf(bound) + 1, -1).reduce((total, count) => total + count, 0);
  }

  get sum(): number {
    return this.#counts.at(-1)!;
  }

  /** In the form of a histogram's samples. */
  samples(name: string, labels: Readonly<Record<string, string>>) {
    let total = 0;
    const buckets = [...this.#counts.subarray(0, -1)].map((count, index) => {
      total += count;
      const le = this.#bounds[index] ?? '+Inf';
      return { metricName: `${name}_bucket`, labels: { le, ...labels }, value: total };
    });
    return [
      ...buckets,
      { metricName: `${name}_sum`, labels, value: this.#counts.at(-1)! },
      { metricName: `${name}_count`, labels, value: total },
    ];
  }
}
