// Certificates as the signers of Kubernetes' own tests make them: Ed25519, with empty names and the serial number 0.
import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { readStubRequest } from '../certificate-request.ts';
import { formatTime } from '../time.ts';
import type { PodCertificateRequest, PodCertificateRequestStatus } from '../types/certificates-v1.ts';
import { der, hex, pemOf, sequence } from './certificate-requests.ts';

const issuer = generateKeyPairSync('ed25519');
const algorithm = hex('300506032b6570');
/** Go's zero time. */
const yearOne = Date.parse('0001-01-01T00:00:00Z');

const time = (ms: number): Buffer => der(0x18, Buffer.from(new Date(ms).toISOString().replace(/[-:T]|\.\d+/g, '')));

export function certificateFor(key: KeyObject, from: number, to: number, extensions: readonly Buffer[] = []): string {
  const signed = sequence(
    hex('a003020102020100'),
    algorithm,
    sequence(),
    sequence(time(from), time(to)),
    sequence(),
    key.export({ type: 'spki', format: 'der' }),
    ...(extensions.length === 0 ? [] : [der(0xa3, sequence(...extensions))]),
  );
  return pemOf(sequence(signed, algorithm, der(3, hex('00'), sign(null, signed, issuer.privateKey))), 'CERTIFICATE');
}

export const newAnchor = (): string =>
  certificateFor(generateKeyPairSync('ed25519').publicKey, yearOne, yearOne, [
    hex('300f0603551d130101ff040530030101ff'),
  ]);

export const answered = (type: string): PodCertificateRequestStatus => ({
  conditions: [{ type, status: 'True', reason: 'Tested', message: 'by a test', lastTransitionTime: formatTime() }],
});

/** The status of a request whose certificate is due for renewal after 30 minutes. */
export function issued(
  { spec }: Pick<PodCertificateRequest, 'spec'>,
  from: number = Date.now(),
  lifetimeMs = 3600_000,
  extensions: readonly Buffer[] = [],
): PodCertificateRequestStatus {
  const { publicKey } = readStubRequest(spec.stubPKCS10Request);
  return {
    ...answered('Issued'),
    certificateChain: certificateFor(publicKey, from, from + lifetimeMs, extensions),
    notBefore: formatTime(new Date(from)),
    beginRefreshAt: formatTime(new Date(from + 1800_000)),
    notAfter: formatTime(new Date(from + lifetimeMs)),
  };
}
