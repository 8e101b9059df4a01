import { own } from '../lib/own-keys.ts';
import { replaceKey } from '../settings/store-follower.ts';
import type { Store } from '../store/store.ts';
import type { Manifest } from './manifest-files.ts';

interface Versions {
  readonly format: 1;
  /** The server whose manifest of the object is in effect. */
  readonly server: string;
  /** The hash that each server last applied or was refused. */
  readonly hashes: Readonly<Record<string, string>>;
}

/**
 * Records that a server is about to apply a manifest. Throws if another server has applied a different one and this one was not
 * edited since, so that a restart or a join takes nothing back. `isRewritten`: the file has changed while this server ran.
 */
export async function claimManifest(
  store: Store,
  server: string,
  { id, hash }: Pick<Manifest, 'id' | 'hash'>,
  isRewritten: boolean,
): Promise<void> {
  const key = Buffer.from(`/balsa/manifests/${id}`);
  for (;;) {
    const [found] = (await store.range({ key })).kvs;
    const before: Versions = found ? JSON.parse(found.value.toString()) : { format: 1, server, hashes: {} };
    const last = own(before.hashes, server);
    const differs = before.server !== server && own(before.hashes, before.server) !== hash;
    const isEdited = isRewritten || (last !== undefined && last !== hash);
    const isOutdated = differs && !isEdited && (await store.members()).some(({ name }) => name === before.server);
    const after: Versions = {
      format: 1,
      server: isOutdated ? before.server : server,
      hashes: { ...before.hashes, [server]: hash },
    };
    const value = Buffer.from(JSON.stringify(after));
    if (!found?.value.equals(value) && !(await replaceKey(store, key, found?.modRevision ?? 0, value))) continue;
    if (!isOutdated) return;
    throw new Error(
      `not applied, because ${before.server} has applied another version: update or delete this file, or touch it to apply it`,
    );
  }
}
