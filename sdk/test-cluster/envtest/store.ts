import { existsSync, readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { dirname, join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { replaceFile } from '../../../daemon/lib/replace-file.ts';
import { MemoryStore } from '../../../daemon/store/memory-store.ts';
import { requestText, targetOf } from '../../../daemon/transport/http/client.ts';

/** Asks ./etcd.ts for the file that keeps the objects between two API servers. Undefined if that is a real etcd. */
export async function claimStoreFile(etcdUrl: string): Promise<string | undefined> {
  try {
    const target = targetOf(new URL(`/balsa/claim/${process.pid}`, etcdUrl));
    const { code, text } = await requestText({ ...target, agent: new Agent(), timeoutMs: 20_000, maxBytes: 65_536 });
    if (code === 409) throw new Error('another API server uses it, and two cannot share their objects');
    return code === 200 ? join(text, 'balsa-objects') : undefined;
  } catch (error) {
    throw new Error(`--etcd-servers: ${etcdUrl}: ${errorMessage(error)}`);
  }
}

export function loadStore(file: string | undefined): MemoryStore {
  try {
    return new MemoryStore(file !== undefined && existsSync(file) ? deserialize(readFileSync(file)) : undefined);
  } catch (error) {
    throw new Error(`cannot read ${file}: ${errorMessage(error)}; delete it to start without objects`);
  }
}

export async function saveStore(store: MemoryStore, file: string): Promise<void> {
  const { revision, kvs } = await store.range({ key: Buffer.of(0), rangeEnd: Buffer.of(0) });
  // A test that stops etcd first has removed the directory.
  if (existsSync(dirname(file))) replaceFile(file, serialize({ revision, kvs }), 0o600, { sync: 'none' });
}
