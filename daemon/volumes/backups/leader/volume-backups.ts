// Requests each volume's backup in a backup run, and tracks the results.

import { isApiError } from '../../../apimachinery/api-error.ts';
import { isNodeReady } from '../../../apimachinery/conditions.ts';
import type { Schedule } from '../../../apimachinery/cron/schedule.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import { timeOf } from '../../../apimachinery/time.ts';
import type { Node, PersistentVolume, PersistentVolumeClaim, Pod } from '../../../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { EventRecorder } from '../../../client/event-recorder.ts';
import type { Lister } from '../../../client/informer.ts';
import { backoffMs } from '../../../lib/backoff.ts';
import type { Clock } from '../../../lib/clock.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { isMissing, isUnmade, localPathOf } from '../../directories/rules/volume.ts';
import { describeOperation, fillsNewVolume, operationOf, outcomesOf } from '../../operations/rules/operation.ts';
import { changeVolume, requestOperation } from '../../operations/rules/operation-writes.ts';
import { clockToleranceMs } from '../restic/backup-order.ts';
import { scheduleUser } from '../restic/backups.ts';
import { claimsAtOneMoment, consistencyOf } from '../rules/backup-consistency.ts';
import { optsOutOfBackups } from '../rules/backup-opt-out.ts';
import { backupRequestFor } from '../rules/backup-ownership.ts';
import { type BackupState, overdueAt } from '../rules/backup-state.ts';
import type { RunningBackup } from '../rules/overdue-prune.ts';
import { claimsExcludedBy } from '../rules/velero-excludes.ts';
import { contentWarnings } from './backup-contents.ts';
import { operationIdFor, recordOf, type VolumeRecord, withRecord } from './volume-record.ts';

const retryLimits = { initialMs: 15_000, maxMs: 3_600_000 };
/** A backup that makes no progress for this long, as on a hung disk, does not hold up the other volumes of its node. */
const stalledAfterMs = 600_000;
/**
 * A node runs one scheduled backup at a time, but a namespace's users can make theirs slow, by hooks or by their files. So other
 * namespaces on the node wait for a backup only until it has made no progress for `withoutProgress`, or has run for `inAll`.
 */
const turnMs = { withoutProgress: 30_000, inAll: 600_000 };
/** This message is shown to a namespace's users, so it leaves out the cause of the error. */
export const repositoryIsClosed = 'the backup repository cannot be opened: balsactl status says why';

export interface VolumeBackupsOptions {
  readonly client: ApiClient;
  readonly volumes: Lister<PersistentVolume>;
  readonly claims: Lister<PersistentVolumeClaim>;
  readonly nodes: Lister<Node>;
  readonly pods: Lister<Pod>;
  readonly schedule: Schedule;
  readonly events: Pick<EventRecorder, 'event'>;
  readonly clock: Clock;
}

/** A volume that the schedule covers. */
export interface Covered {
  readonly volume: PersistentVolume;
  readonly claim: PersistentVolumeClaim;
  readonly node: string;
  readonly record: VolumeRecord;
}

export interface Verdict extends Covered {
  /** Why the last attempt failed. */
  readonly error: string | undefined;
  /** Why a database may be damaged in the last backup. */
  readonly warning: string | undefined;
  /** If the backup is overdue, a message that says what it waits for. */
  readonly overdue: string | undefined;
}

/** The leader's in-memory state of a volume. A new leader starts without it. */
interface Memory {
  /** The operation ID of a backup that was just requested. It is cleared when the informer shows the operation. */
  ordered?: string | undefined;
  /**
   * A fingerprint of the volume's operation, which changes when an attempt makes progress or ends. `progressAt` is when
   * it last changed.
   */
  progress?: string;
  progressAt: number;
  /** When the last scheduled backup was requested, or first seen in flight. */
  turnAt?: number;
  /** The failure of the last write to the volume. */
  refusal?: { readonly error: string; readonly retryAt: number } | undefined;
  isOverdue?: boolean;
  /** The operation ID of the last backup whose contents have got their events. */
  reportedBackup?: string | undefined;
}

export interface Plan {
  /** True if some backup is running and making progress. */
  readonly isRunning: boolean;
  /** The groups of volumes whose joint backup can start now, at most one group for each node. */
  readonly ready: readonly (readonly Covered[])[];
  readonly nextRetryMs: number;
}

export class VolumeBackups {
  readonly #options: VolumeBackupsOptions;
  readonly #memories = new Map<string, Memory>();

  constructor(options: VolumeBackupsOptions) {
    this.#options = options;
  }

  /** Records the outcomes of backups and what prevents them, and returns the backups that can start. */
  async plan(state: BackupState, isRepositoryClosed: boolean): Promise<Plan> {
    const { clock } = this.#options;
    const { busy, lastTurns, isRunning } = this.#observe();
    const waiting: Covered[] = [];
    let nextRetryMs = Number.POSITIVE_INFINITY;
    const all = this.#covered(state);
    for (const covered of all) {
      const { volume, record } = covered;
      const memory = this.#memoryOf(volume);
      if (clock.elapsed() < (memory.refusal?.retryAt ?? Number.NEGATIVE_INFINITY)) continue;
      const isDue = this.#isDue(covered, state) && operationOf(volume) === undefined && memory.ordered === undefined;
      const obstacle = isDue ? (isRepositoryClosed ? repositoryIsClosed : this.#obstacleTo(covered)) : undefined;
      await this.#record(covered, obstacle);
      if (!isDue || obstacle !== undefined) continue;
      const { failures = 0, round = state.round } = record;
      const isRetry = failures > 0 && round === state.round;
      const pauseMs = isRetry ? memory.progressAt + backoffMs(failures - 1, retryLimits) - clock.elapsed() : 0;
      if (pauseMs > 0) nextRetryMs = Math.min(nextRetryMs, pauseMs);
      else if (!busy.has(covered.node) && !busy.has(shareOf(volume))) waiting.push(covered);
    }
    // On each node, the namespace that has waited longest goes first, and within it the volume that has waited longest.
    // So no volume starves when backup runs overlap. The list is sorted in reverse, and is read from its end.
    const turnOf = ({ volume }: Covered): number => lastTurns.get(shareOf(volume)) ?? -1;
    waiting.sort(
      (a, b) =>
        turnOf(b) - turnOf(a) ||
        (b.record.round ?? 0) - (a.record.round ?? 0) ||
        (b.record.failures ?? 0) - (a.record.failures ?? 0),
    );
    const ready = [...Map.groupBy(waiting, ({ node }) => node).values()].flatMap((ofNode) => {
      for (const covered of ofNode.toReversed()) {
        const group = this.#groupOf(covered, all);
        if (group.every(({ volume }) => operationOf(volume) === undefined)) return [group];
      }
      return [];
    });
    return { isRunning, ready, nextRetryMs };
  }

  #groupOf({ claim, volume }: Covered, all: readonly Covered[]): Covered[] {
    const near = all.filter((each) => shareOf(each.volume) === shareOf(volume));
    const pods = this.#options.pods.list().filter(({ metadata }) => metadata.namespace === claim.metadata.namespace);
    const claims = claimsAtOneMoment(
      claim,
      near.map((each) => each.claim),
      pods,
    );
    return near.filter((each) => claims.includes(each.claim));
  }

  /** Requests the backups of a group. Returns whether they are in flight. */
  async order(group: readonly Covered[], round: number): Promise<boolean> {
    const order = { ...backupRequestFor(group), id: operationIdFor(round), orderedBy: scheduleUser };
    const orderOne = ({ volume }: Covered): Promise<boolean> =>
      this.#write(volume, async () => {
        const { id } = await requestOperation(this.#options.client, keyOf(volume), order);
        const now = this.#options.clock.elapsed();
        Object.assign(this.#memoryOf(volume), { ordered: id, progressAt: now, turnAt: now });
      });
    return (await Promise.all(group.map(orderOne))).every(Boolean);
  }

  verdicts(state: BackupState): Verdict[] {
    const { schedule, clock } = this.#options;
    const now = clock.now();
    return this.#covered(state).map((covered) => {
      const { volume, record } = covered;
      const error = record.error ?? this.#memories.get(keyOf(volume))?.refusal?.error;
      const warning = consistencyOf(covered.claim) === 'Live' ? undefined : record.warning;
      const last = record.success?.finishedAt;
      const since = last === undefined ? Math.max(createdAt(volume), state.firstRoundAt ?? now) : Date.parse(last);
      const deadline = last === undefined ? overdueAt(since, schedule) : overdueAt(since, schedule, state);
      if (!(now >= deadline)) return { ...covered, error, warning, overdue: undefined };
      const operation = operationOf(volume);
      const late = last === undefined ? 'the volume has no backup' : `the last backup is of ${last}`;
      const waits = operation?.waitingFor ? `, and waits for ${operation.waitingFor}` : '';
      return {
        ...covered,
        error,
        warning,
        overdue: operation ? `${late}; it ${describeOperation(operation)}${waits}` : late,
      };
    });
  }

  /** The backups in flight, also those of claims that the schedule leaves out. */
  running(): RunningBackup[] {
    return this.#options.volumes.list().flatMap((volume) => {
      const operation = operationOf(volume);
      if (operation?.type !== 'Backup') return [];

      const { namespace = '', name: claim = '' } = volume.spec.claimRef ?? {};
      return { namespace, claim, isScheduled: operation.orderedBy === scheduleUser };
    });
  }

  /** The bound claims that Balsa cannot back up, and that have not opted out. */
  unsupportedClaims(): PersistentVolumeClaim[] {
    const { volumes, claims, pods } = this.#options;
    const excluded = claimsExcludedBy(pods.list());
    return claims.list().filter((claim) => {
      const volume = volumes.get(claim.spec.volumeName ?? '');
      const isBound = volume?.status?.phase === 'Bound' && volume.spec.claimRef?.uid === claim.metadata.uid;
      return isBound && localPathOf(volume) === undefined && !optsOutOfBackups(claim, volume, excluded);
    });
  }

  reportOverdue(state: BackupState): void {
    for (const { volume, claim, overdue } of this.verdicts(state)) {
      const memory = this.#memoryOf(volume);
      if (overdue !== undefined && !memory.isOverdue)
        this.#options.events.event(claim, 'Warning', 'BackupOverdue', overdue);
      memory.isOverdue = overdue !== undefined;
    }
  }

  /** Events expire, so each further backup repeats those whose cause lasts. */
  reportContents(state: BackupState): void {
    for (const { volume, claim, record } of this.#covered(state)) {
      const memory = this.#memoryOf(volume);
      if (memory.reportedBackup === record.success?.id) continue;

      memory.reportedBackup = record.success?.id;
      for (const { reason, message } of contentWarnings(record.contents ?? {}, claim))
        this.#options.events.event(claim, 'Warning', reason, message);
    }
  }

  #covered({ repository = '' }: BackupState): Covered[] {
    const { volumes, claims, pods } = this.#options;
    const excluded = claimsExcludedBy(pods.list());
    return volumes.list().flatMap((volume) => {
      const node = localPathOf(volume)?.node;
      const { namespace, name, uid } = volume.spec.claimRef ?? {};
      const claim = claims.get(`${namespace}/${name}`);
      if (node === undefined || volume.status?.phase !== 'Bound' || claim === undefined || claim.metadata.uid !== uid)
        return [];
      const operation = operationOf(volume);
      const hasNoFilesYet = isUnmade(volume) || (operation && fillsNewVolume(operation));
      return hasNoFilesYet || optsOutOfBackups(claim, volume, excluded)
        ? []
        : [{ volume, claim, node, record: recordOf(volume, repository) }];
    });
  }

  #memoryOf(volume: PersistentVolume): Memory {
    const memory = this.#memories.get(keyOf(volume)) ?? { progressAt: this.#options.clock.elapsed() };
    this.#memories.set(keyOf(volume), memory);
    return memory;
  }

  /**
   * Updates the in-memory state of all volumes. `busy` holds the nodes, and the `node/namespace` pairs, on which no
   * further backup may start now. Only scheduled backups make them busy, because users can request any number of their
   * own. `lastTurns` holds when each pair's last scheduled backup began.
   */
  #observe(): { busy: Set<string>; lastTurns: Map<string, number>; isRunning: boolean } {
    const { volumes, clock } = this.#options;
    for (const name of this.#memories.keys()) if (volumes.get(name) === undefined) this.#memories.delete(name);
    const busy = new Set<string>();
    const lastTurns = new Map<string, number>();
    let isRunning = false;
    for (const volume of volumes.list()) {
      const node = localPathOf(volume)?.node;
      if (node === undefined) continue;
      const [memory, operation, outcomes] = [this.#memoryOf(volume), operationOf(volume), outcomesOf(volume)];
      const progress = `${outcomes[0]?.id} ${operation?.id} ${JSON.stringify(operation?.progress)}`;
      if (progress !== memory.progress) Object.assign(memory, { progress, progressAt: clock.elapsed() });
      const share = shareOf(volume);
      lastTurns.set(share, Math.max(lastTurns.get(share) ?? -1, memory.turnAt ?? -1));
      const isStalled = clock.elapsed() - memory.progressAt >= stalledAfterMs;
      if (isStalled || [operation, ...outcomes].some((each) => each?.id === memory.ordered)) memory.ordered = undefined;
      if (isStalled || (operation?.type !== 'Backup' && memory.ordered === undefined)) continue;
      isRunning = true;
      if (memory.ordered === undefined && operation?.orderedBy !== scheduleUser) continue;
      busy.add(share);
      memory.turnAt ??= clock.elapsed();
      const turnEndsAt = Math.min(memory.progressAt + turnMs.withoutProgress, memory.turnAt + turnMs.inAll);
      if (clock.elapsed() < turnEndsAt) busy.add(node);
    }
    return { busy, lastTurns, isRunning };
  }

  /**
   * Whether the volume needs a backup in this run. A volume that was created after the run began waits for the next
   * run, because it may be only half set up, or short-lived.
   */
  #isDue({ volume, record }: Covered, { round }: BackupState): boolean {
    if (round === undefined) return false;
    const isNew = round < createdAt(volume) && createdAt(volume) <= this.#options.clock.now() + clockToleranceMs;
    const hasFailed = (record.failures ?? 0) > 0;
    return hasFailed || (record.round === undefined ? !isNew || record.error !== undefined : record.round !== round);
  }

  #obstacleTo({ volume, node: name }: Covered): string | undefined {
    const node = this.#options.nodes.get(name);
    if (node === undefined) return `node ${name} is gone: restore the volume on another, or delete the claim`;
    if (!isNodeReady(node)) return `node ${name} is not Ready`;
    return isMissing(volume) ? `the volume is missing on node ${name}: see balsactl status` : undefined;
  }

  /**
   * Writes the volume's backup record. `obstacle` says why no backup can start, such as a node that is not Ready. It is recorded
   * as an error but not as a failed attempt, so the backup starts without a back-off once the obstacle is gone.
   */
  async #record({ volume, claim, record }: Covered, obstacle: string | undefined): Promise<void> {
    const { client, events } = this.#options;
    const recorded = (stored: PersistentVolume): PersistentVolume | undefined =>
      withRecord(stored, {
        ...recordOf(stored, record.repository),
        ...(obstacle && { error: obstacle, failures: undefined, round: undefined }),
      });
    if (recorded(volume) === undefined) return;
    await this.#write(volume, async () => {
      const written = await changeVolume(client, keyOf(volume), recorded);
      if (written && obstacle) events.event(claim, 'Warning', 'BackupFailed', obstacle);
    });
  }

  /**
   * Runs a write to the PersistentVolume, and returns whether it succeeded. An error, such as a webhook's refusal, is
   * kept for this volume and not thrown, so the other volumes are still backed up.
   */
  async #write(volume: PersistentVolume, write: () => Promise<void>): Promise<boolean> {
    const memory = this.#memoryOf(volume);
    try {
      await write();
      memory.refusal = undefined;
      return true;
    } catch (error) {
      // Conflict and NotFound only mean that the informer is behind. Its next update triggers another pass.
      if (!isApiError(error, 'Conflict') && !isApiError(error, 'NotFound'))
        memory.refusal = { error: errorMessage(error), retryAt: this.#options.clock.elapsed() + retryLimits.initialMs };
      return false;
    }
  }
}

/**
 * Returns the key `node/namespace` of a volume. Volumes with the same key are backed up one after another, unless they
 * form a group.
 */
const shareOf = (volume: PersistentVolume): string => `${localPathOf(volume)?.node}/${volume.spec.claimRef?.namespace}`;

const createdAt = ({ metadata }: PersistentVolume): number => timeOf(metadata.creationTimestamp);
