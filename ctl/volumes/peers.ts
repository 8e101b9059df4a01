// Whether other instances of an application may have newer data than the backup of a lost node's claim.

import { applicationWithPeers, type LostClaim, lookupAmong } from '../../daemon/apimachinery/balsa/operators.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import { grpcStatus, hasStatus } from '../../daemon/transport/grpc/status.ts';
import type { ControlClient } from '../client/services.ts';
import { list } from '../objects/objects.ts';

export type PeerLookup = (lost: LostClaim) => string | undefined;

/** Finds no peers for a user who may not list pods and StatefulSets. */
export async function readPeers(client: ControlClient): Promise<PeerLookup> {
  try {
    const pods = await list<Pod>(client, { resource: 'pods', allNamespaces: true });
    const sets = await list(client, { resource: 'statefulsets', allNamespaces: true });
    return (lost) => applicationWithPeers(lost, pods, lookupAmong(sets));
  } catch (error) {
    if (hasStatus(error, grpcStatus.permissionDenied)) return () => undefined;
    throw error;
  }
}
