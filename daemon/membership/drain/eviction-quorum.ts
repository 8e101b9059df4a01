import { Departure } from '../../../proto/generated/balsa/control/v1/nodes.ts';
import type { ClusterStore } from '../../external-etcd/cluster-store.ts';
import { errorMessage } from '../../lib/errors.ts';
import { whyQuorumNeeds } from './node-obstacles.ts';

/**
 * Returns the eviction API's check of the quorum. `kubectl drain` evicts all pods at once, so the evictions from one node
 * share a check. A check that fails, as during an election, refuses too: clients retry a refusal, but give up on an error.
 */
export function quorumCheckOfEvictions(store: ClusterStore): (node: string) => Promise<string | undefined> {
  const running = new Map<string, Promise<string | undefined>>();
  const begin = (node: string): Promise<string | undefined> =>
    whyQuorumNeeds(store, node, Departure.DRAIN)
      .catch((error: unknown) => `the store cannot tell whether its quorum needs ${node}: ${errorMessage(error)}`)
      .finally(() => running.delete(node));

  return (node) => running.getOrInsertComputed(node, begin);
}
