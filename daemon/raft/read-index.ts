import type { Message } from './message.ts';

/** Everything up to `index` must be applied before the read `context` asks for is answered. */
export interface ReadState {
  readonly index: number;
  readonly context: string;
}

interface PendingRead {
  readonly request: Message;
  readonly index: number;
  readonly round: number;
}

/**
 * Reads that wait for a quorum to confirm that the leader which took them still leads. The leader numbers the rounds of its term
 * itself: a reader's context can arrive twice, and a late answer to the first round would then confirm the second.
 */
export class ReadIndexQueue {
  readonly #pending: PendingRead[] = [];
  /** The latest round that each member has answered. An answer counts for all earlier rounds too. */
  readonly #answered = new Map<number, number>();
  /** The latest round begun. */
  round = 0;

  get isEmpty(): boolean {
    return this.#pending.length === 0;
  }

  /** Begins a round. */
  add(index: number, request: Message): void {
    this.#pending.push({ request, index, round: ++this.round });
  }

  acknowledge(from: number, round: number): void {
    if (round > (this.#answered.get(from) ?? 0)) this.#answered.set(from, round);
  }

  /** Takes out the reads whose round a quorum has answered. */
  takeConfirmed(isQuorum: (members: ReadonlySet<number>) => boolean): readonly PendingRead[] {
    const waiting = this.#pending.findIndex(({ round }) => !isQuorum(this.#whoAnswered(round)));
    return this.#pending.splice(0, waiting < 0 ? this.#pending.length : waiting);
  }

  #whoAnswered(round: number): ReadonlySet<number> {
    const members = new Set<number>();
    for (const [id, answered] of this.#answered) if (answered >= round) members.add(id);
    return members;
  }
}
