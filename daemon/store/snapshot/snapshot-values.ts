import { KeyValue } from '../../../proto/generated/etcd/kv.ts';
import { withSnapshotFile } from './snapshot-file.ts';

/** The key of a deletion's revision ends in `t`. */
const tombstoneKeyBytes = 18;

/** Returns the last value of each key in a snapshot file that begins with one of `prefixes`. Throws SnapshotFileError. */
export function snapshotValues(path: string, prefixes: readonly string[]): Promise<Map<string, Buffer>> {
  return withSnapshotFile(path, async (reader) => {
    const values = new Map<string, Buffer>();
    for await (const leaf of reader.entries('key'))
      for (const entry of leaf) {
        const { key, value } = KeyValue.decode(entry.value);
        const name = key.toString();
        if (!prefixes.some((prefix) => name.startsWith(prefix))) continue;
        if (entry.key.length === tombstoneKeyBytes) values.delete(name);
        else values.set(name, Buffer.from(value));
      }
    return values;
  });
}
