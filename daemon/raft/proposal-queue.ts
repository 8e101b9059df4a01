import type { RaftNode } from './raft-node.ts';

/** Milliseconds a proposal or a read waits for a leader before it is given up: whoever asked has given up by then. */
export const timeoutMs = 7_000;

interface Waiting {
  readonly since: number;
  readonly datas: readonly Uint8Array[];
}

/** Commands on their way into the log. Those that wait go in together: one message to each follower and one fsync serve them all. */
export class ProposalQueue {
  readonly #node: RaftNode;
  #waiting: Waiting[] = [];

  constructor(node: RaftNode) {
    this.#node = node;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(datas: readonly Uint8Array[], now: number): void {
    this.#waiting.push({ since: now, datas });
  }

  /** Drops the commands whose callers have timed out. */
  expire(now: number): void {
    this.#waiting = this.#waiting.filter(({ since }) => now - since <= timeoutMs);
  }

  /** Proposes all that waits. What nobody can take now waits for a leader for a while. */
  propose(now: number): void {
    if (this.#waiting.length === 0) return;
    this.expire(now);
    const waiting = this.#waiting;
    this.#waiting = [];
    if (waiting.length === 0) return;
    const datas = waiting.length === 1 ? waiting[0]!.datas : waiting.flatMap((each) => each.datas);
    if (this.#node.propose(datas) !== undefined) this.#waiting = waiting;
  }
}
