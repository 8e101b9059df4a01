import { X509Certificate } from 'node:crypto';
import type { Validity } from '../apimachinery/balsa/certificate-expiry.ts';
import type { KeyPair } from '../transport/tls/certificate.ts';
import { lifetimeOf } from './pki.ts';

const parsed = new Map<string, { readonly pem: string; readonly validity: Validity }>();

/** The dates of this node's certificates, by their files. Each is parsed again only after its renewal. */
export function certificateDates(pairs: Readonly<Record<string, KeyPair>>): Map<string, Validity> {
  return new Map(
    Object.entries(pairs).map(([name, { cert: pem }]) => {
      if (parsed.get(name)?.pem !== pem) {
        const certificate = new X509Certificate(pem);
        const validity = { notAfter: Date.parse(certificate.validTo), lifetimeMs: lifetimeOf(certificate) };
        parsed.set(name, { pem, validity });
      }
      return [`pki/${name}.crt`, parsed.get(name)!.validity];
    }),
  );
}
