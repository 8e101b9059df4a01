import { X509Certificate } from 'node:crypto';

/** Every certificate of a PEM text, in order. */
export function certificatesOf(pem: string): X509Certificate[] {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((block) => new X509Certificate(block));
}

export const isValidAt = ({ validFrom, validTo }: X509Certificate, time: Date): boolean =>
  Date.parse(validFrom) <= time.getTime() && time.getTime() <= Date.parse(validTo);

/** Every public key of a PEM text, in order. */
export const publicKeysOf = (pem: string): string[] =>
  (pem.match(/-----BEGIN [A-Z ]*PUBLIC KEY-----[\s\S]+?-----END [A-Z ]*PUBLIC KEY-----/g) ?? []).map(
    (key) => `${key}\n`,
  );

/** Whether a CA of the bundle `before` is missing from `after`. One that was renewed with its key is not. */
export function hasDroppedCa(before: string, after: string): boolean {
  if (before === after) return false;
  const kept = certificatesOf(after);
  return certificatesOf(before).some((old) => !kept.some(({ publicKey }) => publicKey.equals(old.publicKey)));
}

/** Whether one of the CAs has itself signed the certificate, given in DER. */
export function isSignedBy(cas: readonly X509Certificate[], raw: Buffer): boolean {
  const certificate = new X509Certificate(raw);
  return cas.some(({ publicKey }) => certificate.verify(publicKey));
}

/** TLS options with which every certificate of `ca` is trusted, as in Go: also an intermediate CA, or the server's own certificate. */
export const trustWholeBundle = { allowPartialTrustChain: true } as const;
