import type { Duplex } from 'node:stream';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';

/** A client's connection to the API: a `TLSSocket`, or a `ThreadSocket` if the connection's TLS runs in the TLS thread. */
export interface ClientSocket
  extends Duplex,
    Pick<TLSSocket, 'authorized' | 'remoteAddress' | 'getPeerX509Certificate'> {
  getPeerCertificate(detailed: true): DetailedPeerCertificate | null;
}
