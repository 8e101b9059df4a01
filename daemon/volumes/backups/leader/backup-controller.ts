// The scheduled backups of --backup-config. A backup run opens the repository, backs up each volume, saves the
// cluster's snapshot, and prunes.

import { isNodeReady } from '../../../apimachinery/conditions.ts';
import { controlPlaneLabel } from '../../../apimachinery/node-roles.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { nodes, persistentvolumeclaims, persistentvolumes, pods } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { BackupScheduler, nextRunAt, pollMs } from '../../../client/backup-scheduler.ts';
import type { EventRecorder } from '../../../client/event-recorder.ts';
import type { Informer, SharedInformers } from '../../../client/informer.ts';
import type { BackupConfig } from '../../../config/backup-config.ts';
import type { Clock } from '../../../lib/clock.ts';
import type { Logger } from '../../../lib/logger.ts';
import { outcomesOf } from '../../operations/rules/operation.ts';
import { bypassesGateway } from '../restic/storage/backends.ts';
import { type BackupState, changeState, readState, withNewRun } from '../rules/backup-state.ts';
import { describeOverduePrune, isPruneOverdue, withPruneBlockers } from '../rules/overdue-prune.ts';
import { type BackupReport, publishBackupMetrics } from './backup-report.ts';
import { Maintenance } from './maintenance.ts';
import type { RepositoryActions } from './repository-actions.ts';
import { RepositoryOpener } from './repository-opener.ts';
import { VolumeBackups } from './volume-backups.ts';

/** The delay before a reconcile pass, so that a burst of changes causes only one pass. */
const batchMs = 100;

export interface BackupControllerOptions {
  readonly config: BackupConfig;
  readonly actions: RepositoryActions;
  readonly client: ApiClient;
  readonly informers: SharedInformers;
  readonly events: Pick<EventRecorder, 'event'>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Runs the scheduled backups, on the leader. */
export class BackupController {
  readonly #options: BackupControllerOptions;
  readonly #scheduler: BackupScheduler;
  readonly #informers: readonly Pick<Informer<unknown>, 'hasSynced'>[];
  readonly #hasAgents: () => boolean;
  readonly #opener: RepositoryOpener;
  readonly #volumes: VolumeBackups;
  readonly #maintenance: Maintenance;
  readonly #subscriptions: readonly (() => void)[];
  #state: BackupState | undefined;
  #endedTasks = 0;

  constructor(options: BackupControllerOptions) {
    const { config, informers, clock, logger } = options;
    this.#options = options;
    const pass = async (): Promise<number> => Math.max(batchMs, await this.#pass());
    this.#scheduler = new BackupScheduler({ name: 'volume_backups', pass, retryMs: 500, clock, logger });
    const wake = (): void => this.#scheduler.wake(batchMs);
    const volumes = informers.informer(persistentvolumes);
    const claims = informers.informer(persistentvolumeclaims);
    const allNodes = informers.informer(nodes);
    const allPods = informers.informer(pods);
    this.#informers = [volumes, claims, allNodes, allPods];
    this.#hasAgents = () =>
      allNodes.lister.list().some(({ metadata }) => metadata.labels?.[controlPlaneLabel] === undefined);
    const onTaskEnd = (): void => {
      this.#endedTasks++;
      wake();
    };
    this.#opener = new RepositoryOpener(options, onTaskEnd);
    this.#maintenance = new Maintenance(options, onTaskEnd);
    const listers = { volumes: volumes.lister, claims: claims.lister, nodes: allNodes.lister, pods: allPods.lister };
    this.#volumes = new VolumeBackups({ ...options, ...listers, schedule: config.schedule });
    const onVolume = (volume: PersistentVolume, old: PersistentVolume): void => {
      const [outcome] = outcomesOf(volume);
      const isNew = outcome?.id !== outcomesOf(old)[0]?.id;
      // After a failed backup, check that the repository still opens. If it does not, the backups of all other volumes
      // would fail too.
      if (isNew && outcome?.type === 'Backup' && outcome.error !== undefined) this.#opener.request();
      wake();
    };
    this.#subscriptions = [
      volumes.addHandler({ onAdd: wake, onUpdate: onVolume, onDelete: wake }),
      claims.addHandler({ onUpdate: wake }),
      allNodes.addHandler({ onUpdate: (node, old) => void (isNodeReady(node) !== isNodeReady(old) && wake()) }),
      publishBackupMetrics(() => this.report()),
    ];
    wake();
  }

  /** Stops scheduling. Backups that are in flight continue. */
  async stop(): Promise<void> {
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    await Promise.all([this.#scheduler.stop(), this.#opener.stop(), this.#maintenance.stop()]);
  }

  report(): BackupReport {
    const state = this.#state ?? {};
    return {
      state,
      isOpening: this.#opener.isFirstAttempt,
      repositoryError: this.#opener.problem,
      scheduleError: this.#scheduler.error,
      overduePrune: this.#overduePrune(state),
      savesSnapshots: this.#options.actions.saveSnapshot !== undefined,
      agentsGetStorageKeys: bypassesGateway(this.#options.config) && this.#hasAgents(),
      verdicts: this.#state === undefined ? [] : this.#volumes.verdicts(state),
      unsupportedClaims: this.#volumes.unsupportedClaims().map(keyOf),
    };
  }

  #overduePrune(state: BackupState): string | undefined {
    const isWaiting = !this.#maintenance.isPruning && !this.#opener.hasFailed;
    if (!isWaiting || !isPruneOverdue(state, this.#options.config.keep)) return undefined;
    return describeOverduePrune(state, this.#volumes.running());
  }

  /** Returns the time until the next pass. */
  async #pass(): Promise<number> {
    if (!this.#informers.every((informer) => informer.hasSynced())) return batchMs;
    const { client, config, clock } = this.#options;
    const opener = this.#opener;
    // If a background task ends during this pass, `state` is out of date. The pass then starts no backup or
    // maintenance, and the task's end triggers another pass.
    const endedTasks = this.#endedTasks;
    const isOutdated = (): boolean => endedTasks !== this.#endedTasks;
    let state = await readState(client);
    if (isOutdated()) return pollMs;
    const isRunDue = (of: BackupState): boolean => nextRunAt(of.round, config.schedule, clock.now()) <= clock.now();
    if (!opener.isFirstAttempt && isRunDue(state)) {
      const beginRun = (stored: BackupState): BackupState =>
        withPruneBlockers(withNewRun(stored, clock.now()), config.keep, this.#volumes.running());
      state = await changeState(client, (stored) => (isRunDue(stored) ? beginRun(stored) : stored));
      opener.request();
    }
    this.#state = state;
    opener.startIfRequested();
    if (opener.isFirstAttempt) return pollMs;
    const { isRunning, ready, nextRetryMs } = await this.#volumes.plan(state, opener.hasFailed);
    this.#volumes.reportOverdue(state);
    this.#volumes.reportContents(state);
    const waits = [
      nextRetryMs,
      opener.pauseMs || pollMs,
      nextRunAt(state.round, config.schedule, clock.now()) - clock.now(),
    ];
    if (opener.isPending || opener.hasFailed || isOutdated()) return Math.min(...waits);
    const mayOrder = this.#maintenance.startDue(state, { isRunning, isWaiting: ready.length > 0 });
    for (const group of mayOrder ? ready : [])
      if (!(await this.#volumes.order(group, state.round ?? 0))) waits.push(1000);
    return Math.min(...waits, this.#maintenance.pauseMs || pollMs);
  }
}
