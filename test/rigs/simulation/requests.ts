import { timeoutMs } from '../../../daemon/raft/proposal-queue.ts';
import { SafetyViolation } from './invariants.ts';
import type { Operation } from './linearizability.ts';

/** An operation of a client, which goes on in the cluster after the client has given up. */
interface Request {
  readonly operation: Operation;
  readonly member: number;
  /** Simulated milliseconds. */
  readonly since: number;
  isOwed: boolean;
  /** Where a write is in the log, when it was first applied anywhere, and whether it took effect. */
  applied?: { readonly index: number; readonly moment: number; readonly result: boolean };
}

/** All operations of a schedule, by their value: checks that no write is applied twice, and knows which answers are missing. */
export class Requests {
  readonly #all = new Map<number, Request>();
  #moment = 0;

  /** The time of a history. No two events have the same. */
  moment(): number {
    return ++this.#moment;
  }

  add(operation: Operation, member: number, since: number): void {
    this.#all.set(operation.value, { operation, member, since, isOwed: true });
  }

  /** The operation is answered, or cannot be: its member has crashed, or has skipped entries for a snapshot. */
  settle(value: number): void {
    this.#all.get(value)!.isOwed = false;
  }

  applies(value: number, index: number, result: boolean): void {
    const request = this.#all.get(value)!;
    request.applied ??= { index, moment: this.moment(), result };
    if (request.applied.index === index) return;
    throw new SafetyViolation(`exactly once: write ${value} is applied at ${request.applied.index} and at ${index}`);
  }

  /** Describes an operation that one of these members still has to answer, and has not timed out. */
  unanswered(members: readonly number[], now: number): string | undefined {
    for (const { operation, member, since, isOwed } of this.#all.values()) {
      if (isOwed && now - since < timeoutMs && members.includes(member))
        return `${operation.kind} ${operation.value} at member ${member}`;
    }
    return undefined;
  }

  /** What clients saw. A write whose client gave up counts at the moment when it was first applied, or not at all. */
  history(): Operation[] {
    return [...this.#all.values()].flatMap(({ operation, applied }) => {
      if (operation.completed !== undefined) return [operation];
      if (applied === undefined) return [];
      return [{ ...operation, invoked: applied.moment, completed: applied.moment, result: applied.result }];
    });
  }
}
