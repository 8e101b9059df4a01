// Decides which problems to announce, and which to call off. It does no I/O.
import { maxProblemsPerNamespace, type StatusProblem } from '../../apimachinery/balsa/status-problem.ts';

/** A problem must last this long, and stay away this long. A rollout, a drain or an election is over sooner. */
export const holdMs = 75_000;
/** One observation without a problem does not begin its wait anew, or one that comes and goes would never be sent. */
const pauseMs = 45_000;
/** One fault can have several signs. News waits for one more observation if that adds to it. */
const gatherMs = 30_000;
/** What begins this soon after the loss of a node is taken for its consequence. */
const consequenceMs = 600_000;
const hourMs = 3_600_000;
/** Further problems of a namespace wait. Each announcement is followed by at most one all-clear. */
export const maxAnnouncementsPerHour = 5;

export interface OpenProblem extends StatusProblem {
  /** When it was first seen, in ms since the epoch. */
  readonly since: number;
  /** The lost node's problem whose message stands for this one. */
  readonly coveredBy?: string;
}

/** What the receiver has been told. It outlives the leader. */
export interface Ledger {
  readonly open: Readonly<Record<string, OpenProblem>>;
  /** By namespace: the times of the last hour's announcements. */
  readonly announced: Readonly<Record<string, readonly number[]>>;
}

export const emptyLedger: Ledger = { open: {}, announced: {} };

export interface Observation {
  readonly problems: readonly StatusProblem[];
  /** False if a part of the cluster could not be read: a problem that is not listed may then still exist. */
  readonly isComplete: boolean;
}

export interface Step {
  /** To be stored once the receiver has the news. */
  readonly ledger: Ledger;
  readonly began: readonly OpenProblem[];
  readonly ended: readonly OpenProblem[];
}

/** Remembers since when each problem has been there, or gone. `elapsed` is a monotonic time. */
export class ProblemTimes {
  #seenSince = new Map<string, number>();
  #lastSeen = new Map<string, number>();
  #goneSince = new Map<string, number>();

  step(ledger: Ledger, observation: Observation, elapsed: number, now: number): Step {
    const current = new Map(observation.problems.map((problem) => [problem.id, problem]));
    const gone = Object.values(ledger.open).filter((one) => !current.has(one.id) && isConclusive(observation, one));
    this.#goneSince = new Map(gone.map(({ id }) => [id, this.#goneSince.get(id) ?? elapsed]));
    this.#follow([...current.keys()], elapsed);
    const isTold = (id: string): boolean => Object.hasOwn(ledger.open, id) && ledger.open[id]!.coveredBy === undefined;
    const due = {
      gone: dueAmong([...this.#goneSince], elapsed),
      seen: dueAmong(
        [...this.#seenSince].filter(([id]) => current.has(id) && !isTold(id)),
        elapsed,
      ),
    };
    const ended = gone.filter(({ id }) => due.gone.has(id));

    const open = new Map(Object.entries(ledger.open).filter(([, one]) => !ended.includes(one)));
    const seen = [...current.values()].map(
      (problem): OpenProblem => ({
        ...problem,
        since: open.get(problem.id)?.since ?? Math.round(now - (elapsed - this.#seenSince.get(problem.id)!)),
      }),
    );
    const lostNodes = [...open.values(), ...seen].filter(({ isLostNode }) => isLostNode);
    const announced = recentAnnouncements(ledger, now);
    const began: OpenProblem[] = [];
    for (const problem of seen) {
      const { id, namespace } = problem;
      // No wait can end such a problem, and neither an earlier message nor a namespace's limit may hide its command.
      if (problem.needsDecision) {
        if (isTold(id) && ledger.open[id]!.next === problem.next) continue;
        open.set(id, problem);
        began.push(problem);
        continue;
      }

      if (!due.seen.has(id) || open.has(open.get(id)?.coveredBy ?? '')) continue;

      const coveredBy = lostNodes.find((node) => follows(problem, node))?.id;
      if (coveredBy !== undefined) {
        if (!open.has(id)) open.set(id, { ...problem, coveredBy });
        continue;
      }
      if (namespace !== undefined) {
        const times = announced.get(namespace) ?? [];
        if (times.length >= maxAnnouncementsPerHour) continue;
        announced.set(namespace, [...times, now]);
      }
      open.set(id, problem);
      began.push(problem);
    }
    return {
      ledger: { open: Object.fromEntries(open), announced: Object.fromEntries(announced) },
      began,
      ended: ended.filter(({ coveredBy }) => coveredBy === undefined),
    };
  }

  #follow(ids: readonly string[], elapsed: number): void {
    const paused = [...this.#lastSeen].filter(([, time]) => elapsed - time < pauseMs);
    this.#lastSeen = new Map([...paused, ...ids.map((id) => [id, elapsed] as const)]);
    this.#seenSince = new Map([...this.#lastSeen.keys()].map((id) => [id, this.#seenSince.get(id) ?? elapsed]));
  }
}

/** Returns the IDs whose state has lasted long enough, given the time since which each has been so. */
function dueAmong(since: readonly (readonly [string, number])[], elapsed: number): Set<string> {
  const lasting = (ms: number): string[] => since.filter(([, time]) => elapsed - time >= ms).map(([id]) => id);
  const isGathering = lasting(holdMs - gatherMs).length > lasting(holdMs).length;
  return new Set(lasting(isGathering ? holdMs + gatherMs : holdMs));
}

const follows = (problem: OpenProblem, node: OpenProblem): boolean =>
  problem.mayFollowLostNode === true &&
  problem.since > node.since - holdMs &&
  problem.since < node.since + consequenceMs;

/** In a namespace whose list is full, another problem may have taken this one's place. */
function isConclusive({ problems, isComplete }: Observation, { namespace }: StatusProblem): boolean {
  if (namespace === undefined) return isComplete;
  return isComplete && problems.filter((one) => one.namespace === namespace).length < maxProblemsPerNamespace;
}

function recentAnnouncements({ announced }: Ledger, now: number): Map<string, readonly number[]> {
  const recent = Object.entries(announced).map(
    ([namespace, times]) => [namespace, times.filter((time) => Math.abs(now - time) < hourMs)] as const,
  );
  return new Map(recent.filter(([, times]) => times.length > 0));
}
