import {
  type GroupMember,
  RestoreBackupRequest,
  type RestoreBackupResponse,
} from '../../proto/generated/balsa/control/v1/backups.ts';
import type { BackupsClient } from '../client/services.ts';

export type GroupRequest = Pick<RestoreBackupRequest, 'namespace' | 'groupOf' | 'backup' | 'force'>;

export const callRestore = (client: BackupsClient, request: Partial<RestoreBackupRequest>) =>
  client.restore(RestoreBackupRequest.create(request));

export const isDeleted = ({ claimUid }: GroupMember): boolean => claimUid === '';

/** Creates a deleted claim of a group from its backup. */
export function recreateClaim(client: BackupsClient, { backup }: GroupMember, dryRun = false, force = false) {
  const { namespace, claim, id } = backup!;
  return callRestore(client, { namespace, claim, into: claim, backup: id, dryRun, force });
}

/** A dry run of the restore of a group. Rejects unless every claim can be restored, or created if it is deleted. */
export async function reviewGroup(client: BackupsClient, request: GroupRequest): Promise<RestoreBackupResponse> {
  const review = await callRestore(client, { ...request, dryRun: true });
  for (const member of review.members.filter(isDeleted)) await recreateClaim(client, member, true);
  return review;
}
