import type { X509Certificate } from 'node:crypto';
import { isPlausibleTime } from '../lib/plausible-clock.ts';
import { certificatesOf, isValidAt } from '../transport/tls/bundle.ts';
import { extendCa, type KeyPair } from '../transport/tls/certificate.ts';
import { isOwnCa } from './layout.ts';

/** Long enough for agents and kubeconfigs to get the renewed CA with their own next certificates. */
const renewBeforeMs = 365 * 86_400_000;

const isDue = (ca: X509Certificate, now: Date): boolean =>
  !isValidAt(ca, now) ||
  !isPlausibleTime(new Date(ca.validFrom)) ||
  Date.parse(ca.validTo) - now.getTime() < renewBeforeMs;

/**
 * The CA with a certificate that is valid now and for a year more; the very same object if it has one. Key and subject stay,
 * so all that the CA has signed stays good, and each server can renew its copy without the others.
 * Throws when the CA is not valid and is not Balsa's to renew. `file` names it in that error.
 */
export async function renewedCa(ca: KeyPair, commonName: string, file: string, now: Date): Promise<KeyPair> {
  // The first certificate signs. Others are there during a rotation.
  const [signing, ...others] = certificatesOf(ca.cert);
  if (signing === undefined || !isDue(signing, now)) return ca;
  if (isOwnCa(signing, commonName))
    return { key: ca.key, cert: [await extendCa(ca, now), ...others.map(String)].join('') };
  if (isValidAt(signing, now)) return ca;
  throw new Error(
    `the CA ${file} is valid from ${signing.validFrom} to ${signing.validTo}, and this host's clock says ${now.toISOString()}: ` +
      'set the clock, or replace the file with a renewed certificate for the same key',
  );
}
