import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { JoinService } from '../../../proto/generated/balsa/join/v1/join.ts';
import { rejoinAdvice } from '../../data-directory/left-cluster.ts';
import { failureOf } from '../../lib/components/component.ts';
import { LastingFailure } from '../../lib/components/health-checks.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Mutex } from '../../lib/mutex.ts';
import { startPeriodicCheck } from '../../lib/periodic.ts';
import { pollUntil } from '../../lib/retry.ts';
import type { Startup } from '../../lib/startup.ts';
import { isSignedByOneOf, isWholePair } from '../../pki/damaged-keys.ts';
import { countKubeletRenewalError, measureKubeletCertificate } from '../../pki/kubelet-certificate-metrics.ts';
import { type AgentLeafName, agentLeafRows } from '../../pki/layout.ts';
import { checkIntervalMs, livePair, RenewalNews } from '../../pki/live-pki.ts';
import { isDue, lifetimeOf, readCa, readPair } from '../../pki/pki.ts';
import { certificatesOf, isValidAt } from '../../transport/tls/bundle.ts';
import type { KeyPair } from '../../transport/tls/certificate.ts';
import type { Renewals } from '../../transport/tls/renewals.ts';
import { proveHolder, requestCertificates, textOf, writeCertificates } from './agent-certificates.ts';
import { askServers, type KnownServers } from './ask-servers.ts';
import { JoinError } from './join-call.ts';
import { canonicalAddress } from './node-addresses.ts';

/** Between attempts of a node that can do nothing before it has good certificates. */
const retryMs = 2000;

export interface AgentPkiOptions extends KnownServers, Startup {
  readonly dataDir: string;
  readonly nodeName: string;
  /** The address that the kubelet's certificate has to name; absent: the one that it names. */
  readonly nodeIp?: string;
  readonly logger: Logger;
}

/** The certificates of a node that is no server, each read again whenever it is used: they are replaced while it runs. */
export interface AgentPki {
  readonly pairs: Readonly<Record<AgentLeafName, KeyPair>>;
  /** PEM of the CA that signs what components show each other. */
  readonly ca: string;
  readonly renewals: Renewals;
  /** Replaces them all if they are due at that time; done by itself every so often. */
  renew(now: Date): Promise<void>;
  /** Replaces them, and the CAs that are believed, for a step in the replacement of these; once each. */
  takeStep(step: string): void;
  stop(): Promise<void>;
}

interface Held {
  readonly pairs: Readonly<Record<AgentLeafName, KeyPair>>;
  readonly ca: string;
}

function read(directory: string): Held {
  const pairs = agentLeafRows.map(({ name }) => {
    const pair = readPair(directory, name);
    if (pair === undefined)
      throw new Error(`${join(directory, name)}.crt or .key is missing: put it back from a backup, or ${rejoinAdvice}`);
    if (!isWholePair(pair))
      throw new Error(`${join(directory, name)}.crt or .key is damaged: put it back from a backup, or ${rejoinAdvice}`);
    return [name, pair];
  });
  try {
    return { pairs: Object.fromEntries(pairs) as Held['pairs'], ca: readCa(directory, 'ca') };
  } catch (cause) {
    throw new Error(
      `${join(directory, 'ca.crt')} is missing or damaged: put it back from a backup, or ${rejoinAdvice}`,
      { cause },
    );
  }
}

/** Only a server can tell whether such certificates still work, so the node goes on. */
function logMismatches(directory: string, { pairs, ca }: Held, logger: Logger): void {
  for (const [name, { cert }] of Object.entries(pairs))
    if (!isSignedByOneOf(ca, cert))
      logger.error(
        `${join(directory, name)}.crt does not match ${join(directory, 'ca.crt')}, so one is damaged or an older copy: put it back from a backup, or ${rejoinAdvice}`,
      );
}

async function renewAt(
  options: AgentPkiOptions,
  directory: string,
  { pairs, ca }: Held,
  authorityStep: string,
): Promise<void> {
  const made = await requestCertificates(options.nodeName);
  const requests = made.map(({ name, csr }) => ({ name, csr }));
  const request = {
    certificate: pairs.kubelet.cert,
    requests,
    signature: proveHolder(textOf(requests), pairs.kubelet.key),
    authorityStep,
    nodeIp: options.nodeIp ?? '',
  };
  const reply = await askServers(options, ca, (call) => call(JoinService.renewAgent, request));
  writeCertificates(directory, made, reply);
}

/** Says that the certificates given for a step are in use. */
async function confirmAt(options: AgentPkiOptions, { pairs, ca }: Held, authorityStep: string): Promise<void> {
  const request = {
    certificate: pairs.kubelet.cert,
    authorityStep,
    signature: proveHolder(authorityStep, pairs.kubelet.key),
  };
  await askServers(options, ca, (call) => call(JoinService.confirmStep, request));
}

/**
 * Resolves with certificates that are good: where they or the CA expired, or the address changed, once a server has renewed them. Throws
 * an Error that says what to do when they are missing or damaged, or no server will renew them.
 */
export async function openAgentPki(options: AgentPkiOptions): Promise<AgentPki> {
  const { logger } = options;
  const directory = join(options.dataDir, 'pki');
  let current = read(directory);
  logMismatches(directory, current, logger);
  measureKubeletCertificate(() => current.pairs.kubelet.cert);
  const own = (): X509Certificate => new X509Certificate(current.pairs.kubelet.cert);
  const news = new RenewalNews(logger);
  let stepDone = '';
  const address = canonicalAddress(options.nodeIp ?? '');
  const namesOwnAddress = (): boolean => address === undefined || own().checkIP(address) !== undefined;
  const isUsable = (now: Date): boolean =>
    namesOwnAddress() &&
    Date.parse(own().validTo) >= now.getTime() &&
    certificatesOf(current.ca).some((ca) => isValidAt(ca, now));
  /** `asked`: a step to do; none: the certificates are renewed when they are due. */
  const renewOnce = async (now: Date, asked?: string): Promise<void> => {
    const step = asked === stepDone ? undefined : asked;
    if (step === undefined && !isDue(own(), now) && isUsable(now)) return;
    try {
      await renewAt(options, directory, current, step ?? '');
      current = read(directory);
    } catch (error) {
      countKubeletRenewalError();
      throw error;
    }
    logger.info({ until: own().validTo }, 'certificates renewed');
    news.tell();
    if (!namesOwnAddress()) throw new Error(`the server is too old to certify the new address ${address}: upgrade it`);
    if (step === undefined) return;
    await confirmAt(options, current, step);
    stepDone = step;
  };
  const renewing = new Mutex();
  const renew = (now: Date, step?: string): Promise<void> => renewing.run(() => renewOnce(now, step));
  const failure = new LastingFailure(logger);
  /** Whether they are good; throws when no server will renew them. */
  const check = async (onWaiting?: Startup['onWaiting']): Promise<boolean> => {
    try {
      await renew(new Date());
      failure.clear();
      return true;
    } catch (error) {
      logger.warn({ err: error, until: own().validTo }, 'certificates could not be renewed yet');
      failure.failed(failureOf(`certificates that expire on ${own().validTo} cannot be renewed`, error));
      if (error instanceof JoinError && error.isRefusal) throw error;
      onWaiting?.(`waiting for new certificates: ${errorMessage(error)}`);
      return false;
    }
  };
  // Certificates from the future are replaced once: new ones may not have begun either, by a clock that is a little behind.
  if (!isUsable(new Date()) || !isValidAt(own(), new Date()))
    await pollUntil(async () => (await check(options.onWaiting)) && isUsable(new Date()), {
      intervalMs: retryMs,
      signal: options.signal,
    });
  // A refusal has been logged; the node may be welcome again.
  const checking = startPeriodicCheck(checkIntervalMs(lifetimeOf(own())), logger, () => check().catch(() => false));
  return {
    pairs: Object.fromEntries(
      agentLeafRows.map(({ name }) => [name, livePair(() => current.pairs[name])]),
    ) as AgentPki['pairs'],
    get ca() {
      return current.ca;
    },
    renewals: news.follow,
    renew: (now) => renew(now),
    takeStep(step) {
      if (step === stepDone) return;
      renew(new Date(), step).catch((error: unknown) =>
        logger.info({ err: error, step }, 'cannot switch to the new CAs yet'),
      );
    },
    async stop() {
      await checking.stop();
      await renewing.idle();
    },
  };
}
