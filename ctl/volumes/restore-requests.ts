// The calls with which balsactl and the console restore a claim, or all claims that were backed up together.
import { status } from '@grpc/grpc-js';
import {
  type BackupsClient,
  type GroupMember,
  RestoreBackupRequest,
  type RestoreBackupResponse,
} from '../../proto/generated/balsa/control/v1/backups.ts';
import { call } from '../client/call.ts';
import { hasCode, messageOf } from '../client/errors.ts';

export type GroupRequest = Pick<RestoreBackupRequest, 'namespace' | 'groupOf' | 'backup' | 'force'>;

export const callRestore = (client: BackupsClient, request: Partial<RestoreBackupRequest>) =>
  call<RestoreBackupResponse>((done) => client.restore(RestoreBackupRequest.create(request), done));

export const isDeleted = ({ claimUid }: GroupMember): boolean => claimUid === '';

/** Creates a deleted claim of a group from its backup. */
export function recreateClaim(client: BackupsClient, { backup }: GroupMember, dryRun = false, force = false) {
  const { namespace, claim, id } = backup!;
  return callRestore(client, { namespace, claim, into: claim, backup: id, dryRun, force });
}

/** A dry run of the restore of a group. Rejects unless every claim can be restored, or created if it is deleted. */
export async function reviewGroup(client: BackupsClient, request: GroupRequest): Promise<RestoreBackupResponse> {
  const review = await callRestore(client, { ...request, dryRun: true }).catch((error: unknown) => {
    // compat(0.4.0): That release does not know `groupOf`.
    if (!hasCode(error, status.INVALID_ARGUMENT) || !messageOf(error).includes('name a claim')) throw error;
    throw new Error(
      'the server is too old to restore claims together: upgrade it, or scale the workload to 0 and restore each claim with --no-group',
    );
  });
  for (const member of review.members.filter(isDeleted)) await recreateClaim(client, member, true);
  return review;
}
