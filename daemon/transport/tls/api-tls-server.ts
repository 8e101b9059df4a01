import { createServer, type SecureContextOptions, type Server } from 'node:tls';
import { keepPeerChains } from './peer-chain.ts';
import { followRenewals, type Renewals } from './renewals.ts';

export interface ServerCredentials {
  readonly context: () => SecureContextOptions;
  /** Tells when `context` has changed. */
  readonly renewals: Renewals | undefined;
}

/**
 * Returns a TLS server that does not listen: the caller hands it connections. It requests client certificates, but
 * rejects none, because the API's authentication checks them later.
 */
export function createApiTlsServer(
  { context, renewals }: ServerCredentials,
  protocols: readonly string[],
  highWaterMark?: number,
): Server {
  const server = createServer({
    ...context(),
    highWaterMark,
    requestCert: true,
    rejectUnauthorized: false,
    // Node copies `ALPNProtocols` for each connection into its buffer pool, and each copy can keep 64 KiB of the pool alive.
    ALPNCallback: ({ protocols: offered }) => protocols.find((protocol) => offered.includes(protocol)),
  });
  keepPeerChains(server);
  followRenewals(server, renewals, context);
  return server;
}
