// Runs a table of components: starts them in order, restarts those that fail, and stops them in
// reverse. The manager is level-triggered. After every change, `#reconcile` compares what runs with
// what should run, so no sequence of events needs code of its own.
//
// These invariants hold:
// - A component starts only while all the enabled components that it needs are running.
// - A component stops before the components that it needs, and restarts when they restart.
// - A component's next start waits for the end of its previous stop. The exception is a start or a
//   stop that hangs, which is left behind after a timeout.
// - The errors of an instance that has been stopped never restart its successor.
//
// Errors and health checks find their component through the `owner` of its logger, because
// AsyncLocalStorage would slow every request.
import { type BackoffLimits, backoffMs } from '../backoff.ts';
import { errorMessage } from '../errors.ts';
import { type Logger, withOwner } from '../logger.ts';
import { reportUncaught } from '../uncaught-errors.ts';
import {
  type Component,
  type ComponentContext,
  type ComponentStatus,
  type ComponentTable,
  failureOf,
  type Report,
  reported,
  type UncaughtPolicy,
} from './component.ts';
import { ComponentInstance } from './instance.ts';
import type { Uncaught } from './owner.ts';

/** A component that has thrown keeps running until its restart. One that could not start is down, so it is tried more often. */
const backoffs = { running: { initialMs: 100, maxMs: 30_000 }, down: { initialMs: 100, maxMs: 5000 } };
/** A component that has run this long starts over with the shortest backoff. */
const stableMs = 60_000;

export interface ManagerOptions<Env> {
  readonly env: Env;
  readonly logger: Logger;
  /** The field of log lines that names the row: `part` within a component. Default: `component`. */
  readonly logField?: string;
  /** How long a stop waits for a start that ignores its signal. Default: 5 s. */
  readonly abortTimeoutMs?: number;
  /** How long a stop waits for a row that is fenced. Default: 5 s. */
  readonly fencedTimeoutMs?: number;
  readonly backoff?: BackoffLimits;
  /** A row whose first start fails with such an error is tried again, instead of failing the table. */
  readonly isTransient?: (error: unknown) => boolean;
  /** The policy for components that set none. Default: `restart`. */
  readonly onUncaught?: UncaughtPolicy;
}

export type StopTimeouts = (row: string) => number | undefined;

interface Row<Parts, Env> {
  readonly name: keyof Parts & string;
  readonly component: Component<Parts, Env, unknown>;
  readonly logger: Logger;
  readonly needs: readonly Row<Parts, Env>[];
  instance?: ComponentInstance | undefined;
  /** When `instance` finished starting. */
  runningSince?: number | undefined;
  /** The stops in flight that include this row. */
  stops: number;
  /** Set while a restart is scheduled. */
  timer?: NodeJS.Timeout | undefined;
  /** True from a failure until the component runs again. */
  hasFailed: boolean;
  failures: number;
  restarts: number;
  lastError?: unknown;
}

export class ComponentManager<Parts, Env> {
  readonly #options: ManagerOptions<Env>;
  readonly #rows: Row<Parts, Env>[] = [];
  /** The result of each component's last successful start. */
  readonly #values = new Map<keyof Parts, unknown>();
  /** Set until the table has started. */
  #starting: { resolve(): void; reject(error: unknown): void } | undefined;
  #stopping: Promise<void> | undefined;
  #isActive = false;

  constructor(table: ComponentTable<Parts, Env>, options: ManagerOptions<Env>) {
    this.#options = options;
    for (const name of Object.keys(table) as (keyof Parts & string)[]) {
      const component = table[name] as Component<Parts, Env, unknown>;
      const needs = (component.needs ?? []).map((need) => {
        const row = this.#rows.find((above) => above.name === need);
        if (row === undefined)
          throw new Error(`the component ${name} needs ${String(need)}, which is not above it in the table`);
        return row;
      });
      const logger = options.logger.child({ [options.logField ?? 'component']: name });
      const counts = { stops: 0, failures: 0, restarts: 0 };
      this.#rows.push({ name, component, logger, needs, ...counts, hasFailed: false });
    }
  }

  /** Resolves when all but the background rows run. If one fails or `signal` is aborted, stops the others and rejects. */
  async start(signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    const abort = (): void => this.#starting?.reject(signal?.reason);
    signal?.addEventListener('abort', abort);
    try {
      await new Promise<void>((resolve, reject) => {
        this.#starting = { resolve, reject };
        this.#isActive = true;
        this.#reconcile();
      });
    } catch (error) {
      await this.stop();
      throw error;
    } finally {
      signal?.removeEventListener('abort', abort);
    }
  }

  /**
   * `timeoutOf` is for a process that is about to exit. It is asked when a row's turn comes, and says after how many
   * milliseconds that row is left behind, so that the rows above it still stop in order.
   */
  stop(timeoutOf?: StopTimeouts): Promise<void> {
    this.#isActive = false;
    this.#starting?.reject(new Error('stopped while starting'));
    this.#stopping ??= this.#stopRows(this.#rows, timeoutOf);
    return this.#stopping;
  }

  /** Returns the result of a component's last start. */
  get<Name extends keyof Parts>(name: Name): Parts[Name] {
    if (!this.#values.has(name)) throw new Error(`the component ${String(name)} has not started`);
    return this.#values.get(name) as Parts[Name];
  }

  /** The enabled rows, each followed by its children as `<row>/<child>`. Only rows that are wanted run their checks. */
  status(isWanted: (row: string) => boolean = () => true): ComponentStatus[] {
    return this.#rows
      .filter((row) => isWanted(row.name) && this.#isEnabled(row))
      .flatMap((row) => {
        const { name, component, restarts } = row;
        const value = this.#values.get(name);
        const runs = row.runningSince !== undefined;
        const fault = runs ? component.health?.(value) : undefined;
        const problem = runs ? (component.advisoryHealth?.(value) ?? fault ?? row.instance?.ask('problem')) : undefined;
        const state = stateOf(row, problem);
        const isAdvisory = state === 'unhealthy' && stateOf(row, fault) === 'running';
        // The problem of a component that is still starting says what it waits for.
        const note = runs ? (component.warning?.(value) ?? row.instance?.ask('warning')) : row.instance?.ask('problem');
        const report = problem ?? note;
        const failure = typeof problem === 'string' ? row.instance?.ask('failure') : undefined;
        const said = report
          ? { ...reported(failure ?? report), message: reported(report).message }
          : lastErrorOf(row, state);
        // A running component's remark is no problem, and needs no cause.
        const isRemark = state === 'running' && typeof report === 'string';
        const children = (runs ? component.children?.(value) : undefined) ?? [];
        return [
          { name, state, restarts, ...(isRemark ? { message: report } : said), ...(isAdvisory && { isAdvisory }) },
          ...children.map((child) => ({ ...child, name: `${name}/${child.name}` })),
        ];
      });
  }

  #isEnabled({ component }: Row<Parts, Env>): boolean {
    return component.enabled?.(this.#options.env) ?? true;
  }

  /**
   * 1. Stop the rows that are no longer enabled, together with the rows that need them.
   * 2. Go down the table, and start each enabled row that is idle and whose needs are met.
   * 3. While the table starts for the first time, go no further than the first row that has not
   *    started yet, unless that row's mode is `parallel` or `background`.
   * 4. Once every row except the background rows has started, the table's start is complete.
   */
  #reconcile(): void {
    if (!this.#isActive) return;
    const isUp = (row: Row<Parts, Env>): boolean => row.runningSince !== undefined && row.stops === 0;
    const isIdle = (row: Row<Parts, Env>): boolean => row.instance === undefined && row.timer === undefined;
    const unwanted = this.#rows.filter((row) => !isIdle(row) && row.stops === 0 && !this.#isEnabled(row));
    if (unwanted.length > 0) void this.#stopRows(this.#withDependents(unwanted));

    let allStarted = true;
    for (const row of this.#rows.filter((each) => this.#isEnabled(each))) {
      const canStart = row.needs.every((need) => isUp(need) || !this.#isEnabled(need));
      if (canStart && isIdle(row) && row.stops === 0) this.#startRow(row);
      // A row that is enabled after the table has started holds up no other.
      if (this.#starting === undefined || this.#values.has(row.name) || row.component.mode === 'background') continue;
      if (row.component.mode !== 'parallel') return;
      allStarted = false;
    }
    if (!allStarted) return;
    this.#starting?.resolve();
    this.#starting = undefined;
  }

  /**
   * Starts one row. If the start fails:
   *
   * 1. A start that was cancelled is no failure.
   * 2. While the table itself is starting, the failure of a row's first start fails the whole
   *    table, so that a wrong option ends the process with its error. Background rows and transient
   *    errors are exempt.
   * 3. In every other case, undo what the start has done, and try again after a backoff.
   */
  #startRow(row: Row<Parts, Env>): void {
    const { name, component, logger } = row;
    const instance = new ComponentInstance(logger);
    row.instance = instance;
    const context: ComponentContext<Parts> = {
      logger: withOwner(logger, {
        healthChecks: instance.checks,
        onUncaught: (uncaught) => this.#onUncaught(row, instance, uncaught),
      }),
      signal: instance.signal,
      onStop: instance.onStop,
      restart: () => {
        if (!instance.signal.aborted) void this.#stopRows(this.#withDependents([row]));
      },
      restartOthers: (names) => {
        const rows = this.#rows.filter((other) => names.includes(other.name));
        if (!instance.signal.aborted) void this.#stopRows(this.#withDependents(rows));
      },
      reconcile: () => this.#reconcile(),
      later: (other) => () => this.get(other),
    };
    const needs = Object.fromEntries(
      row.needs.map((need) => [need.name, this.#isEnabled(need) ? this.#values.get(need.name) : undefined]),
    ) as Parts;
    instance
      .start(() => component.start(needs, { ...this.#options.env, ...context }))
      .then(
        (value) => {
          if (!instance.signal.aborted) this.#onStarted(row, value);
        },
        (err: unknown) => {
          if (instance.signal.aborted) logger.debug({ err }, 'the start of the component was cancelled');
          else if (
            component.mode !== 'background' &&
            !this.#values.has(name) &&
            this.#starting !== undefined &&
            !this.#options.isTransient?.(err)
          ) {
            this.#isActive = false;
            this.#starting?.reject(err);
          } else {
            void this.#stopRows([row]);
            this.#scheduleRestart(row, { err, origin: 'start' });
          }
        },
      );
  }

  #onStarted(row: Row<Parts, Env>, value: unknown): void {
    this.#values.set(row.name, value);
    row.runningSince = performance.now();
    if (row.hasFailed) {
      row.hasFailed = false;
      row.restarts++;
      row.logger.info('the component runs again');
    }
    this.#reconcile();
  }

  /**
   * Under the policy `restart`, a running component goes on until its backoff has passed, and then
   * restarts with the components that need it. Further errors in that time are only logged.
   */
  #onUncaught(row: Row<Parts, Env>, instance: ComponentInstance, uncaught: Uncaught): void {
    const { ignores, onUncaught = this.#options.onUncaught ?? 'restart' } = row.component;
    // An error from a stopped instance of the component does not count against the current one.
    const counts = !instance.signal.aborted && row.timer === undefined && ignores?.(uncaught.err) !== true;
    if (counts && onUncaught === 'restart' && row.runningSince !== undefined) {
      this.#scheduleRestart(row, uncaught);
      return;
    }
    row.logger.error(uncaught, 'uncaught error');
    if (!counts) return;
    row.lastError = uncaught.err;
    if (onUncaught === 'escalate') reportUncaught(this.#options.logger, uncaught);
  }

  #scheduleRestart(row: Row<Parts, Env>, failure: { readonly err: unknown; readonly origin: string }): void {
    forgetOldFailures(row);
    const limits = this.#options.backoff ?? backoffs[row.runningSince === undefined ? 'down' : 'running'];
    const delayMs = backoffMs(row.failures++, limits);
    row.hasFailed = true;
    row.lastError = failure.err;
    row.logger.error({ ...failure, delayMs }, 'the component has failed and will be restarted');
    row.timer = setTimeout(() => void this.#stopRows(this.#withDependents([row])), delayMs);
  }

  #withDependents(roots: readonly Row<Parts, Env>[]): Row<Parts, Env>[] {
    const found = new Set(roots);
    for (const row of this.#rows) if (row.needs.some((need) => found.has(need))) found.add(row);
    return this.#rows.filter((row) => found.has(row));
  }

  /** Stops `rows` in reverse, then starts those again that should run. */
  async #stopRows(rows: readonly Row<Parts, Env>[], timeoutOf?: StopTimeouts): Promise<void> {
    for (const row of rows) {
      row.stops++;
      clearTimeout(row.timer);
      row.timer = undefined;
    }
    for (const row of rows) row.instance?.abort();
    for (const row of rows.toReversed()) {
      const { instance, component } = row;
      if (instance === undefined) continue;
      row.logger.debug('stopping');
      const isFenced = rows.some(({ name }) => name === component.fencedBy);
      const timeoutMs = isFenced ? (this.#options.fencedTimeoutMs ?? 5000) : timeoutOf?.(row.name);
      const timer = timeoutMs === undefined ? undefined : setTimeout(() => instance.abandon(), timeoutMs);
      await instance.stop(this.#options.abortTimeoutMs ?? 5000);
      clearTimeout(timer);
      if (!row.hasFailed) forgetOldFailures(row);
      row.instance = undefined;
      row.runningSince = undefined;
    }
    for (const row of rows) row.stops--;
    this.#reconcile();
  }
}

function lastErrorOf<Parts, Env>(
  { lastError }: Row<Parts, Env>,
  state: string,
): Pick<ComponentStatus, 'message' | 'cause'> {
  if (lastError === undefined) return { message: '' };
  const { cause } = failureOf(state === 'failed' ? 'it cannot start' : 'it has had an error', lastError);
  return { message: errorMessage(lastError), ...(state !== 'running' && { cause }) };
}

function forgetOldFailures<Parts, Env>(row: Row<Parts, Env>): void {
  if (row.runningSince !== undefined && performance.now() - row.runningSince > stableMs) row.failures = 0;
}

function stateOf<Parts, Env>(row: Row<Parts, Env>, problem: Report): ComponentStatus['state'] {
  if (row.runningSince !== undefined && row.stops > 0) return 'stopping';
  if (row.runningSince !== undefined) return problem === undefined && !row.hasFailed ? 'running' : 'unhealthy';
  if (row.hasFailed) return 'failed';
  return row.instance === undefined ? 'waiting' : 'starting';
}
