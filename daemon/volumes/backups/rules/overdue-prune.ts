// Pruning needs a moment in which no backup runs, and a namespace's users can always have one running.
// So a prune that has missed two whole backup runs is reported, and those users have to wait for it.
import type { BackupState } from './backup-state.ts';

const toleratedRuns = 2;
const maxClaimsShown = 5;

/** The backup file's `keep`: everything, or the rules of retention. */
type Keep = 'all' | object;

export interface RunningBackup {
  readonly namespace: string;
  readonly claim: string;
  readonly isScheduled: boolean;
}

/** A failed prune, and a failed check that stops pruning, have their own reports, and no backup is to blame for them. */
export function isPruneOverdue({ prune = {}, check = {} }: BackupState, keep: Keep): boolean {
  const hasFailed = prune.error !== undefined || (check.error !== undefined && check.damaged === undefined);
  return keep !== 'all' && !hasFailed && (prune.roundsBehind ?? 0) > toleratedRuns;
}

/**
 * Records whose requested backups are in the way of an overdue prune. Each backup run replaces the list,
 * so that a namespace which was there by chance does not go on waiting for another's endless backup.
 */
export function withPruneBlockers(state: BackupState, keep: Keep, running: readonly RunningBackup[]): BackupState {
  const namespaces = new Set(running.filter(({ isScheduled }) => !isScheduled).map(({ namespace }) => namespace));
  const blockedBy = isPruneOverdue(state, keep) ? [...namespaces] : undefined;
  return { ...state, prune: { ...state.prune, blockedBy } };
}

export const mustWaitForPrune = (state: BackupState, keep: Keep, namespace: string): boolean =>
  isPruneOverdue(state, keep) && state.prune?.blockedBy?.includes(namespace) === true;

export function describeOverduePrune({ prune }: BackupState, running: readonly RunningBackup[]): string {
  const late = `pruning has had no turn in ${prune?.roundsBehind} backup runs`;
  if (running.length === 0) return `${late}: it waits for a restore, a weekly check or another restic to end`;

  const claims = running.slice(0, maxClaimsShown).map(({ namespace, claim }) => `${namespace}/${claim}`);
  const more = running.length > claims.length ? ` and ${running.length - claims.length} more` : '';
  return `${late}: it waits for the backups of ${claims.join(', ')}${more}. To end one: balsactl volume cancel <claim> -n <namespace>`;
}
