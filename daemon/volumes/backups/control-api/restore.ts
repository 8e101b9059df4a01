// Checks and requests the restore of a backup: in place, on another node, or into a new claim.

import {
  type GrantBackupRequest,
  type OtherBackup,
  type RestoreBackupRequest,
  RestoreBackupResponse,
} from '../../../../proto/generated/balsa/control/v1/backups.ts';
import { VolumeOperation } from '../../../../proto/generated/balsa/control/v1/volumes.ts';
import { apiError, isApiError, unlessNotFound } from '../../../apimachinery/api-error.ts';
import { undoManager } from '../../../apimachinery/balsa/history.ts';
import type { Identity } from '../../../apimachinery/identity.ts';
import type { PersistentVolumeClaim } from '../../../apimachinery/types/core-v1.ts';
import {
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  storageclasses,
} from '../../../apimachinery/types/resources.ts';
import type { StorageClass } from '../../../apimachinery/types/storage-v1.ts';
import { selectedNode } from '../../../apimachinery/volume-match.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { pollUntil } from '../../../lib/retry.ts';
import { freeBytesOf } from '../../directories/rules/free-space.ts';
import { sizeToRestore } from '../../directories/rules/size.ts';
import { classDirectoryOf, isLocalPathClass, type LocalPath, localPathRootOf } from '../../directories/rules/volume.ts';
import { type ClaimName, localClaim, requireAllowed, requireReadyNode } from '../../operations/control-api/claims.ts';
import { replyFor } from '../../operations/control-api/operations.ts';
import { whyNodeTakesNoVolume } from '../../operations/rules/move-target.ts';
import {
  backupNamedBy,
  backupSource,
  fillsNewVolume,
  forceRestoreAnnotation,
  operationOf,
  outcomesOf,
} from '../../operations/rules/operation.ts';
import { type OperationSpec, operationFor, requestOperation } from '../../operations/rules/operation-writes.ts';
import { classEnforcesSize, replicatesVolumes } from '../../replication/rules/placement.ts';
import { whyNodeHoldsNoCopy } from '../../replication/rules/report.ts';
import { claimsToMove } from '../../trash/control-api/choose-trash.ts';
import { groupRestoreCommand, groupSizeOf } from '../restic/backup-groups.ts';
import { type Backup, hasId, shortId } from '../restic/backups.ts';
import { grantBackup } from '../rules/backup-ownership.ts';
import { decodeClaimMetadata } from '../rules/claim-metadata.ts';
import { type BackupServer, backupReply, isForeign, type VisibleBackup } from './backups.ts';
import { chooseBackup } from './choose-backup.ts';
import { restoreGroup } from './restore-group.ts';
import { checkPods } from './restore-pods.ts';

/** The user who asks for a restore. `json` sends a request to the API with that user's rights. */
interface RestoreCaller {
  readonly identity: Identity;
  json(request: {
    method: 'POST' | 'PATCH';
    contentType?: string;
    path: string;
    query: Record<string, string | undefined>;
    body: string;
  }): Promise<unknown>;
}

export interface VolumeRestoreRequest extends ClaimName, Pick<OperationSpec, 'force' | 'isRecovery' | 'generation'> {
  /** Must come from `chooseBackup`, or from `visibleBackups` for this caller. */
  readonly backup: VisibleBackup;
  /**
   * Where to restore the files. Default: the volume's present node and path. For any other target, the caller must be
   * allowed to update the PersistentVolume.
   */
  readonly target?: LocalPath;
  readonly dryRun?: boolean;
}

/** How long the reply waits for the provisioner. */
const provisionTimeoutMs = 10_000;

const isOfOwnGroup = (backup: Backup, claim: string): boolean => backup.claim === claim && groupSizeOf(backup) > 1;

/** Requests the restore of a claim's own volume. Returns no operation for a dry run. */
export async function requestRestore(
  client: ApiClient,
  caller: Identity,
  request: VolumeRestoreRequest,
): Promise<Omit<RestoreBackupResponse, 'others' | 'members'>> {
  const { namespace, claim, backup, dryRun, ...rest } = request;
  const flag = isOfOwnGroup(backup, claim) ? '--group' : `--into ${claim}`;
  const ifUnbound = `to have its first pod start on the backup, delete the claim, and repeat this command with ${flag}`;
  const { volume, local } = await localClaim(client, caller, 'delete', request, ifUnbound);
  const { target = local, force } = request;
  await requireAllowed(client, caller, { verb: 'delete', resource: 'pods', namespace });
  if (target.node !== local.node || target.path !== local.path)
    await requireAllowed(client, caller, { verb: 'update', resource: 'persistentvolumes', name: local.volume });
  const order: OperationSpec = { ...rest, type: 'Restore', backup: backup.id, orderedBy: caller.name };
  const toMove = claimsToMove(backup, request, target);
  operationFor(volume, order);
  await requireReadyNode(client, target.node);
  const affected = await checkPods(client, namespace, [claim], force);
  const operation = dryRun ? undefined : replyFor(request, await requestOperation(client, local.volume, order));
  return { backup: backupReply(backup), operation, ...affected, claimsToMove: toMove };
}

/**
 * Allows new claims of the backup's namespace to name the backup in `dataSourceRef`. Only a backup of another cluster,
 * or of an earlier namespace with the same name, needs this permission. The caller must be allowed to see the backup.
 */
async function allowDataSource(client: ApiClient, caller: Identity, backup: VisibleBackup): Promise<void> {
  if (isForeign(backup)) await grantBackup(client, backup.namespace ?? '', backup.id, caller.name);
}

export async function grant(server: BackupServer, caller: Identity, { namespace, backup }: GrantBackupRequest) {
  if (namespace === '' || backup === '') throw apiError('BadRequest', 'name a namespace and a backup');
  const chosen = await chooseBackup(server, caller, { namespace, claim: '' }, backup);
  await allowDataSource(server.client, caller, chosen.backup);
  return {};
}

/**
 * Chooses the node for a restored claim, since the scheduler chooses none until a pod uses the claim. Returns the node
 * on which the backup was made, or undefined if that node cannot take the volume.
 */
async function nodeFor(
  client: ApiClient,
  backup: Backup,
  storageClass: StorageClass,
  force: boolean,
): Promise<string | undefined> {
  const node = backup.node ? await unlessNotFound(client.get(nodes, { name: backup.node })) : undefined;
  if (node === undefined || whyNodeTakesNoVolume(node) !== undefined) return undefined;
  if (replicatesVolumes(storageClass) && whyNodeHoldsNoCopy(node) !== undefined) return undefined;
  if (force) return backup.node;

  const free = freeBytesOf(node, classDirectoryOf(storageClass) ?? localPathRootOf(node) ?? '') ?? Infinity;
  return Number(backup.usedBytes) > free ? undefined : backup.node;
}

/** The node that the other claims of a backup's group are on. They may have moved since, and a pod needs all on one node. */
async function nodeOfGroup(client: ApiClient, others: readonly OtherBackup[]): Promise<string | undefined> {
  for (const { backup } of others.filter(({ relation }) => relation === 'same moment')) {
    const key = { namespace: backup!.namespace, name: backup!.claim };
    const claim = await unlessNotFound(client.get(persistentvolumeclaims, key));
    const node = claim?.metadata.annotations?.[selectedNode];
    if (node !== undefined) return node;
  }
  return undefined;
}

/**
 * The `managedFields` of a restored claim: the restore owns only `dataSourceRef`. If it owned the other fields, each
 * server-side apply that changes one of them would conflict, as in a Helm upgrade. The claim is created with the field
 * manager `undoManager`, because the API stores `managedFields` unchanged only for that manager.
 */
const onlyDataSource = [
  {
    manager: 'balsa-restore',
    operation: 'Update',
    apiVersion: 'v1',
    fieldsType: 'FieldsV1',
    fieldsV1: { 'f:spec': { 'f:dataSourceRef': {} } },
  },
];

const forced = { [forceRestoreAnnotation]: 'true' };

async function newClaim(
  client: ApiClient,
  backup: VisibleBackup,
  name: string,
  force: boolean,
): Promise<PersistentVolumeClaim> {
  const { namespace = '', storageClass: storageClassName = '', size = '1Gi', accessModes = 'ReadWriteOnce' } = backup;
  const storageClass = storageClassName
    ? await unlessNotFound(client.get(storageclasses, { name: storageClassName }))
    : undefined;
  if (storageClass === undefined || !isLocalPathClass(storageClass)) {
    // `dataSourceRef` is not suggested for a backup of another cluster or of an earlier namespace: a manifest alone may
    // not use such a backup.
    const remedy = isForeign(backup)
      ? 'create it, with provisioner: balsa.io/local-path and volumeBindingMode: WaitForFirstConsumer'
      : `create it, or create a claim of another class with dataSourceRef: {apiGroup: balsa.io, kind: VolumeBackup, name: '${shortId(backup)}'}`;
    throw apiError('BadRequest', `the backup's local-path class "${storageClassName}" is gone: ${remedy}`);
  }
  const node = backup.trashCause ? backup.node : await nodeFor(client, backup, storageClass, force);
  // Labels and annotations are restored only if the claim keeps its name. A claim with another name is not part of the
  // application, and a tool that prunes by label would delete it.
  const { labels, annotations } = decodeClaimMetadata(name === backup.claim ? backup.claimMetadata : undefined);
  const isEnforced = classEnforcesSize(storageClass);
  const storage = (isEnforced && sizeToRestore(size, Number(backup.usedBytes))) || size;
  return {
    apiVersion: 'v1',
    kind: 'PersistentVolumeClaim',
    metadata: {
      namespace,
      name,
      managedFields: onlyDataSource,
      labels,
      annotations: { ...annotations, ...(node && { [selectedNode]: node }), ...(force && forced) },
    },
    spec: {
      storageClassName,
      accessModes: accessModes.split('+'),
      resources: { requests: { storage } },
      dataSourceRef: { ...backupSource, name: backup.id },
    },
  };
}

/**
 * Waits until the new claim is bound, and returns the restore operation that fills its volume. Returns undefined after a timeout.
 */
async function firstOperationOf(client: ApiClient, name: ClaimName): Promise<RestoreBackupResponse['operation']> {
  const findId = async (): Promise<string | undefined> => {
    const { volumeName } = (await client.get(persistentvolumeclaims, { namespace: name.namespace, name: name.claim }))
      .spec;
    const volume = volumeName ? await client.get(persistentvolumes, { name: volumeName }) : undefined;
    return volume && (outcomesOf(volume).at(-1) ?? operationOf(volume))?.id;
  };
  const id = await pollUntil(findId, { intervalMs: 100, timeoutMs: provisionTimeoutMs });
  return id === undefined ? undefined : VolumeOperation.create({ ...name, id, type: 'Restore', step: 'Fill' });
}

/** Returns the claim if it was created for this backup, and is still waiting for its files. */
async function unfilledClaim(client: ApiClient, key: { namespace: string; name: string }, backup: Backup) {
  const claim = await unlessNotFound(client.get(persistentvolumeclaims, key));
  if (claim === undefined || !hasId(backup, backupNamedBy(claim) ?? 'none')) return undefined;
  if (!claim.spec.volumeName) return claim;

  const operation = operationOf(await client.get(persistentvolumes, { name: claim.spec.volumeName }));
  return operation !== undefined && fillsNewVolume(operation) ? claim : undefined;
}

async function restoreInto(
  client: ApiClient,
  caller: RestoreCaller,
  backup: VisibleBackup,
  request: RestoreBackupRequest,
) {
  const { namespace, into, force, dryRun } = request;
  const path = `/api/v1/namespaces/${encodeURIComponent(namespace)}/persistentvolumeclaims`;
  const unfilled = force ? await unfilledClaim(client, { namespace, name: into }, backup) : undefined;
  if (unfilled !== undefined) {
    await caller.json({
      method: 'PATCH',
      path: `${path}/${encodeURIComponent(into)}`,
      query: { dryRun: dryRun ? 'All' : undefined },
      contentType: 'application/merge-patch+json',
      body: JSON.stringify({ metadata: { uid: unfilled.metadata.uid, annotations: forced } }),
    });
    return dryRun || !unfilled.spec.volumeName ? undefined : firstOperationOf(client, { namespace, claim: into });
  }

  const claim = await newClaim(client, backup, into, force);
  const create = (query = {}): Promise<unknown> =>
    caller.json({ method: 'POST', path, query: { ...query, fieldManager: undoManager }, body: JSON.stringify(claim) });
  await create({ dryRun: 'All' }).catch((error: unknown) => {
    throw isApiError(error, 'AlreadyExists')
      ? apiError(
          'BadRequest',
          `the claim ${namespace}/${into} exists: give --into a new name or, if it is still Pending, delete it first`,
        )
      : error;
  });
  if (dryRun) return undefined;
  await allowDataSource(client, caller.identity, backup);
  await create();
  const hasNode = claim.metadata.annotations?.[selectedNode] !== undefined;
  return hasNode ? firstOperationOf(client, { namespace, claim: into }) : undefined;
}

export async function restoreBackup(
  server: BackupServer,
  caller: RestoreCaller,
  given: RestoreBackupRequest,
): Promise<RestoreBackupResponse> {
  if (given.groupOf !== '') return restoreGroup(server, caller.identity, given);

  const { client } = server;
  const request = { ...given, namespace: given.namespace || 'default' };
  const { namespace, claim, into, force, dryRun } = request;
  if (claim === '') throw apiError('BadRequest', 'name a claim');
  const { backup, others } = await chooseBackup(server, caller.identity, request, request.backup);
  if (into !== '') {
    const node = into === backup.claim && !backup.trashCause ? await nodeOfGroup(client, others) : undefined;
    const operation = await restoreInto(client, caller, { ...backup, node: node ?? backup.node }, request);
    return RestoreBackupResponse.create({ backup: backupReply(backup), operation, others });
  }

  if ((await unlessNotFound(client.get(persistentvolumeclaims, { namespace, name: claim }))) === undefined) {
    const named = request.backup && ` --backup ${shortId(backup)}`;
    const advice = isOfOwnGroup(backup, claim)
      ? `To create it, and restore the claims that were backed up with it: ${groupRestoreCommand(backup)}`
      : `To create it: balsactl volume restore ${claim} -n ${namespace}${named} --into ${claim}`;
    throw apiError('NotFound', `there is no claim ${namespace}/${claim}. ${advice}`);
  }
  const requested = await requestRestore(client, caller.identity, { namespace, claim, backup, force, dryRun });
  return RestoreBackupResponse.create({ ...requested, others });
}
