import type { TLSSocket } from 'node:tls';
import { holderOf } from './subject.ts';

/**
 * Holders (see `holderOf`) that are trusted no more, each with a time in milliseconds since 1970:
 * certificates that became valid until then are refused, however long they would last. Plain data: it crosses threads.
 */
export type Revocations = ReadonlyMap<string, number>;

/** Whether the client of a connection has shown a certificate that is refused. */
export function isClientRevoked(socket: TLSSocket, revocations: Revocations | undefined): boolean {
  if (revocations === undefined || revocations.size === 0) return false;
  const { subject, valid_from: validFrom } = socket.getPeerCertificate() ?? {};
  const holder = holderOf(subject);
  return holder !== undefined && Date.parse(validFrom) <= (revocations.get(holder) ?? -Infinity);
}
