// What the directory has last applied to each object. It is kept in the store and not in an annotation, which would be too small
// for some objects, and which a Deployment would copy to its ReplicaSets and take back from them in a rollback.
import type { JsonObject } from '../apimachinery/json-value.ts';
import type { Store } from '../store/store.ts';

export interface AppliedRecord {
  /** The manifest without its values. */
  readonly outline: JsonObject;
  /** The time of the object's `serverSideEntry`. If that has another time now, a server of 0.6.0 has applied an edit since. */
  readonly serverSideTime?: string | undefined;
}

/** By the id of a manifest. A Map is one. */
export interface AppliedRecords {
  get(id: string): AppliedRecord | undefined | Promise<AppliedRecord | undefined>;
  set(id: string, record: AppliedRecord): unknown;
}

export function recordsInStore(store: () => Store): AppliedRecords {
  const keyOf = (id: string): Buffer => Buffer.from(`/balsa/applied-manifests/${id}`);
  return {
    async get(id) {
      const [found] = (await store().range({ key: keyOf(id) })).kvs;
      return found && JSON.parse(found.value.toString());
    },
    set: (id, record) => store().put({ key: keyOf(id), value: Buffer.from(JSON.stringify(record)) }),
  };
}
