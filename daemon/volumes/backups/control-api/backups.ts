// Lists the backups that a caller may see, and the claims that the schedule backs up.

import {
  type BackedUpClaimsResponse,
  type ListBackupsRequest,
  type ListBackupsResponse,
  VolumeBackup,
} from '../../../../proto/generated/balsa/control/v1/backups.ts';
import { apiError, unlessNotFound } from '../../../apimachinery/api-error.ts';
import type { Identity } from '../../../apimachinery/identity.ts';
import type { PersistentVolume, PersistentVolumeClaim, Pod } from '../../../apimachinery/types/core-v1.ts';
import { namespaces, persistentvolumeclaims, persistentvolumes, pods } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { backupConfigOf, isReadOnlyMessage, type Repository } from '../../../config/backup-config.ts';
import type { Config } from '../../../config/options.ts';
import { FairMutex } from '../../../lib/mutex.ts';
import { localPathOf } from '../../directories/rules/volume.ts';
import { type ClaimName, isAllowed, requireAllowed } from '../../operations/control-api/claims.ts';
import type { NodeTrash, TrashEntry } from '../../trash/rules/trash.ts';
import { groupSizeOf } from '../restic/backup-groups.ts';
import { type Backup, describeUnreadable, type Listing, readListing } from '../restic/backups.ts';
import { ResticError } from '../restic/errors.ts';
import { whyFilesAreMissing } from '../restic/missing-files.ts';
import { optedOutReason, optsOutOfBackups, otherVolumeReason } from '../rules/backup-opt-out.ts';
import { backupOriginOf } from '../rules/backup-ownership.ts';
import { claimsExcludedBy } from '../rules/velero-excludes.ts';
import { type Doubts, withDoubts } from './backup-doubts.ts';

export interface BackupServer {
  /** A client with the administrator's rights. */
  readonly client: ApiClient;
  readonly config: Config;
  readonly store: Parameters<typeof backupOriginOf>[1];
  readonly trash: NodeTrash;
}

export interface VisibleBackup extends Backup, Partial<Doubts> {
  readonly origin: '' | 'deleted claim' | 'earlier namespace' | 'other cluster' | 'unverified';
  /** Set for an entry of the trash. */
  readonly trashCause?: TrashEntry['cause'];
  /** True if this cluster made the backup since the cluster was last restored. */
  readonly isOfThisIncarnation: boolean;
}

const claims = 'persistentvolumeclaims';
/** Listings of the repository run one at a time, because any user of a namespace can make the server run restic. */
const oneAtATime = new FairMutex();

export function repositoryOf({ config }: BackupServer): Repository {
  const repository = backupConfigOf(config)?.repository;
  if (repository !== undefined) return repository;
  throw apiError('BadRequest', 'no backup repository is set: balsactl config set backup-config=<file>');
}

export function writableRepositoryOf(server: BackupServer): Repository {
  if (backupConfigOf(server.config)?.readOnly) throw apiError('BadRequest', isReadOnlyMessage);
  return repositoryOf(server);
}

export const isForeign = ({ origin }: Pick<VisibleBackup, 'origin'>): boolean =>
  origin !== '' && origin !== 'deleted claim';

const inNamespace = (namespace: string) => (namespace === '' ? {} : { namespace });

const runInTurn = <T>(namespace: string, runRestic: () => Promise<T>): Promise<T> =>
  oneAtATime
    .run(namespace, runRestic)
    .catch((error: unknown) =>
      Promise.reject(error instanceof ResticError ? apiError('BadRequest', error.message) : error),
    );

/** Throws if the backup is an agent's, and the volume's repository lacks it. */
export async function requireFiles(server: BackupServer, backup: Backup): Promise<void> {
  if (backup.storedIn === undefined) return;

  const { namespace = '', claim } = backup;
  const problem = await runInTurn(namespace, () =>
    whyFilesAreMissing(repositoryOf(server), backup, { dataDir: server.config.dataDir }),
  );
  if (problem !== undefined)
    throw apiError(
      'BadRequest',
      `${problem}: copy that folder again, or add --backup with another of balsactl volume backups ${claim} -n ${namespace}`,
    );
}

/** Rejects unless the caller may list the claims, or get the one that is named. */
export function requireListing(client: ApiClient, caller: Identity, { namespace, claim }: ClaimName): Promise<void> {
  const isNamed = claim !== '' && namespace !== '';
  const verb = isNamed ? { verb: 'get', name: claim } : { verb: 'list' };
  return requireAllowed(client, caller, { resource: claims, ...inNamespace(namespace), ...verb });
}

/** The backups of volumes that the caller may see, newest first. An empty `namespace` or `claim` means all. */
export async function visibleListing(
  server: BackupServer,
  caller: Identity,
  { namespace, claim, ifConfigured }: ClaimName & { readonly ifConfigured?: boolean },
): Promise<Omit<Listing, 'backups'> & { backups: VisibleBackup[] }> {
  const { client, config, store } = server;
  const scope = inNamespace(namespace);
  await requireListing(client, caller, { namespace, claim });
  if (ifConfigured && config.backupConfig === '') return { backups: [], unreadable: [], warnings: [] };
  const repository = repositoryOf(server);
  const filter = { kind: 'volume', ...scope, claim: claim || undefined } as const;
  // The volumes are read first, so that a backup that ends meanwhile does not seem to be missing from the repository.
  const volumes = (await client.list(persistentvolumes)).items;
  const listing = await runInTurn(namespace, () => readListing(repository, filter, { dataDir: config.dataDir }));
  const { cluster, incarnation } = await backupOriginOf(client, store);
  const owners =
    namespace === ''
      ? (await client.list(namespaces)).items
      : [await unlessNotFound(client.get(namespaces, { name: namespace }))];
  const uids = new Set(
    [...owners, ...(await client.list(persistentvolumeclaims, scope)).items].map(
      (object) => object?.metadata.uid ?? '',
    ),
  );
  const exists = (uid = ''): boolean => uid !== '' && uids.has(uid);
  const originOf = (backup: Backup): VisibleBackup['origin'] => {
    if (exists(backup.namespaceUid)) return exists(backup.claimUid) ? '' : 'deleted claim';
    return backup.cluster === cluster ? 'earlier namespace' : 'other cluster';
  };
  // A user who may create PersistentVolumes can already read every directory of every node, and so may see all backups.
  const seesAll = await isAllowed(client, caller, { verb: 'create', resource: 'persistentvolumes' });
  const visible = listing.backups
    .map((backup) => ({ ...backup, origin: originOf(backup), isOfThisIncarnation: backup.incarnation === incarnation }))
    .filter((backup) => seesAll || !isForeign(backup));
  const { unreadable } = listing;
  // restic's other warnings may describe the storage, which is not for a namespace's users.
  const warnings = listing.warnings.filter((warning) => seesAll || warning === describeUnreadable(unreadable));
  return { backups: withDoubts(visible, volumes, warnings), unreadable, warnings };
}

export const visibleBackups = async (...args: Parameters<typeof visibleListing>): Promise<VisibleBackup[]> =>
  (await visibleListing(...args)).backups;

export function backupReply(backup: VisibleBackup): VolumeBackup {
  const { id, namespace, claim, volume, node, consistency, operation, origin, usedBytes = '' } = backup;
  return VolumeBackup.create({
    ...{ id, namespace, claim, volume, node, consistency, operation, origin },
    time: backup.time.toISOString(),
    usedBytes: /^\d{1,18}$/.test(usedBytes) ? BigInt(usedBytes) : 0n,
    isOfThisIncarnation: backup.isOfThisIncarnation,
    isOfOtherLine: backup.isOfOtherLine,
    doubt: backup.doubt,
    trashCause: backup.trashCause,
    acceptsLive: backup.acceptsLive !== undefined,
    groupSize: groupSizeOf(backup),
    scheduled: backup.orderedBy === 'schedule',
  });
}

export async function listVolumeBackups(
  server: BackupServer,
  caller: Identity,
  request: ListBackupsRequest,
): Promise<ListBackupsResponse> {
  const { backups, warnings } = await visibleListing(server, caller, request);
  return { backups: backups.map(backupReply), warnings: [...warnings] };
}

export interface BoundClaim {
  readonly claim: PersistentVolumeClaim;
  readonly volume: PersistentVolume;
  /** Why the schedule does not back the claim up. */
  readonly leftOutBecause: string | undefined;
}

/** Lists the bound claims and the pods. An empty `namespace` means all. */
export async function boundClaims(client: ApiClient, namespace: string): Promise<{ bound: BoundClaim[]; pods: Pod[] }> {
  const volumes = new Map((await client.list(persistentvolumes)).items.map((each) => [each.spec.claimRef?.uid, each]));
  const { items } = await client.list(pods, inNamespace(namespace));
  const excluded = claimsExcludedBy(items);
  const bound = (await client.list(persistentvolumeclaims, inNamespace(namespace))).items.flatMap((claim) => {
    const volume = volumes.get(claim.metadata.uid);
    if (volume?.status?.phase !== 'Bound') return [];
    const unless = localPathOf(volume) === undefined ? otherVolumeReason : undefined;
    return { claim, volume, leftOutBecause: optsOutOfBackups(claim, volume, excluded) ? optedOutReason : unless };
  });
  return { bound, pods: items };
}

export async function listBackedUpClaims(
  server: BackupServer,
  caller: Identity,
  namespace: string,
): Promise<BackedUpClaimsResponse> {
  const { client } = server;
  await requireAllowed(client, caller, { verb: 'list', resource: claims, ...inNamespace(namespace) });
  repositoryOf(server);
  const named = (await boundClaims(client, namespace)).bound.map(({ claim: { metadata }, leftOutBecause = '' }) => ({
    namespace: metadata.namespace ?? '',
    claim: metadata.name ?? '',
    reason: leftOutBecause,
  }));
  return { claims: named.filter(({ reason }) => reason === ''), leftOut: named.filter(({ reason }) => reason !== '') };
}
