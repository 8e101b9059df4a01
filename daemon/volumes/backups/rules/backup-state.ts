// The progress of the scheduled backups. It is in the API, so the next leader goes on with it.
import { isApiError, unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { Schedule } from '../../../apimachinery/cron/schedule.ts';
import type { ConfigMap } from '../../../apimachinery/types/core-v1.ts';
import { configmaps } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';

export const stateKey = { namespace: 'kube-system', name: 'balsa-volume-backups' } as const;
export const deleteStateCommand = `kubectl delete configmap -n ${stateKey.namespace} ${stateKey.name}`;

export const taskNames = ['snapshot', 'prune', 'check', 'restore'] as const;
export type TaskName = (typeof taskNames)[number];

export interface RestoreTestResult {
  /** Absent if there was no backup, or no space for any. `claim` is absent for the cluster's snapshot. */
  readonly restored?: { readonly backup: string; readonly claim?: string };
  /** Why no volume was restored, although some have backups. */
  readonly skipped?: string | undefined;
}

export interface TaskState {
  /** The number of backup runs that have begun since the task's last successful attempt began. */
  readonly roundsBehind?: number;
  readonly succeededAt?: number | undefined;
  readonly successes?: number;
  readonly error?: string | undefined;
  /** The folders of the per-volume repositories that failed the check. Set only if the main repository has passed it. */
  readonly damaged?: readonly string[] | undefined;
  /** The namespaces whose users may request no backup until the overdue prune has run. */
  readonly blockedBy?: readonly string[] | undefined;
  /** The restore test's last run without an error, which may have found nothing to restore. */
  readonly lastRun?: RestoreTestResult & { readonly at: number; readonly round: number | undefined };
}

/** The stored progress of the scheduled backups. Times are milliseconds since the epoch. */
export interface BackupState extends Readonly<Partial<Record<TaskName, TaskState>>> {
  /**
   * Digests of the locations at which a repository has existed. If it is missing from one of them later, that is
   * reported as an error, and no new repository is created.
   */
  readonly locations?: readonly string[];
  /** restic's ID of the repository that the other fields describe. */
  readonly repository?: string;
  /** Release 0.3.0 has given agents the password of this repository. */
  readonly isKnownToAgents?: boolean;
  readonly firstRoundAt?: number;
  /** The start time of the current backup run, which is also its ID. */
  readonly round?: number;
  readonly previousRound?: number | undefined;
}

function stateOf(configMap: ConfigMap | undefined): BackupState {
  try {
    const state: BackupState = JSON.parse(configMap?.data?.['state'] ?? '{}');
    if (!Array.isArray(state.locations ?? []) || !Number.isFinite(state.round ?? 0)) throw new Error('wrong type');
    return state;
  } catch (cause) {
    throw new Error(`the record of the backups is damaged: run ${deleteStateCommand}`, { cause });
  }
}

export const readState = async (client: ApiClient): Promise<BackupState> =>
  stateOf(await unlessNotFound(client.get(configmaps, stateKey)));

export async function changeState(
  client: ApiClient,
  change: (state: BackupState) => BackupState,
): Promise<BackupState> {
  for (;;) {
    const stored = await unlessNotFound(client.get(configmaps, stateKey));
    const state = change(stateOf(stored));
    const data = { state: JSON.stringify(state) };
    try {
      if (stored === undefined) await client.create(configmaps, { metadata: { ...stateKey }, data });
      else if (stored.data?.['state'] !== data.state) await client.update(configmaps, { ...stored, data });
      return state;
    } catch (error) {
      if (!isApiError(error, 'Conflict') && !isApiError(error, 'AlreadyExists')) throw error;
    }
  }
}

export function withNewRun(state: BackupState, now: number): BackupState {
  const behind = (task: TaskState = {}): TaskState => ({ ...task, roundsBehind: (task.roundsBehind ?? 0) + 1 });
  const firstRoundAt = Math.min(state.firstRoundAt ?? now, now);
  return {
    ...state,
    firstRoundAt,
    round: now,
    previousRound: state.round,
    snapshot: behind(state.snapshot),
    prune: behind(state.prune),
  };
}

const graceLimits = { minMs: 60_000, maxMs: 6 * 3_600_000 };
/** The end of a backup is recorded in whole seconds. */
const roundingMs = 1000;

/**
 * Returns the time at which the next backup counts as overdue, if the last one was at `last`. That is its scheduled
 * time plus a grace time of one schedule period, clamped to `graceLimits`.
 *
 * While the cluster is switched off, no backup run begins. So if the last backup is of the previous run, the grace time
 * counts from the start of the current run.
 */
export function overdueAt(last: number, schedule: Schedule, { round, previousRound }: BackupState = {}): number {
  const due = schedule.next(last, last);
  if (due === undefined) return Number.POSITIVE_INFINITY;
  const periodMs = (schedule.next(due, last) ?? Number.POSITIVE_INFINITY) - due;
  const graceMs = Math.min(Math.max(periodMs, graceLimits.minMs), graceLimits.maxMs);

  const hasMissedNoRun = round !== undefined && previousRound !== undefined && last >= previousRound - roundingMs;
  return (hasMissedNoRun ? Math.max(due, round) : due) + graceMs;
}
