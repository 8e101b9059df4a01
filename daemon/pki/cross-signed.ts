// Most programs read a pod's ca.crt once, when they start. So that they reach the API after a rotation, the API server sends
// the new CA as signed by the old one. That gives the old CA no right in the cluster.

import { X509Certificate } from 'node:crypto';
import { certificatesOf, isValidAt } from '../transport/tls/bundle.ts';
import { crossSignCa, type KeyPair } from '../transport/tls/certificate.ts';

export const crossSignedFile = 'ca-cross-signed.crt';
/** How many rotations a program may outlive. Each makes every TLS handshake larger. */
const maxChainLength = 3;

/** The part of a stored chain that leads back from the signing CA. */
export function chainFrom(stored: string, ca: string, now: Date = new Date()): string[] {
  const chain = certificatesOf(stored).filter((certificate) => isValidAt(certificate, now));
  const start = chain.findIndex(({ publicKey }) => publicKey.equals(new X509Certificate(ca).publicKey));
  return start < 0 ? [] : chain.slice(start).map(String);
}

export async function addCrossSigned(stored: string, current: KeyPair, nextCa: string): Promise<string> {
  return [await crossSignCa(current, nextCa), ...chainFrom(stored, current.cert)].slice(0, maxChainLength).join('');
}
