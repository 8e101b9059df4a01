// Lists and erases the entries of the nodes' trash that a caller may see. A restore treats an entry as a backup.
import type {
  EraseTrashRequest,
  EraseTrashResponse,
  ListTrashRequest,
  ListTrashResponse,
  UnavailableTrash,
} from '../../../../proto/generated/balsa/control/v1/backups.ts';
import { apiError } from '../../../apimachinery/api-error.ts';
import { isNodeReady } from '../../../apimachinery/conditions.ts';
import type { Identity } from '../../../apimachinery/identity.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { namespaces, nodes, persistentvolumeclaims, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { pollUntil } from '../../../lib/retry.ts';
import {
  type BackupServer,
  backupReply,
  isForeign,
  requireListing,
  type VisibleBackup,
} from '../../backups/control-api/backups.ts';
import { directoryRemoved, localPathOf } from '../../directories/rules/volume.ts';
import { type ClaimName, isAllowed, requireAllowed } from '../../operations/control-api/claims.ts';
import { type TrashEntry, trashAnnotation, type VerifiedEntry } from '../rules/trash.ts';

export interface TrashedFiles extends VisibleBackup {
  readonly trashCause: TrashEntry['cause'];
}

/** A node looks for deleted volumes every five seconds. */
const deletionWait = { intervalMs: 250, timeoutMs: 20_000 };
const listTimeoutMs = 20_000;
const eraseTimeoutMs = 3_600_000;

const scopeOf = (namespace: string) => (namespace === '' ? {} : { namespace });

/** The volumes whose claims are deleted, and whose files are not in a trash yet. */
async function volumesBeingDeleted(client: ApiClient, { namespace, claim }: ClaimName): Promise<PersistentVolume[]> {
  const { items } = await client.list(persistentvolumes);
  const claims = (await client.list(persistentvolumeclaims, scopeOf(namespace))).items;
  const uids = new Set(claims.map(({ metadata }) => metadata.uid));
  return items.filter((volume) => {
    const { claimRef = {}, persistentVolumeReclaimPolicy } = volume.spec;
    const isWanted = [claimRef.namespace, ''].includes(namespace) && [claimRef.name, ''].includes(claim);
    const isDeleted = persistentVolumeReclaimPolicy === 'Delete' && Boolean(claimRef.uid) && !uids.has(claimRef.uid);
    return isWanted && isDeleted && localPathOf(volume) !== undefined && volume.status?.reason !== directoryRemoved;
  });
}

/** A user who has just deleted a claim expects its files in the trash. Returns those that have not arrived in time. */
async function awaitDeletions(client: ApiClient, name: ClaimName): Promise<UnavailableTrash[]> {
  const ready = new Set((await client.list(nodes)).items.filter(isNodeReady).map(keyOf));
  const isOnItsWay = (volume: PersistentVolume): boolean =>
    ready.has(localPathOf(volume)!.node) && !volume.status?.reason;
  const isDone = (volumes: PersistentVolume[]): boolean => !volumes.some(isOnItsWay);
  const late = (await pollUntil(() => volumesBeingDeleted(client, name), { ...deletionWait, isDone })) ?? [];
  return late.map((volume) => {
    const { node, volume: volumeName } = localPathOf(volume)!;
    const state = ready.has(node) ? 'has not put them into its trash yet' : 'is not Ready';
    const reason = `node ${node} has the files of the deleted claim ${volume.spec.claimRef?.name}, and ${state}`;
    return { node, volume: volumeName, reason };
  });
}

async function askNode({ trash }: BackupServer, node: Node, namespace: string) {
  const name = keyOf(node);
  const unavailable = (why: string) => [{ node: name, volume: '', reason: `the trash of node ${name} ${why}` }];
  if (!isNodeReady(node))
    return { entries: [], unavailable: unavailable('is out of reach, because the node is not Ready') };
  try {
    const { entries, isComplete } = await trash.list(name, namespace, AbortSignal.timeout(listTimeoutMs));
    return { entries, unavailable: isComplete ? [] : unavailable('is partly on a disk that cannot be read') };
  } catch {
    // The error may quote the node, whose words are not for a namespace's users.
    return { entries: [], unavailable: unavailable('is out of reach, because the node does not answer') };
  }
}

function asBackup(entry: VerifiedEntry, uids: ReadonlySet<string | undefined>): TrashedFiles {
  const { id, cause, time, volume, node, namespace, claim, size, storageClass, restore, record } = entry;
  const ofNamespace = uids.has(record?.claimUid) ? '' : 'deleted claim';
  return {
    ...{ id, volume, node, namespace, claim, size, storageClass },
    time: new Date(time),
    path: '',
    trashCause: cause,
    origin: record === undefined ? 'unverified' : uids.has(record.namespaceUid) ? ofNamespace : 'earlier namespace',
    claimUid: record?.claimUid,
    claimMetadata: record?.claimMetadata,
    accessModes: entry.accessModes?.join('+'),
    usedBytes: entry.usedBytes?.toString(),
    operation: restore?.id ?? id,
    group: (restore?.groupSize ?? 1) > 1 ? restore?.groupSize?.toString() : undefined,
    consistency: 'Stopped',
    isOfThisIncarnation: true,
    doubt: entry.copy === 'Doubtful' ? 'this copy of a replicated volume may lack its last writes' : '',
  };
}

/** The entries that the caller may see, newest first, and what may be missing. An empty `namespace` or `claim` means all. */
export async function visibleTrash(
  server: BackupServer,
  caller: Identity,
  name: ClaimName,
): Promise<{ entries: TrashedFiles[]; unavailable: UnavailableTrash[] }> {
  const { client } = server;
  await requireListing(client, caller, name);
  const late = await awaitDeletions(client, name);
  const holders = (await client.list(nodes)).items.filter(({ metadata }) => metadata.annotations?.[trashAnnotation]);
  const answers = await Promise.all(holders.map((node) => askNode(server, node, name.namespace)));

  const owners = [await client.list(namespaces), await client.list(persistentvolumeclaims, scopeOf(name.namespace))];
  const uids = new Set(owners.flatMap(({ items }) => items.map(({ metadata }) => metadata.uid)));
  const seesAll = await isAllowed(client, caller, { verb: 'create', resource: 'persistentvolumes' });
  const entries = answers
    .flatMap((answer) => answer.entries)
    .filter(({ claim }) => [claim, ''].includes(name.claim))
    .map((entry) => asBackup(entry, uids))
    .filter((entry) => seesAll || !isForeign(entry))
    .sort((a, b) => b.time.getTime() - a.time.getTime());
  return { entries, unavailable: [...late, ...answers.flatMap((answer) => answer.unavailable)] };
}

export async function listTrash(
  server: BackupServer,
  caller: Identity,
  request: ListTrashRequest,
): Promise<ListTrashResponse> {
  const { entries, unavailable } = await visibleTrash(server, caller, request);
  return { entries: entries.map(backupReply), unavailable };
}

export function noSuchEntry(namespace: string, id: string, unavailable: readonly UnavailableTrash[]): Error {
  const problem = `the namespace ${namespace} has no entry ${id} in the trash: see balsactl volume trash -n ${namespace}`;
  return apiError('NotFound', [problem, ...unavailable.map(({ reason }) => reason)].join('; '));
}

/** Erases an entry. The other copy of a deleted replicated volume has the same files, and goes with it. */
export async function eraseTrash(
  server: BackupServer,
  caller: Identity,
  { namespace: given, id, dryRun }: EraseTrashRequest,
): Promise<EraseTrashResponse> {
  const namespace = given || 'default';
  const { entries, unavailable } = await visibleTrash(server, caller, { namespace, claim: '' });
  const named = entries.find((entry) => entry.id === id);
  if (named === undefined) throw noSuchEntry(namespace, id, unavailable);
  const right = { verb: 'delete', resource: 'persistentvolumeclaims', namespace, name: named.claim ?? '' };
  await requireAllowed(server.client, caller, right);

  const isDeletedCopy = (entry: TrashedFiles): boolean =>
    entry.trashCause === 'Deleted' && entry.volume === named.volume && entry.origin === named.origin;
  const erased = isDeletedCopy(named) ? entries.filter(isDeletedCopy) : [named];
  for (const entry of dryRun ? [] : erased)
    await server.trash.erase({ node: entry.node ?? '', id: entry.id }, AbortSignal.timeout(eraseTimeoutMs));
  return { entries: erased.map(backupReply) };
}
