import type { DetailedPeerCertificate, Server, TLSSocket } from 'node:tls';

const chains = new WeakMap<TLSSocket, DetailedPeerCertificate | undefined>();

/** Returns the client's certificate with its issuers, if it sent one. Intermediate CAs need `keepPeerChains`. */
export function peerChainOf(socket: TLSSocket): DetailedPeerCertificate | undefined {
  const peer: DetailedPeerCertificate | null = chains.get(socket) ?? socket.getPeerCertificate(true);
  return peer?.raw === undefined ? undefined : peer;
}

/**
 * Reads the intermediate CAs that clients send before Node does. Node 24.21 calls `getPeerX509Certificate` ahead of
 * `secureConnection`, which takes them off the connection. `keylog` is the one event that names every socket earlier.
 */
export function keepPeerChains(server: Server): void {
  server.on('keylog', (_line, socket) => {
    if (chains.has(socket)) return;
    chains.set(socket, undefined);
    socket.prependOnceListener('secure', () => {
      const peer = peerChainOf(socket);
      const issuer = peer?.issuerCertificate;
      if (issuer !== issuer?.issuerCertificate) chains.set(socket, peer);
    });
  });
}
