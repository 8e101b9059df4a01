import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import { commonNameOf, valuesOf } from './subject.ts';

/** TLS's check of the name, for an API server. A kubelet's certificate has the same CA, and names an address that its node chose. */
export function checkApiServerIdentity(host: string, certificate: PeerCertificate): Error | undefined {
  const { subject } = certificate;
  if (!valuesOf(subject?.O).includes('system:nodes')) return checkServerIdentity(host, certificate);
  return new Error(`${host} is no API server: it shows the certificate of ${commonNameOf(subject)}`);
}
