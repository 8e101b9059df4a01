import type { X509Certificate } from 'node:crypto';
import { some } from '../words.ts';

/** Why every client would refuse a certificate for these hosts, as the end of a sentence. */
export function certificateFlaw(
  certificate: X509Certificate,
  hosts: readonly string[],
  now: number,
): string | undefined {
  const { validFrom, validTo, subjectAltName } = certificate;
  if (Date.parse(validTo) < now) return `expired on ${validTo}`;
  if (Date.parse(validFrom) > now) return `is not valid before ${validFrom}`;
  const uncovered = hosts.filter((host) => !certificate.checkHost(host.replace(/^\*/, 'any-name')));
  if (uncovered.length === 0) return undefined;
  return `is for ${some(subjectAltName?.replaceAll('DNS:', '').split(', ') ?? [certificate.subject])}, not for ${some(uncovered)}`;
}
