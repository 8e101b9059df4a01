import type { SecureContextOptions, Server } from 'node:tls';

/** Calls back whenever certificates have been replaced; returns what ends that. */
export type Renewals = (listener: () => void) => () => void;

/** Lets a TLS port show and believe what `context` says after each renewal. Connections that are open stay as they are. */
export function followRenewals(
  server: Server,
  renewals: Renewals | undefined,
  context: () => SecureContextOptions,
): void {
  const unfollow = renewals?.(() => server.setSecureContext(context()));
  if (unfollow !== undefined) server.once('close', unfollow);
}
