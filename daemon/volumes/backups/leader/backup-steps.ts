// The operation steps that back up a volume, and that restore a backup's files into a volume. restic runs on the volume's node.

import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import { formatTime } from '../../../apimachinery/time.ts';
import type { PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumeclaims } from '../../../apimachinery/types/resources.ts';
import { isReadOnlyMessage } from '../../../config/backup-config.ts';
import { StepFailed } from '../../operations/leader/node-jobs.ts';
import type { StepAction, StepContext, StepResult } from '../../operations/leader/step-context.ts';
import { stopPodsForBackup } from '../../operations/leader/stop-pods.ts';
import type { SecretInput } from '../../operations/rules/job.ts';
import { fillsNewVolume, forceRestoreAnnotation } from '../../operations/rules/operation.ts';
import { changeVolume } from '../../operations/rules/operation-writes.ts';
import { type Backup, type BackupFacts, hasId, listBackups, scheduleUser } from '../restic/backups.ts';
import { ResticError } from '../restic/errors.ts';
import type { BackupInput, BackupResult, RestoreInput } from '../restic/job-messages.ts';
import { requesterOf } from '../restic/requester.ts';
import { repositoryOfBackup, storedBackupOf } from '../restic/volume-repositories.ts';
import { badConsistencyNote, consistencyOf } from '../rules/backup-consistency.ts';
import { backupOriginOf, isGranted, namespaceUidOf, type StoreIdentity } from '../rules/backup-ownership.ts';
import { claimMetadataNote, encodeClaimMetadata } from '../rules/claim-metadata.ts';
import { type AgentBackupOptions, prepareAgentBackup, restoreOnAgent } from './agent-backups.ts';
import { afterBackup, beforeRestore, contentWarnings, hasFilesInImageVolume } from './backup-contents.ts';
import { liveCopyWarning, longFreezeWarning } from './freeze-warnings.ts';
import { contentsOf, withContents } from './volume-record.ts';

export interface BackupStepOptions extends AgentBackupOptions {
  readonly store: StoreIdentity;
  /** Only a server may know the main repository's password. */
  isServer(node: string): Promise<boolean>;
}

const forServer: SecretInput = { isForServer: true };

/** Returns a function that runs the node's job. */
async function prepareServerBackup({ repository }: BackupStepOptions, context: StepContext, facts: BackupFacts) {
  const { operation, signal } = context;
  if (operation.stopsPods)
    await listBackups(repository, facts, { signal, takesLock: true, requester: requesterOf(context) });
  return (input: Omit<BackupInput, 'repository'>) =>
    context.runJob(operation.source.node, 'back-up', { ...input, repository, ...forServer }) as Promise<BackupResult>;
}

/** Records what the new backup holds, and returns the warnings about that. */
async function recordContents(
  { client, volume, operation }: StepContext,
  result: BackupResult,
  claim: PersistentVolumeClaim,
): Promise<string[]> {
  const backup = { operation: operation.id, finishedAt: formatTime(), isInGroup: operation.group !== undefined };
  const contents = afterBackup(contentsOf(volume) ?? {}, result, backup, claim);
  await changeVolume(client, operation.source.volume, (stored) => withContents(stored, contents));
  return contentWarnings(contents, claim).map(({ message }) => message);
}

async function recordRestore({ client, volume, operation }: StepContext, backup: Backup): Promise<void> {
  const before = contentsOf(volume);
  if (before === undefined) return;

  const contents = beforeRestore(before, operation.id, backup);
  await changeVolume(client, operation.target.volume, (stored) => withContents(stored, contents));
}

/** Only a running pod shows which of its files are outside the volume. `staying` says why a pod was not stopped. */
async function examineAndStopPods(context: StepContext, claim: PersistentVolumeClaim | undefined) {
  // This job fails if it cannot read the directory. The backup's own job then opens it, or says why it cannot.
  const missed = (await context.runJob(context.operation.source.node, 'find-missed-paths').catch((error: unknown) => {
    if (!(error instanceof StepFailed)) throw error;
  })) as BackupResult['missed'];

  if (claim !== undefined && hasFilesInImageVolume(missed, claim))
    return {
      missed,
      staying: "its pods were not stopped, because that would delete the files in their image's VOLUME",
    };
  return { missed, staying: await stopPodsForBackup(context) };
}

async function backUp(options: BackupStepOptions, context: StepContext): Promise<StepResult> {
  const { readOnly, store, isServer } = options;
  if (readOnly) throw new StepFailed(isReadOnlyMessage);
  const { client, volume, operation } = context;
  const { claimRef, capacity, storageClassName, accessModes } = volume.spec;
  const { namespace = '', name, uid } = claimRef ?? {};
  const claim = await unlessNotFound(client.get(persistentvolumeclaims, { namespace, name: name ?? '' }));
  const asked = claim && consistencyOf(claim);
  const facts = {
    kind: 'volume',
    ...(await backupOriginOf(client, store)),
    namespace,
    namespaceUid: await namespaceUidOf(client, namespace),
    claim: name,
    claimUid: uid,
    volume: operation.source.volume,
    node: operation.source.node,
    orderedBy: operation.orderedBy === scheduleUser ? 'schedule' : 'user',
    acceptsLive: asked === 'Live' ? 'true' : undefined,
    size: capacity?.['storage'],
    storageClass: storageClassName,
    accessModes: accessModes?.join('+'),
    claimMetadata: claim && encodeClaimMetadata(claim),
  } as const;
  // The repository is opened first, so that no pod is stopped if it is unreachable, or locked by a prune.
  const prepare = (await isServer(operation.source.node)) ? prepareServerBackup : prepareAgentBackup;
  const runBackup = await prepare(options, context, facts);
  const { staying, missed } = operation.stopsPods ? await examineAndStopPods(context, claim) : {};
  const result = await runBackup({ facts, now: Date.now(), acceptsLive: asked === 'Live' });
  const lacks =
    claim === undefined ? [] : await recordContents(context, { ...result, missed: missed ?? result.missed }, claim);
  const isUnwantedLive = result.consistency === 'Live' && asked !== 'Live';
  const warning = isUnwantedLive ? liveCopyWarning(result, { namespace, name }) : undefined;
  const longFreeze = isUnwantedLive ? undefined : longFreezeWarning(result, { namespace, name });
  if (longFreeze !== undefined) context.warn('LongFreeze', longFreeze);
  const parts = [
    `backup ${result.id} (${result.consistency})`,
    ...lacks,
    warning,
    longFreeze,
    claim && asked === undefined && badConsistencyNote,
    claim && claimMetadataNote(claim),
    staying,
    ...result.notes,
  ];
  return { message: parts.filter(Boolean).join('; '), warning };
}

/**
 * Finds the backup to restore. Any user can name any backup ID in a new claim, so a backup of another namespace causes
 * the same error as one that does not exist.
 */
async function backupFor({ repository, dataDir }: BackupStepOptions, context: StepContext): Promise<Backup> {
  const { client, volume, operation, signal } = context;
  const { namespace = '', name } = volume.spec.claimRef ?? {};
  const restic = { signal, dataDir, requester: requesterOf(context) };
  const backups = await listBackups(repository, { kind: 'volume', namespace }, restic);
  const uid = await namespaceUidOf(client, namespace);
  for (const backup of backups.filter((backup) => hasId(backup, operation.backup ?? '')))
    if (!fillsNewVolume(operation) || backup.namespaceUid === uid || (await isGranted(client, uid, backup.id)))
      return backup;
  const ifForeign = `. If it lists that backup as of another cluster or an earlier namespace, delete this claim and run balsactl volume restore ${name} -n ${namespace} --into ${name} --backup <id>`;
  throw new StepFailed(
    `the namespace ${namespace} has no backup ${operation.backup}: see balsactl volume backups${fillsNewVolume(operation) ? ifForeign : ''}`,
  );
}

async function restoreOnServer(
  { repository, dataDir }: BackupStepOptions,
  context: StepContext,
  backup: Backup,
  usesReserve: boolean,
) {
  const restic = { signal: context.signal, dataDir, requester: requesterOf(context) };
  const input: RestoreInput = {
    ...forServer,
    repository: await repositoryOfBackup(repository, backup, restic),
    backup: storedBackupOf(backup),
    usesReserve,
  };
  return (await context.runJob(context.operation.target.node, 'restore', input)) as string[] | undefined;
}

/** Reads the claim at each attempt, because its owner may insist only after a refusal. */
async function isForced({ client, volume, operation }: StepContext): Promise<boolean> {
  if (!fillsNewVolume(operation)) return false;

  const { namespace = '', name = '', uid } = volume.spec.claimRef ?? {};
  const claim = await unlessNotFound(client.get(persistentvolumeclaims, { namespace, name }));
  return claim?.metadata.uid === uid && claim?.metadata.annotations?.[forceRestoreAnnotation] === 'true';
}

async function fill(options: BackupStepOptions, context: StepContext): Promise<string | undefined> {
  const restore = (await options.isServer(context.operation.target.node)) ? restoreOnServer : restoreOnAgent;
  const backup = await backupFor(options, context);
  await recordRestore(context, backup);
  return (await restore(options, context, backup, await isForced(context)))?.join('; ') || undefined;
}

/**
 * Turns an error of restic into `StepFailed`, which the leader does not treat as transient, because restic has already retried.
 */
const failAfterRestic = (error: unknown): Promise<never> =>
  Promise.reject(error instanceof ResticError ? new StepFailed(error.message) : error);

export const backupSteps = (options: BackupStepOptions): Record<'backUp' | 'fill', StepAction> => ({
  backUp: (context) => backUp(options, context).catch(failAfterRestic),
  fill: (context) => fill(options, context).catch(failAfterRestic),
});
