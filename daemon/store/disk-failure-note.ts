// A server exits when its store's disk fails. Before it exits, it writes the cause into the store through another
// server, so that `balsactl status` and `balsactl why` can show the cause.
import { Agent } from 'node:https';
import { requestText, targetOf } from '../transport/http/client.ts';
import type { KeyPair } from '../transport/tls/certificate.ts';
import type { Store } from './store.ts';

/** The timeout leaves time for a leader election, which the write needs if this server was the store's leader. */
const timeoutMs = 5000;
const keyOf = (memberId: bigint): Buffer => Buffer.from(`/balsa/disk-failures/${memberId}`);

/** Sends the note to all other members, and resolves as soon as one has stored it. Rejects if none does. */
export async function leaveDiskFailureNote(
  { store, memberId }: { readonly store: Store; readonly memberId: bigint },
  tls: KeyPair & { readonly ca: string },
  note: string,
): Promise<void> {
  const body = JSON.stringify({ key: keyOf(memberId).toString('base64'), value: Buffer.from(note).toString('base64') });
  const request = { agent: new Agent(tls), method: 'POST', body, timeoutMs, maxBytes: 4096 };
  const put = async (url: string): Promise<void> => {
    const { code, text } = await requestText({ ...targetOf(new URL('/v3/kv/put', url)), ...request });
    if (code !== 200) throw new Error(text);
  };
  const urls = (await store.members()).flatMap(({ id, clientUrls }) => (id === memberId ? [] : clientUrls));
  if (urls.length > 0) await Promise.any(urls.map(put));
}

/** Reads the cause of a member's disk failure. Needs no quorum. */
export async function readDiskFailureNote(store: Store, memberId: bigint): Promise<string | undefined> {
  const { kvs } = await store.range({ key: keyOf(memberId), serializable: true });
  return kvs[0]?.value.toString();
}

export async function removeDiskFailureNote(store: Store, memberId: bigint): Promise<void> {
  if ((await readDiskFailureNote(store, memberId)) !== undefined) await store.deleteRange({ key: keyOf(memberId) });
}
