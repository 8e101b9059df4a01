// Decides when a failed helm runs again. A run that fails before it has changed the release, as for an unreachable repository, is
// simply retried. A later failure may have run hooks, such as a database migration, and each retry would run them again.
import { type HelmChart, helmcharts } from '../apimachinery/balsa/helm-chart.ts';
import type { ApiClient } from '../client/api-client.ts';
import { failedAnnotation } from './chart-claim.ts';
import { redeployCommand } from './chart-status.ts';
import type { ReleaseRecord } from './release-history.ts';

/** The failures of helm with the same inputs. They are an annotation of the HelmChart, so that a new leader does not begin again. */
export interface FailedRuns {
  readonly inputs: string;
  readonly count: number;
  /** The last run's error. */
  readonly error: string;
  readonly hasRunHooks: boolean;
  /** In milliseconds since the epoch. Undefined if helm does not run again. */
  readonly retryAt?: number | undefined;
}

export type Operation = 'install' | 'upgrade' | 'delete';

/** The pauses before the retries. Together they outlast the restart of a webhook or a database. */
const retryDelaysMs = [30_000, 90_000, 300_000];

/** helm's and the API's words for an object that is refused for what it is. */
const refusedObject = /Apply failed with \d+ conflict| is invalid: |denied the request|denied request/;
/** helm's words for a hook's Job or pod that has failed, which it does only after its own retries. */
const failedHook = /status: Failed|\bjob (\S+ )?failed|\bpod \S+ failed/i;

/** During an install, a hook may fail because another chart is not there yet. */
const isLasting = (operation: Operation, error: string): boolean =>
  refusedObject.test(error) || (operation !== 'install' && failedHook.test(error));

/** A record keeps the last run of every hook, so that of an uninstall also shows those of the install. */
const hasRunHooks = (operation: Operation, { hooks }: ReleaseRecord): boolean =>
  (hooks ?? []).some(({ events, last_run }) => last_run?.phase && events?.some((event) => event.endsWith(operation)));

export function failedRunsOf({ metadata }: HelmChart, inputs: string): FailedRuns | undefined {
  try {
    const runs: FailedRuns | null = JSON.parse(metadata.annotations?.[failedAnnotation] ?? 'null');
    return runs?.inputs === inputs ? runs : undefined;
  } catch {
    // An administrator has edited the annotation.
    return undefined;
  }
}

/**
 * Counts a run that has left `record` behind. After hooks and a lasting error, helm stops at once. After only one of the two, it gets
 * a few retries. Returns undefined if a retry does no harm and may succeed.
 */
export function withFailure(
  before: FailedRuns | undefined,
  run: {
    readonly inputs: string;
    readonly operation: Operation;
    readonly error: string;
    readonly record: ReleaseRecord;
  },
  now: number,
): FailedRuns | undefined {
  const { inputs, operation, error, record } = run;
  const [hooks, lasts] = [hasRunHooks(operation, record), isLasting(operation, error)];
  if (!hooks && !lasts) return undefined;
  const count = (before?.count ?? 0) + 1;
  const delayMs = hooks && lasts ? undefined : retryDelaysMs[count - 1];
  return { inputs, count, error, hasRunHooks: hooks, retryAt: delayMs === undefined ? undefined : now + delayMs };
}

export async function recordFailedRuns(client: ApiClient, chart: HelmChart, runs: FailedRuns): Promise<void> {
  const metadata = { uid: chart.metadata.uid, annotations: { [failedAnnotation]: JSON.stringify(runs) } };
  await client.patch(helmcharts, chart.metadata, { metadata }, { type: 'merge' });
}

/** Returns how long the next run must wait. Throws if there is none, with a message that says how to go on. */
export function waitBeforeRetry(chart: HelmChart, runs: FailedRuns, now: number): number {
  // Another leader's clock may have been ahead.
  if (runs.retryAt !== undefined)
    return runs.retryAt - now > retryDelaysMs.at(-1)! ? 0 : Math.max(0, runs.retryAt - now);

  const why = runs.hasRunHooks ? "each attempt runs the chart's hooks again" : `${runs.count} attempts have failed`;
  const remedy = chart.metadata.deletionTimestamp
    ? 'Use helm uninstall --no-hooks, or mend the cause and run'
    : 'Change the HelmChart, or mend the cause and run';
  throw new Error(`${runs.error}. Not retried: ${why}. ${remedy}: ${redeployCommand(chart)}`);
}
