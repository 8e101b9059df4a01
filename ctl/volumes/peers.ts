// Whether other instances of an application may have newer data than the backup of a lost node's claim.

import { applicationWithPeers, type LostClaim, lookupAmong } from '../../daemon/apimachinery/balsa/operators.ts';
import * as resources from '../../daemon/apimachinery/types/resources.ts';
import { apiOf } from '../client/api-client.ts';
import { isForbidden } from '../client/errors.ts';
import type { ControlClient } from '../client/services.ts';

export type PeerLookup = (lost: LostClaim) => string | undefined;

/** Finds no peers for a user who may not list pods and StatefulSets. */
export async function readPeers(client: ControlClient): Promise<PeerLookup> {
  try {
    const pods = await apiOf(client).items(resources.pods);
    const sets = await apiOf(client).items(resources.statefulsets);
    return (lost) => applicationWithPeers(lost, pods, lookupAmong(sets));
  } catch (error) {
    if (isForbidden(error)) return () => undefined;
    throw error;
  }
}
