// The report on scheduled backups, for `balsactl status`, the console and the metrics.

import { Gauge } from 'prom-client';
import { keyOf } from '../../../apimachinery/object-key.ts';
import { formatTime } from '../../../apimachinery/time.ts';
import { type ComponentStatus, type Report, reported } from '../../../lib/components/component.ts';
import { inTurns } from '../../../lib/in-turns.ts';
import { metrics } from '../../../lib/metrics/metrics.ts';
import { localPathOf } from '../../directories/rules/volume.ts';
import { otherVolumeReason } from '../rules/backup-opt-out.ts';
import { type BackupState, type TaskName, taskNames } from '../rules/backup-state.ts';
import { contentWarnings } from './backup-contents.ts';
import { repositoryIsClosed, type Verdict } from './volume-backups.ts';

export interface BackupReport {
  readonly state: BackupState;
  /** This leader has not yet found out whether the repository opens. */
  readonly isOpening: boolean;
  readonly repositoryError: Report;
  readonly scheduleError: string | undefined;
  /** What an overdue prune waits for. */
  readonly overduePrune: string | undefined;
  readonly savesSnapshots: boolean;
  /** The cluster has agents, and the gateway cannot reach this kind of storage. */
  readonly agentsGetStorageKeys: boolean;
  readonly verdicts: readonly Verdict[];
  /** The claims that Balsa cannot back up, as `namespace/name`. */
  readonly unsupportedClaims: readonly string[];
}

const maxClaimsShown = 20;

const taskFailures: Readonly<Record<TaskName, string>> = {
  snapshot: "the cluster's snapshot is not in the repository",
  prune: 'old backups are not pruned',
  check: 'the repository has failed its check, and is not pruned until it passes',
  restore: 'a backup could not be restored in the weekly test',
};
const onExternalEtcd =
  "the repository gets no snapshot of an external etcd: back it up with etcdctl snapshot save, and keep a copy of a server's pki directory";

const passwordIsKnown =
  "release 0.3.0 gave agents this repository's password and the storage's credentials, which open all backups and the cluster's keys. Replace the credentials, and set a new repository with a new password: balsactl config set backup-config=<file>. The old file still restores the old backups";
const storageKeysAreShared =
  "trustAgents gives agents this storage's credentials, so a stolen agent could read and delete all backups, and take over the cluster. It is not needed for S3 with an access key, SFTP, a REST server or a directory, nor for B2, Azure or GCS if every server has rclone";

const row = (name: string, state: ComponentStatus['state'], report: Report): ComponentStatus => ({
  name,
  state,
  restarts: 0,
  ...reported(report),
});

function claimRows({ verdicts, repositoryError }: BackupReport): ComponentStatus[] {
  const rows = verdicts.flatMap(({ claim, volume, error, overdue }) => {
    // The repository's error has its own status row, and is not repeated for each volume.
    const failure =
      error === repositoryIsClosed ? (repositoryError ? undefined : 'the repository could not be opened') : error;
    const isOverdue = overdue && `the backup is overdue: ${overdue}`;
    // The error can quote what a hook has printed.
    const report = failure
      ? { cause: 'the backup failed', quoted: [failure, isOverdue].filter(Boolean).join('; ') }
      : overdue && { cause: 'the backup is overdue', quoted: overdue };
    return report ? [{ ...row(keyOf(claim), 'unhealthy', report), neededNode: localPathOf(volume)?.node }] : [];
  });
  const leftOut = rows.length - maxClaimsShown;
  const rest =
    leftOut > 0 ? [row('others', 'unhealthy', `the backups of ${leftOut} more claims have failed or are overdue`)] : [];
  const sorted = rows.sort((a, b) => a.name.localeCompare(b.name));
  return [...inTurns(sorted, ({ name }) => name.split('/')[0]).slice(0, maxClaimsShown), ...rest];
}

/**
 * Returns rows for claims whose last backup is a live copy, or that Balsa cannot back up. These rows do not make the
 * cluster unhealthy, because Balsa has done all that it can for these claims.
 */
function warningRows({ verdicts, unsupportedClaims }: BackupReport): ComponentStatus[] {
  const warned = verdicts.filter(({ warning }) => warning !== undefined);
  const rowOf = (name: string, claims: readonly string[], text: string): ComponentStatus[] => {
    const more = claims.length > maxClaimsShown ? ` and ${claims.length - maxClaimsShown} more` : '';
    const shown = claims.toSorted().slice(0, maxClaimsShown).join(', ');
    return claims.length === 0 ? [] : [row(name, 'running', `${shown}${more}: ${text}`)];
  };
  return [
    ...rowOf(
      'inconsistent',
      warned.map(({ claim }) => keyOf(claim)),
      `the last backup is a live copy: ${warned[0]?.warning}`,
    ).map((one) => ({
      ...one,
      kind: 'LiveCopy',
      cause: `a database was running during the last backup of ${warned.length} of the claims`,
    })),
    ...rowOf('not-backed-up', unsupportedClaims, otherVolumeReason),
  ];
}

/** Rows for backups that lack the application's data. That may be intended, so they do not make the cluster unhealthy. */
function contentRows({ verdicts }: BackupReport): ComponentStatus[] {
  const rows = verdicts.flatMap(({ claim, record }) => {
    const messages = contentWarnings(record.contents ?? {}, claim).map(({ message }) => message);
    return messages.length === 0 ? [] : [row(`${keyOf(claim)}/contents`, 'running', messages.join('; '))];
  });
  const leftOut = rows.length - maxClaimsShown;
  const rest = leftOut > 0 ? [row('contents', 'running', `the backups of ${leftOut} more claims lack data`)] : [];
  return [...rows.sort((a, b) => a.name.localeCompare(b.name)).slice(0, maxClaimsShown), ...rest];
}

function restoreTestRows({ state: { restore } }: BackupReport): ComponentStatus[] {
  const { lastRun, succeededAt, error } = restore ?? {};
  const { restored, skipped } = lastRun ?? {};
  if (error !== undefined || (succeededAt === undefined && skipped === undefined)) return [];
  const what =
    restored &&
    (restored.claim ? `backup ${restored.backup} of ${restored.claim}` : `the cluster's snapshot ${restored.backup}`);
  const when =
    succeededAt === undefined
      ? 'no restore has been proved'
      : `a restore was last proved at ${formatTime(new Date(succeededAt))}`;
  return [row('restore', 'running', `${when}${what ? `, with ${what}` : ''}${skipped ? `; ${skipped}` : ''}`)];
}

const protectionRows = ({ state, agentsGetStorageKeys }: BackupReport): ComponentStatus[] => [
  ...(state.isKnownToAgents ? [row('password', 'running', passwordIsKnown)] : []),
  ...(agentsGetStorageKeys ? [row('storage', 'running', storageKeysAreShared)] : []),
];

function taskProblem({ state, overduePrune }: BackupReport, task: TaskName): Report {
  const quoted = state[task]?.error ?? (task === 'prune' ? overduePrune : undefined);
  return quoted === undefined ? undefined : { cause: taskFailures[task], quoted };
}

/** The rows below the component `volume-backups`. */
export function backupStatuses(report: BackupReport): ComponentStatus[] {
  const { isOpening, repositoryError, scheduleError, savesSnapshots } = report;
  const errors = {
    repository: repositoryError,
    schedule: scheduleError && { cause: 'the backups cannot be scheduled', quoted: scheduleError },
    ...Object.fromEntries(taskNames.map((name) => [name, taskProblem(report, name)])),
  };
  return [
    ...(isOpening && repositoryError === undefined ? [row('repository', 'starting', '')] : []),
    ...Object.entries(errors).flatMap(([name, error]) => (error ? [row(name, 'unhealthy', error)] : [])),
    ...(savesSnapshots ? [] : [row('snapshot', 'running', onExternalEtcd)]),
    ...claimRows(report),
    ...contentRows(report),
    ...warningRows(report),
    ...protectionRows(report),
    ...restoreTestRows(report),
  ];
}

type Series = readonly (readonly [labels: Record<string, string>, value: number])[];

const ofClaims =
  (value: (verdict: Verdict) => number) =>
  ({ verdicts }: BackupReport): Series =>
    verdicts.map((verdict) => {
      const { namespace = '', name = '' } = verdict.claim.metadata;
      return [{ namespace, persistentvolumeclaim: name }, value(verdict)];
    });

const claimLabels = ['namespace', 'persistentvolumeclaim'];

const gauges: readonly { name: string; help: string; labelNames: string[]; series(report: BackupReport): Series }[] = [
  {
    name: 'balsa_volume_backup_last_success_timestamp_seconds',
    help: "When the claim's last backup ended; 0 if it has none.",
    labelNames: claimLabels,
    series: ofClaims(({ record }) => Date.parse(record.success?.finishedAt ?? '') / 1000 || 0),
  },
  {
    name: 'balsa_volume_backup_failed',
    help: "Whether the claim's last backup has failed.",
    labelNames: claimLabels,
    series: ofClaims(({ error }) => Number(error !== undefined)),
  },
  {
    name: 'balsa_volume_backup_overdue',
    help: "Whether the claim's backup is overdue.",
    labelNames: claimLabels,
    series: ofClaims(({ overdue }) => Number(overdue !== undefined)),
  },
  {
    name: 'balsa_volume_backup_inconsistent',
    help: "Whether a database may be damaged in the claim's last backup, unless the claim accepts live copies.",
    labelNames: claimLabels,
    series: ofClaims(({ warning }) => Number(warning !== undefined)),
  },
  {
    name: 'balsa_backup_task_last_success_timestamp_seconds',
    help: "When the cluster's snapshot was last saved to the backup repository, when that was pruned and checked, and when a restore from it was proved; 0 if never.",
    labelNames: ['task'],
    series: ({ state }) => taskNames.map((task) => [{ task }, (state[task]?.succeededAt ?? 0) / 1000]),
  },
  {
    name: 'balsa_backup_task_failed',
    help: "Whether the last attempt has failed to open, prune or check the backup repository, to restore from it, or to save the cluster's snapshot. An overdue prune counts as failed.",
    labelNames: ['task'],
    series: (report) => [
      [{ task: 'open' }, Number(report.repositoryError !== undefined)],
      ...taskNames.map((task) => [{ task }, Number(taskProblem(report, task) !== undefined)] as const),
    ],
  },
];

const reporters = new Set<() => BackupReport>();

for (const { series, help, ...gauge } of gauges)
  new Gauge({
    ...gauge,
    help: `${help} Only on the leader.`,
    registers: [metrics],
    collect() {
      this.reset();
      for (const report of reporters) for (const [labels, value] of series(report())) this.set(labels, value);
    },
  });

/** Publishes the metrics until the returned function is called. */
export function publishBackupMetrics(report: () => BackupReport): () => void {
  reporters.add(report);
  return () => void reporters.delete(report);
}
