import type { SecureContextOptions, Server, TLSSocket } from 'node:tls';
import { certificatesOf, hasDroppedCa, isSignedBy } from './bundle.ts';

/** Calls back whenever certificates have been replaced; returns what ends that. */
export type Renewals = (listener: () => void) => () => void;

/** Calls back whenever one of the two does. */
export const eitherOf =
  (first: Renewals, second: Renewals): Renewals =>
  (listener) => {
    const unfollow = [first(listener), second(listener)];
    return () => {
      for (const each of unfollow) each();
    };
  };

/**
 * Lets a TLS port show and believe what `context` says after each renewal. Open connections stay, unless a CA was dropped:
 * then those end whose client certificate is from none of the remaining CAs.
 */
export function followRenewals(
  server: Server,
  renewals: Renewals | undefined,
  context: () => SecureContextOptions,
): void {
  if (renewals === undefined) return;
  const sockets = new Set<TLSSocket>();
  server.on('secureConnection', (socket) => sockets.add(socket.once('close', () => sockets.delete(socket))));
  let trusted = String(context().ca ?? '');
  const unfollow = renewals(() => {
    const [before, options] = [trusted, context()];
    server.setSecureContext(options);
    trusted = String(options.ca ?? '');
    if (!hasDroppedCa(before, trusted)) return;
    const cas = certificatesOf(trusted);
    for (const socket of sockets) {
      const raw = socket.getPeerCertificate()?.raw;
      if (raw !== undefined && !isSignedBy(cas, raw)) socket.destroy();
    }
  });
  server.once('close', unfollow);
}
