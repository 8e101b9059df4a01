/** When the certificates end that Ingresses and Gateways ask for, for `balsactl status` and Prometheus. */
import { Gauge } from 'prom-client';
import { splitKey } from '../apimachinery/object-key.ts';
import type { Secret } from '../apimachinery/types/core-v1.ts';
import { metrics } from '../lib/metrics/metrics.ts';
import { timeText } from './schedule.ts';
import { certificateOf, type IssuedCertificate } from './tls-secret.ts';

/** A certificate is near its end with a quarter of its life left, well after its renewal was due, but at most this long before. */
const maxWarningMs = 21 * 86_400_000;
const maxNamed = 3;

const running = new Set<Expiries>();

const warningAt = ({ notAfter, lifetimeMs }: IssuedCertificate): number =>
  notAfter - Math.min(lifetimeMs / 4, maxWarningMs);

const gauges: readonly { name: string; help: string; timeOf(certificate: IssuedCertificate): number }[] = [
  {
    name: 'balsa_acme_certificate_expiration_timestamp_seconds',
    help: 'When the certificate ends in each TLS Secret that an Ingress or a Gateway asks to have issued.',
    timeOf: ({ notAfter }) => notAfter,
  },
  {
    name: 'balsa_acme_certificate_overdue_timestamp_seconds',
    help: "When the certificate's renewal is overdue: with a quarter of its life left, and at most 21 days.",
    timeOf: warningAt,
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

  problem(now: number): string | undefined {
    const ending = this.certificates()
      .filter(([, certificate]) => now > warningAt(certificate))
      .sort(([, a], [, b]) => a.notAfter - b.notAfter)
      .map(([key, { notAfter }]) => `${key} ${notAfter < now ? 'expired' : 'expires'} ${timeText(notAfter)}`);
    if (ending.length === 0) return undefined;
    const more = ending.length > maxNamed ? ` and ${ending.length - maxNamed} more` : '';
    return `certificates are not renewed: ${ending.slice(0, maxNamed).join(', ')}${more}; run balsactl why on their Ingress or Gateway`;
  }

  stop(): void {
    running.delete(this);
  }
}
