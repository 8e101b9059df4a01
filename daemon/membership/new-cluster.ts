import type { ApiClient } from '../client/api-client.ts';
import { createDefaultSchedule } from '../snapshots/schedule-config.ts';
import { isEmptyStore } from '../store/is-empty.ts';
import type { Store } from '../store/store.ts';

/** There from a cluster's first start until it has its defaults, so that a crash in between does not lose them. */
const markerKey = Buffer.from('/balsa/new-cluster');

/** Before the API server starts, with a quorum: notes that the cluster is new, if it is. Returns whether it is. */
export async function markIfNew(store: Store): Promise<boolean> {
  if ((await store.members()).length > 1 || !(await isEmptyStore(store))) return false;
  await store.put({ key: markerKey, value: Buffer.from('{"format":1}') });
  return true;
}

/** Once the API server has started: creates the objects that a new cluster begins with. Other clusters stay as they are. */
export async function applyNewClusterDefaults(store: Store, client: ApiClient): Promise<void> {
  if ((await store.range({ key: markerKey, serializable: true })).count === 0) return;
  await createDefaultSchedule(client);
  await store.deleteRange({ key: markerKey });
}
