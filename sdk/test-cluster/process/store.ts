import { apiError } from '../../../daemon/apimachinery/api-error.ts';
import type { RunningStore } from '../../../daemon/store/embedded/embedded.ts';
import { MemoryStore } from '../../../daemon/store/memory-store.ts';

function refuse(): never {
  throw apiError('BadRequest', 'a test cluster has one member, and no snapshots');
}

export function startMemoryStore(): RunningStore {
  const store = new MemoryStore();
  return {
    store,
    isInMemory: true,
    clientAddress: undefined,
    peerAddress: undefined,
    memberId: 1n,
    clusterId: 1n,
    get membership() {
      return refuse();
    },
    labelledSnapshot: refuse,
    moveLeader: refuse,
    handOver: async () => {},
    problem: () => undefined,
    refuseRequests: () => {},
    stop: () => store.stop(),
  };
}
