import { backoffMs } from '../lib/backoff.ts';
import type { Clock } from '../lib/clock.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import type { Logger } from '../lib/logger.ts';
import { guarded } from '../lib/uncaught-errors.ts';
import type { Store } from '../store/store.ts';

const checkPeriodMs = 5000;
/** An ordinary change of leader must not take a server out of its load balancer. */
const reportAfterMs = 20_000;
/** Doubles each time, so that a slow start gets through, and a fault that all servers share moves the lead ever less often. */
const giveUpAfter = { initialMs: 60_000, maxMs: 3_600_000 };
/** A failure of the leader's other components does not justify interrupting these, unless their stop hangs. */
const essential: ReadonlySet<string> = new Set(['leader', 'scheduler', 'controllers']);

export interface LeaderWatchdogOptions {
  /** The leader's components. */
  readonly components: () => readonly ComponentStatus[];
  readonly store: Pick<Store, 'members'>;
  readonly memberId: bigint;
  readonly moveLeader: (member: bigint) => Promise<void>;
  /** Starts all of the leader's components again, behind a new fence. */
  readonly restart: () => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

const isEssential = ({ name, state }: ComponentStatus): boolean => essential.has(name) || state === 'stopping';

function describe(down: readonly ComponentStatus[]): string | undefined {
  const states = down.map(({ name, state, message }) => `${name} (${state === 'failed' ? message : state})`);
  return down.length === 0 ? undefined : `this server leads, but these do not run: ${states.join(', ')}`;
}

/** Reports a leader whose components do not run, and gives its lead to another server. */
export class LeaderWatchdog {
  readonly #options: LeaderWatchdogOptions;
  /** How long each component has been down. Checks are counted, so a pause of the process is not. */
  #downMs = new Map<string, number>();
  /** As of the last check. Reading the components' status asks this watchdog for its own. */
  #overdue: readonly ComponentStatus[] = [];
  #failingMs = 0;
  #giveUps = 0;
  /** Set while this server leads. */
  #term: { cancelTimer(): void } | undefined;

  constructor(options: LeaderWatchdogOptions) {
    this.#options = options;
  }

  /** The current problem, for `balsactl status`. */
  problem(): string | undefined {
    return describe(this.#overdue);
  }

  /** The problem that fails `/readyz`, if any. */
  essentialProblem(): string | undefined {
    return describe(this.#overdue.filter(isEssential));
  }

  /** To be called when this server gains the lead. */
  start(): void {
    if (this.#term !== undefined) return;
    const schedule = (): (() => void) =>
      this.#options.clock.after(
        checkPeriodMs,
        guarded(this.#options.logger, () => {
          term.cancelTimer = schedule();
          this.#check();
        }),
      );
    const term = { cancelTimer: schedule() };
    this.#term = term;
  }

  stop(): void {
    this.#term?.cancelTimer();
    this.#term = undefined;
    this.#downMs.clear();
    this.#overdue = [];
    this.#failingMs = 0;
  }

  #down(): ComponentStatus[] {
    return this.#options.components().filter(({ state }) => state !== 'running' && state !== 'unhealthy');
  }

  #check(): void {
    const { logger } = this.#options;
    const down = this.#down();
    this.#downMs = new Map(down.map(({ name }) => [name, (this.#downMs.get(name) ?? 0) + checkPeriodMs]));
    this.#overdue = down.filter(({ name }) => this.#downMs.get(name)! >= reportAfterMs);
    if ([...this.#downMs.values()].includes(reportAfterMs)) logger.error(this.problem());
    this.#failingMs = down.some(isEssential) ? this.#failingMs + checkPeriodMs : 0;
    if (this.#failingMs === 0) this.#giveUps = 0;
    if (this.#failingMs < backoffMs(this.#giveUps, giveUpAfter)) return;
    this.#failingMs = 0;
    this.#giveUps++;
    logger.error({ problem: describe(down) }, 'giving up the lead');
    this.#giveUp().catch((err: unknown) => logger.error({ err }, 'cannot give up the lead'));
  }

  async #giveUp(): Promise<void> {
    const { store, memberId, moveLeader, restart, logger } = this.#options;
    const term = this.#term;
    const voters = (await store.members()).filter(({ isLearner }) => !isLearner).sort((a, b) => (a.id < b.id ? -1 : 1));
    // In a ring, so that two broken servers do not keep the lead between them.
    const ring = [...voters.filter(({ id }) => id > memberId), ...voters.filter(({ id }) => id < memberId)];
    for (const { id, name } of ring) {
      if (this.#term === undefined) return;
      try {
        return await moveLeader(id);
      } catch (err) {
        logger.warn({ err, server: name }, 'the server did not take the lead');
      }
    }
    if (this.#term !== term || !this.#down().some(isEssential)) return;
    logger.warn('no other server takes the lead: restarting the scheduler and the controllers');
    restart();
  }
}
