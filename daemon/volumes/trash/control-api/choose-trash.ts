// Chooses the entry of the trash from which a claim is restored, with the entries that belong to the same moment.
import type { OtherBackup } from '../../../../proto/generated/balsa/control/v1/backups.ts';
import { apiError, unlessNotFound } from '../../../apimachinery/api-error.ts';
import { claimsOf, podsUsing } from '../../../apimachinery/claim-users.ts';
import type { Identity } from '../../../apimachinery/identity.ts';
import { persistentvolumeclaims, pods } from '../../../apimachinery/types/resources.ts';
import { selectedNode } from '../../../apimachinery/volume-match.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { type BackupServer, backupReply, type VisibleBackup } from '../../backups/control-api/backups.ts';
import { takenWith } from '../../backups/restic/backup-order.ts';
import { shortId } from '../../backups/restic/backups.ts';
import type { LocalPath } from '../../directories/rules/volume.ts';
import type { ClaimName } from '../../operations/control-api/claims.ts';
import { isTrashId } from '../rules/trash.ts';
import { noSuchEntry, type TrashedFiles, visibleTrash } from './trash.ts';

export interface Choice {
  readonly backup: VisibleBackup;
  readonly others: OtherBackup[];
}

/** A pod's claims that were deleted within this time of each other belong together. */
const togetherMs = 600_000;

/** The files that a claim of that name had when it was last deleted. Of two copies, the one on `node` comes first. */
function lastDeleted(entries: readonly TrashedFiles[], claim: string, node: string | undefined) {
  const whole = entries.filter(
    (entry) => entry.claim === claim && entry.trashCause === 'Deleted' && entry.origin !== 'unverified' && !entry.doubt,
  );
  return whole.find((entry) => entry.volume === whole[0]?.volume && entry.node === node) ?? whole[0];
}

async function partnersOf(client: ApiClient, entries: readonly TrashedFiles[], chosen: TrashedFiles) {
  if (chosen.trashCause === 'Replaced') return takenWith(entries, chosen);

  const { namespace = '', claim = '' } = chosen;
  const users = podsUsing((await client.list(pods, { namespace })).items, claim);
  return [...new Set(users.flatMap(claimsOf)).difference(new Set([claim]))]
    .flatMap((other) => lastDeleted(entries, other, chosen.node) ?? [])
    .filter(({ time }) => Math.abs(time.getTime() - chosen.time.getTime()) <= togetherMs);
}

async function withPartners(
  client: ApiClient,
  entries: readonly TrashedFiles[],
  chosen: TrashedFiles,
): Promise<Choice> {
  const partners = await partnersOf(client, entries, chosen);
  const group = chosen.group ?? (partners.length === 0 ? undefined : String(partners.length + 1));
  const others = partners.map((entry) => ({ backup: backupReply({ ...entry, group }), relation: 'same moment' }));
  return { backup: { ...chosen, group }, others };
}

export async function chooseNamedEntry(server: BackupServer, caller: Identity, namespace: string, id: string) {
  const { entries, unavailable } = await visibleTrash(server, caller, { namespace, claim: '' });
  const chosen = entries.find((entry) => entry.id === id);
  if (chosen === undefined) throw noSuchEntry(namespace, id, unavailable);
  return withPartners(server.client, entries, chosen);
}

/**
 * Returns the files of a deleted claim of that name, if they are newer than its `latest` backup. Rejects if they may be
 * on a node that does not answer. `visible` is the part of the namespace that the caller may list.
 */
export async function chooseDeletedFiles(
  server: BackupServer,
  caller: Identity,
  { name, visible }: { readonly name: ClaimName; readonly visible: ClaimName },
  latest: VisibleBackup | undefined,
): Promise<Choice | undefined> {
  // The present claim is newer than any deleted one, and so are its backups.
  if (latest?.origin === '') return undefined;

  const { entries, unavailable } = await visibleTrash(server, caller, visible);
  const key = { namespace: name.namespace, name: name.claim };
  const present = await unlessNotFound(server.client.get(persistentvolumeclaims, key));
  const chosen = lastDeleted(entries, name.claim, present?.metadata.annotations?.[selectedNode]);
  if (chosen && (latest === undefined || latest.volume === chosen.volume || chosen.time > latest.time))
    return withPartners(server.client, entries, chosen);

  const hidden = unavailable.find(({ node, volume }) =>
    latest === undefined ? true : volume === '' ? node === latest.node : volume === latest.volume,
  );
  if (hidden === undefined) return undefined;
  const wayOut = latest === undefined ? '' : `, or take the last backup with --backup ${shortId(latest)}`;
  throw apiError(
    'BadRequest',
    `the claim's newest files may be in the trash, but ${hidden.reason}. Try again later${wayOut}`,
  );
}

/**
 * An entry comes back by a rename, so its claim must be on the entry's node. Returns the claim if it is not, and throws
 * unless the request is a dry run.
 */
export function claimsToMove(
  { id, node }: Pick<VisibleBackup, 'id' | 'node'>,
  { namespace, claim, dryRun }: ClaimName & { readonly dryRun?: boolean },
  local: LocalPath,
): string[] {
  if (!isTrashId(id) || node === local.node) return [];
  if (dryRun) return [claim];
  throw apiError(
    'BadRequest',
    `the files are in the trash of node ${node}, and the claim ${claim} is on ${local.node}. First run: balsactl volume move ${claim} -n ${namespace} --to ${node}`,
  );
}
