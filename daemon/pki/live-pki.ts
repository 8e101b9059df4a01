import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import type { Config } from '../config/options.ts';
import { failureOf } from '../lib/components/component.ts';
import { LastingFailure } from '../lib/components/health-checks.ts';
import type { Logger } from '../lib/logger.ts';
import { Mutex } from '../lib/mutex.ts';
import { startPeriodicCheck } from '../lib/periodic.ts';
import type { KeyPair } from '../transport/tls/certificate.ts';
import { live } from '../transport/tls/live.ts';
import type { Renewals } from '../transport/tls/renewals.ts';
import { countKubeletRenewalError, measureKubeletCertificate } from './kubelet-certificate-metrics.ts';
import { type CaName, caRows } from './layout.ts';
import { isDue, loadOrCreatePki, type Pki, readPair } from './pki.ts';

/** How often a certificate is checked for renewal during its lifetime. */
const checks = 20;
const mostMs = 3600_000;

/** The certificates of a server, each read again whenever it is used: they are replaced while the server runs. */
export interface LivePki extends Pki {
  readonly renewals: Renewals;
  /** Replaces what is due at that time; done by itself every so often. */
  renew(now: Date): Promise<void>;
  /** Lets `write` change the PKI directory while no renewal reads it, and puts the result to use. */
  change(write: (directory: string) => Promise<void>): Promise<void>;
  stop(): Promise<void>;
}

/** Notifies listeners of a renewal. An error of one listener does not affect the others. */
export class RenewalNews {
  readonly #listeners = new Set<() => void>();
  readonly #logger: Logger;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  readonly follow: Renewals = (listener) => {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  };

  tell(): void {
    for (const listener of this.#listeners) {
      try {
        listener();
      } catch (error) {
        this.#logger.error({ err: error }, 'a renewed certificate could not be put to use');
      }
    }
  }
}

export const livePair = (read: () => KeyPair): KeyPair => live({ cert: () => read().cert, key: () => read().key });

function livePairs<Name extends string>(read: () => Readonly<Record<Name, KeyPair>>): Record<Name, KeyPair> {
  const names = Object.keys(read()) as Name[];
  return Object.fromEntries(names.map((name) => [name, livePair(() => read()[name])])) as Record<Name, KeyPair>;
}

/** Milliseconds between two looks at certificates that last so many. */
export const checkIntervalMs = (lifetimeMs: number): number => Math.min(lifetimeMs / checks, mostMs);

/**
 * Loads or makes the certificates of this server, and keeps them from expiring. `issuingTime`: the time that one made now is
 * dated from.
 */
export async function openPki(
  config: Config,
  logger: Logger,
  issuingTime: (now: Date) => Date = (now) => now,
): Promise<LivePki> {
  /** Why the last load could not write these certificates. */
  const unsaved = new Map<string, unknown>();
  const load = async (now: Date, current?: Pki): Promise<Pki> => {
    unsaved.clear();
    const onDiskFull = (name: string, error: unknown): void => void unsaved.set(name, error);
    const pki = await loadOrCreatePki(config, now, issuingTime(now), { current, onDiskFull });
    if (unsaved.size > 0)
      logger.warn(
        { err: [...unsaved.values()][0], certificates: [...unsaved.keys()] },
        'the disk is full: renewed certificates cannot be saved; valid ones are in use, and the renewal will be retried',
      );
    return pki;
  };
  const directory = join(config.dataDir, 'pki');
  const found = caRows.map(({ name }) => ({ name, cert: readPair(directory, name)?.cert }));
  let current = await load(new Date());
  const reportRenewedCa = (name: CaName, before: string | undefined): void => {
    if (before === undefined || before === current.cas[name].cert) return;
    const { validFrom, validTo } = new X509Certificate(before);
    logger.warn({ ca: name, validFrom, validTo }, 'a CA was renewed with its own key: copy admin.kubeconfig again');
  };
  for (const { name, cert } of found) reportRenewedCa(name, cert);
  measureKubeletCertificate(() => current.leaves.kubelet.cert);
  const news = new RenewalNews(logger);
  const renewOnce = async (now: Date): Promise<void> => {
    const before = current;
    current = await load(now, before);
    const names = Object.keys(current.leaves) as (keyof Pki['leaves'])[];
    const renewed = names.filter((name) => current.leaves[name].cert !== before.leaves[name].cert);
    const cas = Object.keys(current.cas) as (keyof Pki['cas'])[];
    const replaced = cas.filter((name) => current.cas[name].cert !== before.cas[name].cert);
    if (renewed.length + replaced.length === 0) return;
    logger.info({ certificates: [...replaced, ...renewed] }, 'certificates renewed');
    news.tell();
  };
  const renewing = new Mutex();
  const renew = (now: Date): Promise<void> =>
    renewing.run(async () => {
      const before = current.leaves.kubelet.cert;
      try {
        await renewOnce(now);
      } finally {
        // A renewal can fail for another certificate alone, and on a full disk it fails without an error.
        if (current.leaves.kubelet.cert === before && isDue(new X509Certificate(before), now))
          countKubeletRenewalError();
      }
    });
  const failure = new LastingFailure(logger);
  const check = async (): Promise<boolean> => {
    try {
      await renew(new Date());
      const isSaved = unsaved.size === 0;
      if (isSaved) failure.clear();
      else failure.failed('renewed certificates cannot be saved: the disk is full');
      return isSaved;
    } catch (error) {
      logger.error({ err: error }, 'certificates could not be renewed');
      failure.failed(failureOf('certificates cannot be renewed', error));
      return false;
    }
  };
  let lifetime = config.certificateLifetime;
  let checking = startPeriodicCheck(checkIntervalMs(lifetime), logger, check);
  return {
    cas: livePairs(() => current.cas),
    leaves: livePairs(() => current.leaves),
    get serviceAccount() {
      return current.serviceAccount;
    },
    get retiredPublicKeys() {
      return current.retiredPublicKeys;
    },
    get crossSigned() {
      return current.crossSigned;
    },
    change: (write) => renewing.run(() => write(directory).then(() => renewOnce(new Date()))),
    renewals: news.follow,
    async renew(now) {
      // The cluster's settings change while the server runs.
      if (lifetime !== config.certificateLifetime) {
        lifetime = config.certificateLifetime;
        void checking.stop();
        checking = startPeriodicCheck(checkIntervalMs(lifetime), logger, check);
      }
      await renew(now);
    },
    async stop() {
      await checking.stop();
      await renewing.idle();
    },
  };
}
