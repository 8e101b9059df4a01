/** The state that the next leader must know of each TLS Secret. It is kept in kube-system, where tenants cannot reset it. */
import { unlessNotFound } from '../apimachinery/api-error.ts';
import type { EventCause } from '../apimachinery/balsa/event-cause.ts';
import { secrets } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { digest } from '../haproxy/encoding.ts';

/** Times are milliseconds since the epoch. `inputs` is a digest of the hosts and settings: with others, the count starts again. */
export interface OrderRecord {
  readonly server: string;
  readonly attemptedAt?: number;
  /** The order in flight, with the private key of its certificate. */
  readonly order?:
    | { readonly at: number; readonly url: string; readonly hosts: string; readonly key: string }
    | undefined;
  readonly failure?: Failure | undefined;
  /** `count`: how many certificates were issued in a row without being renewals. */
  readonly issued?: { readonly at: number; readonly inputs: string; readonly count: number } | undefined;
}

export interface Failure {
  readonly at: number;
  readonly inputs: string;
  readonly count: number;
  readonly message: string;
  readonly cause?: EventCause | undefined;
  readonly isOutage: boolean;
  readonly retryAfterMs: number;
  /** The hosts that `retryAfterMs` is for. Default: any. */
  readonly limitedHosts?: readonly string[] | undefined;
}

const namespace = 'kube-system';
const type = 'balsa.io/acme-order';
const keyAnnotation = 'balsa.io/acme-secret';

const nameOf = (key: string): { namespace: string; name: string } => ({ namespace, name: `balsa-acme-${digest(key)}` });

/** The keys of the TLS Secrets that have a record. */
export async function recordedKeys(client: ApiClient): Promise<string[]> {
  const { items } = await client.list(secrets, { namespace, fieldSelector: `type=${type}`, skipUnreadable: true });
  return items.flatMap(({ metadata }) => metadata.annotations?.[keyAnnotation] ?? []);
}

/** The record is empty if there is none for this server. */
export async function readRecord(client: ApiClient, key: string, server: string): Promise<OrderRecord> {
  const secret = await unlessNotFound(client.get(secrets, nameOf(key)));
  try {
    const record: OrderRecord = JSON.parse(Buffer.from(secret?.data?.['record'] ?? '', 'base64').toString() || '{}');
    return record.server === server ? record : { server };
  } catch {
    // The parser's message would quote the private key.
    throw new Error(`its record is damaged: delete the Secret ${namespace}/${nameOf(key).name}`);
  }
}

export async function writeRecord(client: ApiClient, key: string, record: OrderRecord): Promise<void> {
  const metadata = { ...nameOf(key), annotations: { [keyAnnotation]: key } };
  const data = { record: Buffer.from(JSON.stringify(record)).toString('base64') };
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata, type, data };
  await client.patch(secrets, nameOf(key), secret, { type: 'apply', fieldManager: 'balsa-acme', force: true });
}

export async function deleteRecord(client: ApiClient, key: string): Promise<void> {
  await unlessNotFound(client.delete(secrets, nameOf(key)));
}
