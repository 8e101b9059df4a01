// The messages between the API's thread and the TLS thread. Bytes travel as latin1 strings, so that neither thread has
// to garbage-collect a Buffer for each write.
import type { SecureContextOptions } from 'node:tls';

/**
 * The most bytes of one connection that may be queued in the TLS thread. Beyond this, the writer on the API's thread has to wait.
 */
export const writeWindowBytes = 32 * 1024;
/**
 * The most received bytes, over all connections, that may be queued for the API's thread. Beyond this, the TLS thread
 * stops reading.
 */
export const readWindowBytes = 2 ** 20;
/** The bytes that a chunk counts against `readWindowBytes`: its length, plus an allowance for the memory of its message. */
export const readCostOf = (bytes: string): number => bytes.length + 256;

export interface Peer {
  readonly authorized: boolean;
  /** The client's certificate with its issuers, or null, as `v8.serialize` encodes it. */
  readonly chain: string;
}

/** A message to the TLS thread. A plain string holds bytes to write. */
export type Command =
  | string
  | { readonly type: 'accept'; readonly fd: number; readonly received: string }
  | { readonly type: 'end' | 'destroy' }
  | { readonly type: 'read'; readonly bytes: number }
  | { readonly type: 'renew'; readonly context: SecureContextOptions };

/** A message from the TLS thread. A plain string holds bytes that were read. */
export type Report =
  | string
  | { readonly type: 'secure'; readonly peer: Peer }
  | { readonly type: 'written'; readonly bytes: number }
  | { readonly type: 'closed'; readonly reason: string | undefined }
  | { readonly type: 'ready' | 'ended' | 'finished' };

/** The ID for messages about the whole thread. */
export const noConnection = 0;

/** Messages that are posted together. `messages[i]` is about the connection `ids[i]`. */
export interface Batch<T> {
  readonly ids: number[];
  readonly messages: T[];
}

export type Send<T> = (id: number, message: T) => void;

/** Returns a function that gathers messages until `defer` calls back, and posts them together. */
export function batching<T>(port: { postMessage(batch: Batch<T>): void }, defer: (flush: () => void) => void): Send<T> {
  let batch: Batch<T> = { ids: [], messages: [] };
  const flush = (): void => {
    port.postMessage(batch);
    batch = { ids: [], messages: [] };
  };
  return (id, message) => {
    if (batch.ids.push(id) === 1) defer(flush);
    batch.messages.push(message);
  };
}
