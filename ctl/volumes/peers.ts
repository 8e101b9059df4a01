// Whether other instances of an application may have newer data than the backup of a lost node's claim.
import { status } from '@grpc/grpc-js';
import { applicationWithPeers, type LostClaim, lookupAmong } from '../../daemon/apimachinery/balsa/operators.ts';
import type { Pod } from '../../daemon/apimachinery/types/core-v1.ts';
import type { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { list } from '../objects/objects.ts';

export type PeerLookup = (lost: LostClaim) => string | undefined;

/** Finds no peers for a user who may not list pods and StatefulSets. */
export async function readPeers(client: ControlClient): Promise<PeerLookup> {
  try {
    const pods = await list<Pod>(client, { resource: 'pods', allNamespaces: true });
    const sets = await list(client, { resource: 'statefulsets', allNamespaces: true });
    return (lost) => applicationWithPeers(lost, pods, lookupAmong(sets));
  } catch (error) {
    if ((error as { code?: status }).code === status.PERMISSION_DENIED) return () => undefined;
    throw error;
  }
}
