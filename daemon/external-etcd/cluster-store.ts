import { apiError } from '../apimachinery/api-error.ts';
import type { RunningStore } from '../store/embedded/embedded.ts';
import type { ExternalEtcd } from './external-etcd.ts';

/** The store of a server. On either kind, `members()` are the cluster's servers and `isLeader()` says who runs the controllers. */
export type ClusterStore = RunningStore | ExternalEtcd;

export const isExternal = (store: ClusterStore): store is ExternalEtcd => 'servers' in store;

const etcdsOwn = {
  members:
    'its members are managed with etcdctl member; balsactl status lists the servers, and balsactl node remove removes one',
  snapshots: "back it up with etcdctl snapshot save, and keep a copy of a server's pki directory",
};

/** Throws an ApiError on a test cluster, which has no disk, no other server and no way to join it. */
export function refuseOnTestCluster(store: ClusterStore, what: string): void {
  if (!isExternal(store) && store.isInMemory)
    throw apiError('BadRequest', `a test cluster has no ${what}; balsactl dev up --real starts one that has`);
}

/** Returns the embedded store. On an external etcd, throws an ApiError that names the tool for the task. */
export function requireEmbedded(store: ClusterStore, task: keyof typeof etcdsOwn): RunningStore {
  if (isExternal(store)) throw apiError('BadRequest', `this cluster is stored in an external etcd: ${etcdsOwn[task]}`);
  refuseOnTestCluster(store, task);
  return store;
}
