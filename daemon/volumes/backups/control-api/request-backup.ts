// Requests the backup of a claim, and of the other claims of its pods.
import type { CreateBackupResponse } from '../../../../proto/generated/balsa/control/v1/backups.ts';
import { apiError } from '../../../apimachinery/api-error.ts';
import type { Identity } from '../../../apimachinery/identity.ts';
import { backupConfigOf } from '../../../config/backup-config.ts';
import { localPathOf } from '../../directories/rules/volume.ts';
import { type ClaimName, isAllowed, localClaim, requireReadyNode } from '../../operations/control-api/claims.ts';
import { replyFor } from '../../operations/control-api/operations.ts';
import { operationOf } from '../../operations/rules/operation.ts';
import { newOperationId, operationFor, requestOperation } from '../../operations/rules/operation-writes.ts';
import { claimsAtOneMoment } from '../rules/backup-consistency.ts';
import { backupRequestFor } from '../rules/backup-ownership.ts';
import { readState } from '../rules/backup-state.ts';
import { mustWaitForPrune } from '../rules/overdue-prune.ts';
import { type BackupServer, boundClaims, writableRepositoryOf } from './backups.ts';

/** Refuses the users of a namespace whose backups keep the repository from being pruned, but no administrator. */
async function giveWayToPrune({ client, config }: BackupServer, caller: Identity, namespace: string): Promise<void> {
  if (await isAllowed(client, caller, { verb: 'create', resource: 'persistentvolumes' })) return;
  if (!mustWaitForPrune(await readState(client), backupConfigOf(config)?.keep ?? 'all', namespace)) return;

  throw apiError(
    'BadRequest',
    `the backups of namespace ${namespace} have kept the repository from being pruned: try again when they have ended and pruning has run. Scheduled backups go on`,
  );
}

export async function requestBackup(
  server: BackupServer,
  caller: Identity,
  request: ClaimName,
): Promise<CreateBackupResponse> {
  const { client } = server;
  const { claim, volume, local } = await localClaim(client, caller, 'update', request);
  const { namespace = '' } = claim.metadata;
  writableRepositoryOf(server);
  await requireReadyNode(client, local.node);
  const { bound, pods } = await boundClaims(client, namespace);
  const near = bound.filter(
    (each) =>
      each.leftOutBecause === undefined &&
      each.claim.metadata.uid !== claim.metadata.uid &&
      localPathOf(each.volume)?.node === local.node,
  );
  const together = claimsAtOneMoment(
    claim,
    near.map((each) => each.claim),
    pods,
  );
  const members = [{ claim, volume }];
  for (const other of near.filter((each) => together.includes(each.claim))) {
    const access = {
      verb: 'update',
      resource: 'persistentvolumeclaims',
      namespace,
      name: other.claim.metadata.name ?? '',
    };
    if (await isAllowed(client, caller, access)) members.push(other);
  }
  const order = { ...backupRequestFor(members), id: newOperationId(), orderedBy: caller.name };
  const nameOf = (member: (typeof members)[number]): ClaimName => ({
    namespace,
    claim: member.claim.metadata.name ?? '',
  });
  const busy = members.find((member) => operationOf(member.volume) !== undefined);
  if (busy !== undefined)
    return { operation: replyFor(nameOf(busy), operationFor(busy.volume, order)), wasInFlight: true, others: [] };
  await giveWayToPrune(server, caller, namespace);
  const replies = [];
  for (const member of members)
    replies.push(replyFor(nameOf(member), await requestOperation(client, member.volume.metadata.name ?? '', order)));
  const [operation, ...others] = replies;
  return { operation, wasInFlight: operation?.id !== order.id, others };
}
