// Decides which problems to announce, and which to call off. It does no I/O.
import { inTurns } from '../../lib/in-turns.ts';
import { own } from '../../lib/own-keys.ts';
import type { ProblemLevel } from '../finding.ts';
import { lostNodeKind, nextText, type Observation, type Problem, pressures, subjectText } from '../problem.ts';

/** A problem must last this long, and stay away this long. A rollout, a drain or an election is over sooner. */
export const holdMs = 75_000;
/** A cordoned machine may take this long to reboot, before the usual wait begins. */
const plannedWorkMs = 540_000;
/** A volume's writes may wait this long in a row during that work. An outage is then still sent within three minutes. */
const plannedSwitchMs = 45_000;
/** One observation without a problem does not begin its wait anew, or one that comes and goes would never be sent. */
const pauseMs = 45_000;
/** One fault can have several signs. News waits for one more observation if that adds to it. */
const gatherMs = 30_000;
/** What begins this soon after the loss of a node is taken for its consequence. */
const consequenceMs = 600_000;
const maxNamesLength = 300;
const hourMs = 3_600_000;
/** Further problems of a namespace wait. Each announcement is followed by at most one all-clear. */
export const maxAnnouncementsPerHour = 5;
/** A problem that begins this often in an hour is flapping, and must stay away for `flappingHoldMs`. */
const flappingCount = 3;
export const flappingHoldMs = 1_800_000;
/** Prometheus repeats the end of an alert for as long. */
const repeatEndMs = 900_000;

/** As much of a problem as may leave the cluster. It is stored, so a new field must be optional. */
export interface OpenProblem
  extends Pick<Problem, 'id' | 'summary' | 'namespace' | 'node' | 'rule' | 'mayFollowLostNode' | 'needsDecision'> {
  readonly cause?: string | undefined;
  readonly next: string;
  /** In ms since the epoch. */
  readonly since: number;
  readonly level?: ProblemLevel;
  readonly isWarning?: boolean;
  /** Also of a node that evicts its pods. */
  readonly isLostNode?: boolean;
  readonly isFlapping?: boolean;
  /** The cluster's ID when the problem began. A restore changes the ID, and an alert ends only under its own labels. */
  readonly cluster?: string;
  /** The application that is down, if it is one. */
  readonly application?: string | undefined;
  /** The applications that a lost node's message names. */
  readonly staysDown?: readonly string[];
  /** The lost node's problem whose message stands for this one. */
  readonly coveredBy?: string;
}

export type EndedProblem = OpenProblem & { readonly endedAt: number };

/** What the receiver has been told. It outlives the leader. */
export interface Ledger {
  readonly open: Readonly<Record<string, OpenProblem>>;
  /** The times of the last hour's announcements, by `budgetOf` and by `historyOf`. */
  readonly announced: Readonly<Record<string, readonly number[]>>;
  /** Recent ends, for a receiver to which they are repeated. */
  readonly ended: readonly EndedProblem[];
}

export const emptyLedger: Ledger = { open: {}, announced: {}, ended: [] };

export interface Changes {
  readonly began: readonly OpenProblem[];
  readonly ended: readonly OpenProblem[];
}

/** A namespace's warnings do not use up the messages for its outages. */
const budgetOf = ({ namespace, isWarning }: OpenProblem): string[] =>
  namespace === undefined ? [] : [isWarning ? `warnings:${namespace}` : namespace];
const historyOf = ({ id, isWarning }: OpenProblem): string => `${isWarning ? 'warning' : 'problem'}:${id}`;

/** The receiver has had a message of its own for this problem. */
export const isTold = ({ coveredBy }: OpenProblem): boolean => coveredBy === undefined;

/** Puts the cluster's own problems first, and then lets the namespaces take turns. */
export const inFairOrder = <T extends Pick<Problem, 'namespace'>>(items: readonly T[]): T[] => [
  ...items.filter(({ namespace }) => namespace === undefined),
  ...inTurns(items, ({ namespace }) => namespace).filter(({ namespace }) => namespace !== undefined),
];

/** Returns the ledger after `changes`. A problem that begins again, such as at another level, ends its earlier self. */
export function withChanges(ledger: Ledger, { began = [], ended = [] }: Partial<Changes>, now: number): Ledger {
  const open = new Map(Object.entries(ledger.open));
  const announced = new Map(Object.entries(ledger.announced));
  for (const { id } of ended) open.delete(id);
  const replaced = began.flatMap(({ id }) => open.get(id) ?? []);
  for (const problem of began) {
    open.set(problem.id, problem);
    for (const key of isTold(problem) ? [...budgetOf(problem), historyOf(problem)] : [])
      announced.set(key, [...(announced.get(key) ?? []), now].slice(-maxAnnouncementsPerHour));
  }

  const newlyEnded = [...ended, ...replaced].filter(isTold).map((problem) => ({ ...problem, endedAt: now }));
  return {
    open: Object.fromEntries(open),
    announced: Object.fromEntries(announced),
    ended: [...ledger.ended, ...newlyEnded],
  };
}

/**
 * A problem that is silenced is forgotten without an all-clear, so it is news again when its silence ends. Only a receiver
 * to which ends are repeated is told, or its alert would fire on. An outage that has become a silenced warning does end.
 */
function withoutSilenced(ledger: Ledger, silenced: readonly Problem[], now: number): Ledger {
  const keys = new Set(silenced.flatMap(timeKeys));
  return withChanges(ledger, { ended: Object.values(ledger.open).filter((one) => keys.has(timeKey(one))) }, now);
}

function withoutOldHistory({ open, announced, ended }: Ledger, now: number): Ledger {
  const recent = Object.entries(announced).map(
    ([key, times]) => [key, times.filter((time) => Math.abs(now - time) < hourMs)] as const,
  );
  return {
    open,
    announced: Object.fromEntries(recent.filter(([, times]) => times.length > 0)),
    ended: ended.filter(({ endedAt }) => Math.abs(now - endedAt) < repeatEndMs),
  };
}

/** Remembers since when each problem has been there, or gone. `elapsed` is a monotonic time. */
export class ProblemTimes {
  readonly #cluster: string;
  /** By `timeKeys`. */
  #seen = new Map<string, { readonly first: number; readonly last: number }>();
  #goneSince = new Map<string, number>();
  #plannedSince = new Map<string, number>();
  #switchingSince = new Map<string, number>();

  constructor(cluster: string) {
    this.#cluster = cluster;
  }

  /** Returns what is due to be sent, and the ledger with the changes that need no message. */
  step(stored: Ledger, observation: Observation, elapsed: number, now: number): Changes & { ledger: Ledger } {
    const ledger = withoutSilenced(withoutOldHistory(stored, now), observation.silenced ?? [], now);
    const problems = this.#withoutPlannedWork(observation.problems, ledger, elapsed);
    this.#follow(problems.flatMap(timeKeys), elapsed);
    const ended = this.#endedAmong(Object.values(ledger.open), observation, elapsed);

    const open = new Map(Object.entries(ledger.open).filter(([, one]) => !ended.includes(one)));
    const entries = problems.map((problem) => this.#entryOf(problem, open.get(problem.id), elapsed, now));
    const untold = entries
      .map((entry, index) => withApplications(entry, problems[index]!, entries))
      .filter((problem) => isNews(problem, open.get(problem.id)));
    const due = dueAmong(untold, (problem) => this.#ageOf(problem, elapsed));
    const { began, covered } = sortOut(untold, due, open, ledger.announced);

    return {
      ledger: withChanges(ledger, { began: covered, ended: ended.filter((one) => !isTold(one)) }, now),
      began,
      // A warning that follows an outage takes its place, since an all-clear would be untrue.
      ended: ended.filter((one) => isTold(one) && !began.some(({ id }) => id === one.id)),
    };
  }

  /**
   * Leaves out what the reboot of a cordoned node causes, for `plannedWorkMs`. A volume goes through other problems on
   * its way from one node's reboot to the next, so their wait begins anew each time.
   */
  #withoutPlannedWork(problems: readonly Problem[], { open }: Ledger, elapsed: number): Problem[] {
    const switching = problems.filter(({ planned }) => planned === 'switch');
    this.#switchingSince = new Map(switching.map(({ id }) => [id, this.#switchingSince.get(id) ?? elapsed]));
    const isExcused = ({ id, planned, staysDown = [] }: Problem): boolean =>
      planned !== undefined &&
      elapsed - (this.#switchingSince.get(id) ?? elapsed) < plannedSwitchMs &&
      staysDown.length === 0 &&
      own(open, id) === undefined;
    const known = problems.filter((problem) => isExcused(problem) || this.#plannedSince.has(problem.id));
    this.#plannedSince = new Map(known.map(({ id }) => [id, this.#plannedSince.get(id) ?? elapsed]));

    const recent = known.filter((one) => isExcused(one) && elapsed - this.#plannedSince.get(one.id)! < plannedWorkMs);
    for (const key of recent.flatMap(timeKeys)) this.#seen.delete(key);
    return problems.filter((problem) => !recent.includes(problem));
  }

  #endedAmong(open: readonly OpenProblem[], observation: Observation, elapsed: number): OpenProblem[] {
    const present = new Set(observation.problems.flatMap(timeKeys));
    const gone = open.filter((one) => !present.has(timeKey(one)) && !observation.mayHide(one));
    this.#goneSince = new Map(gone.map(({ id }) => [id, this.#goneSince.get(id) ?? elapsed]));
    const goneMs = ({ id }: OpenProblem): number => elapsed - this.#goneSince.get(id)!;
    const due = dueAmong(gone, goneMs);
    return gone.filter((one) => (one.isFlapping ? goneMs(one) >= flappingHoldMs : due.has(one.id)));
  }

  /** Names each field, so that no log and no user's text is ever stored or sent. */
  #entryOf(problem: Problem, earlier: OpenProblem | undefined, elapsed: number, now: number): OpenProblem {
    const { id, summary, cause, level, namespace, node, rule, mayFollowLostNode, needsDecision, since = 0 } = problem;
    const isWarning = level === 'will-break';
    const firstSeen = Math.round(now - this.#ageOf({ id, isWarning }, elapsed));
    const began = since > 0 && since < firstSeen ? since : firstSeen;
    return {
      id,
      summary,
      cause,
      next: nextText(problem.next),
      since: earlier !== undefined && Boolean(earlier.isWarning) === isWarning ? earlier.since : began,
      level,
      namespace,
      node,
      rule,
      mayFollowLostNode,
      needsDecision,
      isWarning,
      isLostNode: problem.kind === lostNodeKind || (namespace === undefined && pressures.has(problem.kind)),
      cluster: this.#cluster,
      application: level === 'down' && namespace !== undefined ? subjectText(problem.object) : undefined,
    };
  }

  #follow(keys: readonly string[], elapsed: number): void {
    for (const key of keys) this.#seen.set(key, { first: this.#seen.get(key)?.first ?? elapsed, last: elapsed });
    for (const [key, { last }] of this.#seen) if (elapsed - last >= pauseMs) this.#seen.delete(key);
  }

  #ageOf(problem: Pick<OpenProblem, 'id' | 'isWarning'>, elapsed: number): number {
    return elapsed - this.#seen.get(timeKey(problem))!.first;
  }
}

/** Decides which problems get a message now, and for which a lost node's message stands. The rest waits. */
function sortOut(
  untold: readonly OpenProblem[],
  due: ReadonlySet<string>,
  open: ReadonlyMap<string, OpenProblem>,
  announced: Ledger['announced'],
): { began: OpenProblem[]; covered: OpenProblem[] } {
  const lostNodes = [...open.values(), ...untold].filter(({ isLostNode }) => isLostNode);
  const began: OpenProblem[] = [];
  const covered: OpenProblem[] = [];
  const countOf = (key: string): number =>
    (own(announced, key)?.length ?? 0) + began.filter((other) => budgetOf(other).includes(key)).length;

  for (const problem of untold) {
    // No wait can end such a problem, and neither an earlier message nor a namespace's limit may hide its command.
    if (problem.needsDecision) {
      began.push(problem);
      continue;
    }
    const earlier = open.get(problem.id);
    const isStillCovered = open.has(earlier?.coveredBy ?? '') && Boolean(earlier?.isWarning) === problem.isWarning;
    if (!due.has(problem.id) || isStillCovered) continue;

    const node = earlier && isTold(earlier) ? undefined : lostNodes.find((one) => standsFor(one, problem));
    if (node !== undefined) covered.push({ ...problem, coveredBy: node.id });
    else if (budgetOf(problem).every((key) => countOf(key) < maxAnnouncementsPerHour))
      began.push({ ...problem, isFlapping: countOf(historyOf(problem)) + 1 >= flappingCount });
  }
  return { began, covered };
}

/** An outage has a wait of its own, also if it began as a warning. The warning lasts during the outage. */
const timeKey = ({ id, isWarning }: Pick<OpenProblem, 'id' | 'isWarning'>): string => (isWarning ? id : `down:${id}`);
const timeKeys = ({ id, level }: Problem): string[] => (level === 'down' ? [id, `down:${id}`] : [id]);

function isNews(problem: OpenProblem, earlier: OpenProblem | undefined): boolean {
  if (earlier === undefined || !isTold(earlier)) return true;
  if (problem.needsDecision) return problem.next !== earlier.next;
  return earlier.isWarning === true && !problem.isWarning;
}

/** Returns the IDs whose state has lasted long enough. A problem waits only for others of its own namespace. */
function dueAmong(problems: readonly OpenProblem[], ageOf: (problem: OpenProblem) => number): Set<string> {
  const due = [...Map.groupBy(problems, ({ namespace }) => namespace).values()].flatMap((group) => {
    const lasting = (ms: number): OpenProblem[] => group.filter((problem) => ageOf(problem) >= ms);
    const isGathering = lasting(holdMs - gatherMs).length > lasting(holdMs).length;
    return lasting(isGathering ? holdMs + gatherMs : holdMs);
  });
  return new Set(due.map(({ id }) => id));
}

const follows = (problem: OpenProblem, node: OpenProblem): boolean =>
  problem.mayFollowLostNode === true &&
  problem.since > node.since - holdMs &&
  problem.since < node.since + consequenceMs;

/** An application that the node's message does not name gets a message of its own. */
const standsFor = (node: OpenProblem, problem: OpenProblem): boolean =>
  follows(problem, node) &&
  (problem.application === undefined || node.staysDown?.includes(problem.application) === true);

/** Adds to a lost node as many of the applications that are down with it as its message has room for. */
function withApplications(node: OpenProblem, { staysDown = [] }: Problem, all: readonly OpenProblem[]): OpenProblem {
  if (!node.isLostNode) return node;
  const followers = inFairOrder(all.filter((one) => follows(one, node))).flatMap(
    ({ application }) => application ?? [],
  );
  const names = [...new Set([...inFairOrder(staysDown).map(subjectText), ...followers])];
  let length = 0;
  const named = names.filter((name) => {
    length += name.length + 2;
    return length <= maxNamesLength;
  });
  return {
    ...node,
    staysDown: named.length < names.length ? [...named, `${names.length - named.length} more`] : named,
  };
}
