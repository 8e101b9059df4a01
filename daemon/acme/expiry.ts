/** When the certificates end that Ingresses and Gateways ask for, for Prometheus. */
import { Gauge } from 'prom-client';
import { overdueAt } from '../apimachinery/balsa/certificate-expiry.ts';
import { splitKey } from '../apimachinery/object-key.ts';
import type { Secret } from '../apimachinery/types/core-v1.ts';
import { metrics } from '../lib/metrics/metrics.ts';
import { certificateOf, type IssuedCertificate } from './tls-secret.ts';

const running = new Set<Expiries>();

const gauges: readonly { name: string; help: string; timeOf(certificate: IssuedCertificate): number }[] = [
  {
    name: 'balsa_acme_certificate_expiration_timestamp_seconds',
    help: 'When the certificate ends in each TLS Secret that an Ingress or a Gateway asks to have issued.',
    timeOf: ({ notAfter }) => notAfter,
  },
  {
    name: 'balsa_acme_certificate_overdue_timestamp_seconds',
    help: "When the certificate's renewal is overdue: with a quarter of its life left, and at most 21 days.",
    timeOf: overdueAt,
  },
];

for (const { name, help, timeOf } of gauges)
  new Gauge({
    name,
    help: `${help} Only on the leader.`,
    labelNames: ['namespace', 'secret'] as const,
    registers: [metrics],
    collect() {
      this.reset();
      for (const [key, certificate] of [...running].flatMap((expiries) => expiries.certificates())) {
        const { namespace = '', name: secret } = splitKey(key);
        this.set({ namespace, secret }, timeOf(certificate) / 1000);
      }
    },
  });

/** Includes the certificates that Balsa did not issue, since perhaps nothing renews those. */
export class Expiries {
  readonly #secrets: () => Iterable<readonly [string, Secret | undefined]>;
  readonly #parsed = new WeakMap<Secret, IssuedCertificate | undefined>();

  /** `secrets` returns the keys that are asked for, with what they hold. */
  constructor(secrets: () => Iterable<readonly [string, Secret | undefined]>) {
    this.#secrets = secrets;
    running.add(this);
  }

  certificates(): (readonly [string, IssuedCertificate])[] {
    return [...this.#secrets()].flatMap(([key, secret]) => {
      if (secret !== undefined && !this.#parsed.has(secret)) this.#parsed.set(secret, certificateOf(secret));
      const certificate = secret && this.#parsed.get(secret);
      return certificate === undefined ? [] : [[key, certificate] as const];
    });
  }

  stop(): void {
    running.delete(this);
  }
}
