import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import { commonNameOf, valuesOf } from './subject.ts';

/**
 * Checks an API server's host name as TLS does, and also refuses the certificate of a kubelet. A kubelet's certificate
 * has the same CA, and names addresses that its node chose, so a node could otherwise pose as an API server.
 */
export function checkApiServerIdentity(host: string, certificate: PeerCertificate): Error | undefined {
  const { subject } = certificate;
  if (!valuesOf(subject?.O).includes('system:nodes')) return checkServerIdentity(host, certificate);
  return new Error(`${host} is no API server: it shows the certificate of ${commonNameOf(subject)}`);
}
