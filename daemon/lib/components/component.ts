import { errorMessage } from '../errors.ts';
import type { Logger } from '../logger.ts';

export interface Stoppable {
  stop(): Promise<void> | void;
}

export type UncaughtPolicy = 'restart' | 'escalate' | 'report';

/** The context that the manager gives to one start of a component. */
export interface ComponentContext<Parts> {
  /** Its `owner` is this component. Code that is given another logger does not report to this component. */
  readonly logger: Logger;
  /** Aborted when this component is about to be stopped, before any other is. A start that waits should reject then. */
  readonly signal: AbortSignal;
  /** Runs `stop` when the component stops or its start fails; the last one added runs first. */
  onStop(stop: () => unknown): void;
  /** Restarts this component and those that need it. */
  restart(): void;
  /** Restarts these components and those that need them, and starts those that have become enabled. */
  restartOthers(names: readonly string[]): void;
  /** Has the manager look at `enabled` of every component again. */
  reconcile(): void;
  /** For parts that refer to each other: returns a getter for one further down the table. It throws before that one has started. */
  later<Name extends keyof Parts>(name: Name): () => Parts[Name];
}

/** What a component reports. A plain string stands for a `cause` alone. */
export interface ComponentProblem {
  /** One word, by which daemon/health/rules/components.ts finds the summary and the next step. A warning with a kind will break. */
  readonly kind?: string | undefined;
  /** In Balsa's own words, because notifications carry it. */
  readonly cause: string;
  /** A log, a program's output or a user's text, any of which may hold a Secret. Only `message` shows it. */
  readonly quoted?: string | undefined;
}

export type Report = string | ComponentProblem | undefined;

export const warningOf = (kind: string, cause: string | undefined): Report => cause && { kind, cause };

/** An error whose message quotes a log after Balsa's own words. */
export class QuotingError extends Error {
  readonly ownWords: string;

  constructor(ownWords: string, message: string) {
    super(message);
    this.ownWords = ownWords;
  }
}

/** Only the error of a system call is known to quote nothing: others may hold a program's output, or a webhook's answer. */
export function failureOf(what: string, error: unknown): ComponentProblem {
  if (error instanceof Error && 'syscall' in error) return { cause: `${what}: ${error.message}` };
  return { cause: error instanceof QuotingError ? `${what} (${error.ownWords})` : what, quoted: errorMessage(error) };
}

/** Returns the fields of a status for what a component has reported. */
export function reported(report: Report): Pick<ComponentStatus, 'message' | 'kind' | 'cause'> {
  if (!report) return { message: '' };
  const { kind, cause, quoted }: ComponentProblem = typeof report === 'string' ? { cause: report } : report;
  return { message: quoted ? `${cause}: ${quoted}` : cause, cause, ...(kind && { kind }) };
}

export interface ComponentStatus {
  readonly name: string;
  /** `unhealthy`: it runs, but reports a problem or has thrown and is due to restart. `failed`: it is down after an error. */
  readonly state: 'waiting' | 'starting' | 'running' | 'unhealthy' | 'stopping' | 'failed';
  readonly restarts: number;
  /** The problem, or else a warning or the last error; empty if there never was one. */
  readonly message: string;
  /** Those of its `ComponentProblem`. */
  readonly kind?: string | undefined;
  readonly cause?: string | undefined;
  /** Another node that its work needs, and whose loss would explain the problem. */
  readonly neededNode?: string | undefined;
  /** If set, the component is unhealthy only by `advisoryHealth`, or by what its loops, hooks, informers and supervisors report. */
  readonly isAdvisory?: true;
  /** It runs on whichever server leads. */
  readonly isOfLeader?: true;
}

/**
 * One row of a component table. `Parts` maps the table's names to what their starts return; `Env` is what all its rows are given.
 */
export interface Component<Parts, Env, Value, Needs extends keyof Parts = keyof Parts> {
  /** Rows above this one whose values it uses. It stops before them, and restarts with them. A disabled one's value is undefined. */
  readonly needs?: readonly Needs[];
  /** Default: always. */
  readonly enabled?: (env: Env) => boolean;
  /**
   * By default a row starts when the rows above it have. The rows below do not wait for a `parallel` one. Nothing waits for a
   * `background` one, and if its start fails, it is tried again instead of failing the table's start.
   */
  readonly mode?: 'parallel' | 'background';
  /**
   * A row without which this one can do no harm. When both are stopped, a start or stop of this one that hangs is left behind.
   */
  readonly fencedBy?: keyof Parts;
  /**
   * The reaction to an error that is caught with the row's logger. `restart`: the row restarts, with those that need
   * it. `escalate`: the component that owns this table gets the error. `report`: it is only logged and shown in the
   * status. Default: the manager's.
   */
  readonly onUncaught?: UncaughtPolicy;
  /** Uncaught errors that say nothing about the component's state. */
  readonly ignores?: (error: unknown) => boolean;
  /** If the value has a `stop` method, the manager calls it. */
  readonly start: (
    needs: Pick<Parts, NoInfer<Needs>>,
    context: Env & ComponentContext<Parts>,
  ) => Value | Promise<Value>;
  /** Returns what is wrong with the running component, beyond what its loops, informers and supervisors report. */
  health?(value: Value): Report;
  /** Like `health`, but it stops no upgrade: for a check that an earlier release lacks, whose fault may be older than the upgrade. */
  advisoryHealth?(value: Value): Report;
  /** Returns what will soon be wrong. The component counts as running. */
  warning?(value: Value): Report;
  /** For a component that has a table of its own. */
  children?(value: Value): readonly ComponentStatus[];
}

/** The rows by name, in the order of their start. One whose value no other needs has no entry in `Parts`. */
export type ComponentTable<Parts, Env> = { readonly [Name in keyof Parts]: Component<Parts, Env, Parts[Name]> } & {
  readonly [name: string]: Component<Parts, Env, unknown>;
};

/** Returns a function for writing rows, with which the compiler checks that a start uses only what its row needs. */
export const componentsOf =
  <Parts, Env>() =>
  <Value, Needs extends keyof Parts = never>(row: Component<Parts, Env, Value, Needs>): Component<Parts, Env, Value> =>
    row;
