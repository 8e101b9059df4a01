import { InFlight } from '../lib/in-flight.ts';
import type { Entry } from './message.ts';
import type { RaftNode } from './raft-node.ts';

/** Milliseconds a proposal or a read waits for a leader before it is given up: whoever asked has given up by then. */
export const timeoutMs = 7_000;

/** Returns the unique number that this member gave a command. 0: the command is another member's, or is not to be repeated. */
export type ProposalNumber = (data: Uint8Array) => number;

interface Proposal {
  readonly data: Uint8Array;
  readonly since: number;
  /** The term in which it was last proposed. */
  term: number;
}

/**
 * Commands on their way into the log. Those that wait go in together, so that one message to each
 * follower and one fsync serve them all.
 *
 * A write that is lost in an election is proposed again. A proposal enters the log in the term in
 * which it was made, or never, because leaders drop messages of an earlier
 * term. Terms do not decrease along the log. So a proposal that has not been applied before an
 * entry of a later term is lost for good, and proposing it again cannot apply it twice.
 *
 * A proposal times out instead if a snapshot may hold it, or if it is lost without an election.
 * Membership changes are never repeated, because their check of the quorum would be out of date.
 */
export class ProposalQueue {
  readonly #node: RaftNode;
  readonly #numberOf: ProposalNumber;
  #waiting: Proposal[] = [];
  /** Proposed and not applied yet, by number. Their terms are in ascending order. */
  readonly #proposed = new InFlight<number, Proposal>();
  #appliedTerm = 0;

  constructor(node: RaftNode, numberOf: ProposalNumber) {
    this.#node = node;
    this.#numberOf = numberOf;
  }

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  add(datas: readonly Uint8Array[], now: number): void {
    for (const data of datas) this.#waiting.push({ data, since: now, term: 0 });
  }

  /** Drops the commands whose callers have timed out. */
  expire(now: number): void {
    this.#waiting = this.#waiting.filter(({ since }) => now - since <= timeoutMs);
    this.#takeProposed(({ since }) => now - since > timeoutMs);
  }

  /** Proposes all that waits. What nobody can take now waits for a leader for a while. */
  propose(now: number): void {
    if (this.isEmpty) return;
    this.expire(now);
    if (this.isEmpty || this.#node.propose(this.#waiting.map(({ data }) => data)) !== undefined) return;
    for (const proposal of this.#waiting) {
      proposal.term = this.#node.raft.term;
      const number = this.#numberOf(proposal.data);
      if (number !== 0) this.#proposed.set(number, proposal);
    }
    this.#waiting = [];
  }

  /** Takes note of applied entries. Returns true if they show that proposals were lost, which then wait to be proposed again. */
  applied(entries: readonly Entry[]): boolean {
    for (const { type, data } of entries) {
      if (this.#proposed.size === 0) return false;
      if (type === 'normal' && data.length > 0) this.#proposed.take(this.#numberOf(data));
    }
    const term = entries.at(-1)?.term ?? 0;
    if (term <= this.#appliedTerm) return false;
    this.#appliedTerm = term;
    const lost = this.#takeProposed((proposal) => proposal.term < term);
    this.#waiting = [...lost, ...this.#waiting];
    return lost.length > 0;
  }

  /** A snapshot that ends in this term has replaced the state. It may hold proposals of terms up to that, so they are not repeated. */
  restored(term: number): void {
    this.#takeProposed((proposal) => proposal.term <= term);
  }

  #takeProposed(isDue: (proposal: Proposal) => boolean): Proposal[] {
    return [...this.#proposed.takeWhile(isDue)];
  }
}
