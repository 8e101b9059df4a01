import { createWorkQueue, type WorkQueue, type WorkQueueOptions } from '../../../client/work-queue.ts';

const probeAgainMs = 1000;
const workers = 16;

export interface ProbeOptions extends WorkQueueOptions {
  /** Whether a standby says that it has lost this node. */
  readonly isSuspected: (node: string) => boolean;
  readonly probe: (node: string) => Promise<boolean>;
  readonly onChange: (node: string) => void;
}

/** Checks a standby's report that its primary is gone. This is up to ten seconds quicker than waiting for the primary's Lease. */
export class PrimaryProbes {
  readonly #answers = new Map<string, boolean | undefined>();
  readonly #queue: WorkQueue;

  constructor({ isSuspected, probe, onChange, ...options }: ProbeOptions) {
    this.#queue = createWorkQueue('volume_replication_probes', options);
    this.#queue.run(async (node) => {
      if (!isSuspected(node)) return void this.#answers.delete(node);
      const before = this.#answers.get(node);
      this.#answers.set(node, await probe(node));
      this.#queue.addAfter(node, probeAgainMs);
      if (this.#answers.get(node) !== before) onChange(node);
    }, workers);
  }

  /** Probes the node for as long as it is suspected. Undefined until the first probe has ended. */
  doesAnswer(node: string): boolean | undefined {
    if (!this.#answers.has(node)) {
      this.#answers.set(node, undefined);
      this.#queue.add(node);
    }
    return this.#answers.get(node);
  }

  stop(): Promise<void> {
    return this.#queue.shutDown();
  }
}
