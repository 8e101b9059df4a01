import { nextTurn } from '../lib/time-slices.ts';
import { DecryptionError } from '../store/encryption/transformer.ts';
import type { KeyValue, Store } from '../store/store.ts';
import { keyNameOf, type SecretsKeys, secretsRange } from './secrets-keys.ts';

/** A Secret may have 1 MiB. */
const pageSize = 16;

/** Every Secret as it is stored, a page at a time, each page at the newest revision. */
async function* pages(store: Store): AsyncGenerator<readonly KeyValue[]> {
  for (let key: Buffer = secretsRange.key; ;) {
    const { kvs, more } = await store.range({ key, rangeEnd: secretsRange.rangeEnd, limit: pageSize });
    yield kvs;
    if (!more) return;
    key = Buffer.concat([kvs.at(-1)!.key, Buffer.of(0)]);
    // Node frees the pages only between two turns of the event loop.
    await nextTurn();
  }
}

/** How many Secrets each key encrypts; the empty name counts the plain ones. */
export async function countByKey(store: Store): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  for await (const page of pages(store))
    for (const name of page.map(({ value }) => keyNameOf(value))) counts.set(name, (counts.get(name) ?? 0) + 1);
  return counts;
}

/** Undefined when this server cannot decrypt it. */
function plainText({ key, value }: KeyValue, keys: SecretsKeys): Buffer | undefined {
  try {
    const opened = keys.open(value, key);
    return keyNameOf(opened) === '' ? opened : undefined;
  } catch (error) {
    if (error instanceof DecryptionError) return undefined;
    throw error;
  }
}

/**
 * Encrypts every Secret with the active key, in passes until one finds nothing to do. A Secret that changes meanwhile is not
 * overwritten. Returns the names of those that cannot be decrypted, which stay as they are.
 */
export async function reencrypt(store: Store, keys: SecretsKeys, signal: AbortSignal): Promise<readonly string[]> {
  for (;;) {
    const unreadable: string[] = [];
    let found = false;
    const rewrite = async (stored: KeyValue): Promise<void> => {
      const { key, modRevision, lease } = stored;
      const plain = plainText(stored, keys);
      if (plain === undefined) return void unreadable.push(key.subarray(secretsRange.key.length).toString());
      found = true;
      await store.txn({
        compare: [{ key, result: 'equal', target: { modRevision } }],
        success: [{ put: { key, value: keys.seal(plain, key), lease } }],
        failure: [],
      });
    };
    for await (const page of pages(store)) {
      signal.throwIfAborted();
      await Promise.all(page.filter(({ value }) => keyNameOf(value) !== keys.set.active).map(rewrite));
    }
    if (!found) return unreadable;
  }
}
