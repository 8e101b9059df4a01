// Decides when the cluster's snapshot is saved, and when the repository is pruned and checked, and when a restore is tested.
import { errorMessage } from '../../../lib/errors.ts';
import { isResticError } from '../restic/errors.ts';
import { type BackupState, changeState, stateKey, type TaskName, type TaskState } from '../rules/backup-state.ts';
import type { BackupControllerOptions } from './backup-controller.ts';
import { VolumeRepositoriesFailed } from './each-repository.ts';
import { Task } from './task.ts';

const [minuteMs, hourMs] = [60_000, 3_600_000];

const tasks = {
  snapshot: { reason: 'SnapshotFailed', timeoutMs: hourMs, retry: { initialMs: 15_000, maxMs: hourMs } },
  prune: { reason: 'PruneFailed', timeoutMs: 6 * hourMs, retry: { initialMs: 15_000, maxMs: hourMs } },
  check: { reason: 'CheckFailed', timeoutMs: 24 * hourMs, retry: { initialMs: minuteMs, maxMs: 12 * hourMs } },
  restore: { reason: 'RestoreTestFailed', timeoutMs: 24 * hourMs, retry: { initialMs: minuteMs, maxMs: 12 * hourMs } },
} as const;

const checkIntervalMs = 7 * 24 * hourMs;
/** Each check reads one of this many parts of the repository's data, and the next check reads the next part. */
const checkParts = 10;
/** The longest that a slow volume may delay the cluster's snapshot. */
const maxSnapshotDelayMs = 15 * minuteMs;
/**
 * A restore or another cluster may hold a lock on the repository. So a prune that finds it locked is reported as failed
 * only after more than this many attempts in a row, which take about an hour.
 */
const toleratedLockedRuns = 8;

type Options = Pick<BackupControllerOptions, 'config' | 'actions' | 'client' | 'events' | 'clock' | 'logger'>;

/**
 * The restore test is due each week, and after a failure. If the last test found no volume backup to restore, it is
 * also due in each new backup run.
 */
function isRestoreTestDue({ restore: { lastRun, error } = {}, round }: BackupState, now: number): boolean {
  if (lastRun === undefined || error !== undefined || Math.abs(now - lastRun.at) >= checkIntervalMs) return true;
  return lastRun.restored?.claim === undefined && lastRun.skipped === undefined && lastRun.round !== round;
}

export class Maintenance {
  readonly #options: Options;
  readonly #tasks: Readonly<Record<TaskName, Task>>;

  constructor(options: Options, onEnd: () => void) {
    this.#options = options;
    const task = (name: TaskName): Task => new Task(tasks[name], options.clock, onEnd);
    this.#tasks = { snapshot: task('snapshot'), prune: task('prune'), check: task('check'), restore: task('restore') };
  }

  get isPruning(): boolean {
    return this.#tasks.prune.isRunning;
  }

  /** The time until the next retry; 0 if none waits. */
  get pauseMs(): number {
    const pauses = Object.values(this.#tasks).flatMap(({ pauseMs }) => pauseMs || []);
    return pauses.length === 0 ? 0 : Math.min(...pauses);
  }

  /**
   * Starts the maintenance tasks that are due. Returns whether backups may start. They may not while a prune runs or is
   * about to start, because pruning locks the repository exclusively.
   */
  startDue(state: BackupState, backups: { readonly isRunning: boolean; readonly isWaiting: boolean }): boolean {
    const { config, actions, clock } = this.#options;
    const { snapshot, prune, check, restore } = this.#tasks;
    if (prune.isRunning) return false;
    const { keep } = config;
    const { saveSnapshot } = actions;
    const isRunOver = !backups.isRunning && !backups.isWaiting;
    const snapshotsBehind = saveSnapshot === undefined ? 0 : (state.snapshot?.roundsBehind ?? 0);
    const prunesBehind = state.prune?.roundsBehind ?? 0;
    // Pruning a damaged repository could remove what a repair needs.
    const { succeededAt = Number.NEGATIVE_INFINITY, successes = 0, error, damaged } = state.check ?? {};
    const isRead = backups.isRunning || check.isRunning || restore.isRunning;
    const canPrune = prune.canStart && !isRead && (error === undefined || damaged !== undefined);
    const isPruneNext = prunesBehind > snapshotsBehind || snapshot.pauseMs > 0;
    // Pruning normally waits for the end of the backup run. If it is more than one run behind, as when runs overlap, it
    // starts between two backups instead.
    if (keep !== 'all' && canPrune && isPruneNext && prunesBehind > (isRunOver ? 0 : 1)) {
      if (!snapshot.isRunning) this.#start('prune', state, (signal) => actions.prune(keep, signal, damaged));
      return false;
    }
    const isSnapshotLate = snapshotsBehind > 1 || clock.now() - (state.round ?? 0) >= maxSnapshotDelayMs;
    if (saveSnapshot !== undefined && snapshotsBehind > 0 && (isRunOver || isSnapshotLate))
      this.#start('snapshot', state, saveSnapshot);
    const isCheckDue = error !== undefined || Math.abs(clock.now() - succeededAt) >= checkIntervalMs;
    const isQuiet = !snapshot.isRunning && (isRunOver || state.snapshot?.roundsBehind === 0 || prunesBehind > 1);
    if (isCheckDue && isQuiet && !restore.isRunning)
      this.#start('check', state, (signal) => actions.check(`${(successes % checkParts) + 1}/${checkParts}`, signal));
    if (isQuiet && !check.isRunning && isRestoreTestDue(state, clock.now())) this.#startRestoreTest(state);
    return true;
  }

  #startRestoreTest(state: BackupState): void {
    const { actions, client, clock } = this.#options;
    const { successes = 0, succeededAt } = state.restore ?? {};
    const work = async (signal: AbortSignal) => {
      // Whether agents know the repository's password is checked as part of the restore test. Both need a list of all
      // backups, and the first restore test runs right after an upgrade.
      if (await actions.isKnownToAgents(signal))
        await changeState(client, (now) =>
          now.repository === state.repository ? { ...now, isKnownToAgents: true } : now,
        );
      return actions.testRestore(successes, signal);
    };
    this.#start('restore', state, work, (result) => ({
      lastRun: { ...result, at: clock.now(), round: state.round },
      ...(result.restored === undefined && { succeededAt }),
    }));
  }

  async stop(): Promise<void> {
    await Promise.all(Object.values(this.#tasks).map((task) => task.stop()));
  }

  /**
   * Starts a task, and records its result in the stored state. After a success, `stateAfter` returns the fields to
   * record in addition to the time and the count of successes.
   */
  #start<T>(
    name: TaskName,
    before: BackupState,
    work: (signal: AbortSignal) => Promise<T>,
    stateAfter?: (result: T) => TaskState,
  ): void {
    const { client, events, clock, logger } = this.#options;
    const record = (change: (task: TaskState) => TaskState): Promise<unknown> =>
      changeState(client, (state) =>
        state.repository === before.repository ? { ...state, [name]: change(state[name] ?? {}) } : state,
      );
    this.#tasks[name].start(
      async (signal) => {
        const result = await work(signal);
        await record(({ roundsBehind = 0, successes = 0 }) => ({
          roundsBehind: Math.max(0, roundsBehind - (before[name]?.roundsBehind ?? 0)),
          succeededAt: clock.now(),
          successes: successes + 1,
          ...stateAfter?.(result),
        }));
      },
      async (err, failures) => {
        if (name === 'prune' && isResticError(err, 'Locked') && failures <= toleratedLockedRuns) return;
        const error = errorMessage(err);
        logger.error({ err, task: name }, 'a task on the backup repository has failed');
        events.event({ apiVersion: 'v1', kind: 'ConfigMap', ...stateKey }, 'Warning', tasks[name].reason, error);
        await record((task) => ({
          ...task,
          error,
          damaged: err instanceof VolumeRepositoriesFailed && name === 'check' ? err.folders : undefined,
        })).catch((err: unknown) => logger.error({ err }, 'cannot record the failure'));
      },
    );
  }
}
