// Both sides of Join/CheckReplaced. A server regularly asks the other members whether a reset or a
// restore has replaced its store, and exits if so (membership-check.ts). It uses this call when it
// shares no CA with them any more. The asking server believes the answer only if the signatures in
// the other server's `pki/ca-successors.pub` lead from the asking server's CA to the CA of the
// connection.

import { join } from 'node:path';
import { type CheckReplacedResponse, JoinService } from '../../../proto/generated/balsa/join/v1/join.ts';
import { isSuccessor, readSuccessors, replacedClusterIds } from '../../pki/ca-successors.ts';
import { succeeds } from '../../snapshots/former-servers.ts';
import { grpcStatus } from '../../transport/grpc/status.ts';
import { chainOf } from './ca-check.ts';
import type { JoinAddress } from './join-address.ts';
import { callJoinServer } from './join-call.ts';
import type { JoinContext } from './join-context.ts';
import { Refusal } from './refusal.ts';

export const replacedReason = ({ config }: JoinContext): string =>
  `the cluster was reset or restored on ${config.nodeName}`;

/** Answers whoever names a store that this one has replaced. The answer holds no secret, and admits the caller to nothing. */
export async function checkReplaced(context: JoinContext, clusterId: bigint): Promise<CheckReplacedResponse> {
  const { store, config } = context;
  const successors = readSuccessors(join(config.dataDir, 'pki'));
  // A second restore takes back the store's record of the first.
  const wasRestored = clusterId !== store.clusterId && replacedClusterIds(successors).includes(`${clusterId}`);
  if (!wasRestored && !(await succeeds(store, clusterId)))
    throw new Refusal(grpcStatus.unauthenticated, 'this cluster has replaced no store with that id');
  return { successors, reason: replacedReason(context) };
}

/**
 * Returns the words in which the server at `address` says that its store has replaced `clusterId`. Throws unless it says so, and
 * its certificate is of `ca` or of a successor.
 */
export async function askIfReplaced(address: JoinAddress, ca: string, clusterId: bigint): Promise<string> {
  const shown = (await chainOf(address)).find((certificate) => certificate.ca)?.toString();
  if (shown === undefined) throw new Error(`${address.host} shows no CA`);
  const { successors, reason } = await callJoinServer(address, shown, (call) =>
    call(JoinService.checkReplaced, { clusterId }),
  );
  if (!isSuccessor(ca, shown, successors, clusterId))
    throw new Error(`the CA of ${address.host} is no successor of this node's`);
  return reason;
}
