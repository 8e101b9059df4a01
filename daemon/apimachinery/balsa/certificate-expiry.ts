// When a certificate is near its end. That goes by its lifetime, so that a short-lived one which is renewed in time never is.
import { createHash, X509Certificate } from 'node:crypto';
import { BoundedCache, cacheBytes, jsonBytes } from '../../lib/bounded-cache.ts';

/** In ms since the epoch. */
export interface Validity {
  readonly notAfter: number;
  readonly lifetimeMs: number;
}

const maxWarningMs = 21 * 86_400_000;

/** Balsa, cert-manager and certbot renew with a third of the life left. With a quarter, and at most 21 days, it is overdue. */
export const overdueAt = ({ notAfter, lifetimeMs }: Validity): number =>
  notAfter - Math.min(lifetimeMs / 4, maxWarningMs);

const parsed = new BoundedCache<readonly Validity[]>(cacheBytes.small);

/** The dates of the first `most` certificates in a PEM text. A damaged one has none. */
export function validitiesIn(pem: string, most: number): readonly Validity[] {
  const key = `${most} ${createHash('sha256').update(pem).digest('base64')}`;
  const validities = parsed.get(key) ?? parse(pem, most);
  parsed.set(key, validities, jsonBytes(validities));
  return validities;
}

function parse(pem: string, most: number): Validity[] {
  const bodies = pem.split('-----BEGIN CERTIFICATE-----', most + 1).slice(1);
  return bodies.flatMap((body) => {
    try {
      const { validFrom, validTo } = new X509Certificate(Buffer.from(body.split('-', 1)[0]!, 'base64'));
      const [notBefore, notAfter] = [Date.parse(validFrom), Date.parse(validTo)];
      return Number.isNaN(notAfter - notBefore) ? [] : [{ notAfter, lifetimeMs: notAfter - notBefore }];
    } catch {
      return []; // Whoever uses the certificate reports that.
    }
  });
}
