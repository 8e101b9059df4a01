import type { CertificateReason } from '../apimachinery/balsa/acme.ts';
import type { EventCause } from '../apimachinery/balsa/event-cause.ts';
import type { IngressNodeChoice } from '../apimachinery/balsa/ingress-nodes.ts';
import { digest } from '../haproxy/encoding.ts';
import { errorMessage } from '../lib/errors.ts';
import { type Account, type AccountOptions, newPrivateKey } from './account.ts';
import { AcmeError, blamedHosts, type FailureDetails } from './acme-error.ts';
import { publishChallenges, withdrawChallenges } from './challenges.ts';
import { type OrderShares, ordersPerNamespace } from './namespace-shares.ts';
import { completeOrder, resumeOrder } from './order.ts';
import { type Failure, type OrderRecord, readRecord, writeRecord } from './order-record.ts';
import type { CertificateRequest } from './requests.ts';
import { coversHosts, timeText, type Wait, waitAfterFailure, waitAfterIssue, withoutExpired } from './schedule.ts';
import { certificateOf, getSecret, type IssuedCertificate, isForeign, secretData, writeSecret } from './tls-secret.ts';

export interface Outcome {
  readonly reason: CertificateReason;
  readonly message: string;
  readonly cause?: EventCause | undefined;
  /** When there is something to do again. */
  readonly nextAt?: number;
}

export interface IssuerOptions extends AccountOptions, IngressNodeChoice {
  readonly account: Account;
  readonly orderShares: OrderShares;
  readonly signal: AbortSignal;
  /** Returns the current request for a Secret, which may change while an ACME order is in flight. */
  readonly currentRequest: (key: string) => CertificateRequest | undefined;
  readonly report: (key: string, outcome: Outcome) => void;
}

/** The interval for polling a Secret of another type, because only TLS Secrets are watched. */
const foreignCheckMs = 60_000;

const hostsText = (hosts: readonly string[]): string =>
  hosts.slice(0, 3).join(', ') + (hosts.length > 3 ? ` and ${hosts.length - 3} more` : '');

/** One failed order of an attempt. */
interface Setback {
  readonly message: string;
  readonly cause: EventCause | undefined;
  readonly retryAfterMs: number;
  readonly blamed: readonly string[];
}

function summaryOf(setbacks: readonly Setback[]): Pick<Failure, 'message' | 'cause' | 'retryAfterMs' | 'limitedHosts'> {
  const limits = setbacks.filter(({ retryAfterMs }) => retryAfterMs > 0);
  const isOfHosts = limits.length > 0 && limits.every(({ blamed }) => blamed.length > 0);
  return {
    message: [...new Set([setbacks[0], setbacks.at(-1)].map((setback) => setback?.message))].join('; then '),
    cause: setbacks[0]?.cause ?? setbacks.at(-1)?.cause,
    retryAfterMs: Math.max(0, ...limits.map(({ retryAfterMs }) => retryAfterMs)),
    limitedHosts: isOfHosts ? limits.flatMap(({ blamed }) => blamed) : undefined,
  };
}

/** Reconciles one TLS Secret with its certificate request, reading from the API instead of a cache. */
export class Issuer {
  readonly #options: IssuerOptions;
  readonly #key: string;
  readonly #request: CertificateRequest;
  #record: OrderRecord;
  #current: IssuedCertificate | undefined;

  constructor(options: IssuerOptions, key: string, request: CertificateRequest) {
    this.#options = options;
    this.#key = key;
    this.#request = request;
    this.#record = { server: options.server };
  }

  /** Returns undefined after an attempt, whose result the next call finds. */
  async reconcile(): Promise<Outcome | undefined> {
    const { client, server, clock, report } = this.#options;
    const { hosts } = this.#request;
    const secret = await getSecret(client, this.#key);
    if (isForeign(this.#key, secret)) {
      const message = 'Balsa did not issue its certificate, and will not renew it: delete it to have one issued';
      return { reason: 'CertificateNotManaged', message, nextAt: clock.now() + foreignCheckMs };
    }
    const current = certificateOf(secret);
    this.#current = current;
    this.#record = withoutExpired(await readRecord(client, this.#key, server), clock.now());
    if (current !== undefined && !this.#needs(hosts)) {
      if (this.#record.order !== undefined) await this.#save({ order: undefined });
      const message = `valid for ${hostsText(current.hosts)} until ${timeText(current.notAfter)}`;
      return { reason: 'CertificateReady', message, nextAt: current.renewAt };
    }
    const wait =
      this.#ifAhead(waitAfterFailure(this.#record, this.#inputs(hosts), hosts)) ??
      this.#reissueWait(hosts) ??
      this.#shareWait();
    if (wait !== undefined) {
      const expiry = current === undefined ? '' : `; the present certificate ends ${timeText(current.notAfter)}`;
      const message = `${wait.why}; next attempt at ${timeText(wait.until)}${expiry}`;
      return { reason: 'CertificateFailed', message, cause: wait.cause, nextAt: wait.until };
    }
    // A failure stays the newest event while it is retried.
    if (this.#record.failure?.inputs !== this.#inputs(hosts))
      report(this.#key, { reason: 'CertificateOrdered', message: `ordering ${hostsText(hosts)} from ${server}` });
    await this.#attempt(hosts);
    return undefined;
  }

  #inputs(hosts: readonly string[]): string {
    return digest(JSON.stringify([hosts, this.#request.retry, this.#options.email, this.#options.ca]));
  }

  /** The present certificate, if nothing but its age speaks against it. */
  #fitting(hosts: readonly string[]): IssuedCertificate | undefined {
    const current = this.#current;
    return current?.server === this.#options.server && coversHosts(current, hosts) ? current : undefined;
  }

  #needs(hosts: readonly string[]): boolean {
    return (this.#fitting(hosts)?.renewAt ?? 0) <= this.#options.clock.now();
  }

  #ifAhead(wait: Wait | undefined): Wait | undefined {
    return wait !== undefined && wait.until > this.#options.clock.now() ? wait : undefined;
  }

  #reissueWait(hosts: readonly string[]): Wait | undefined {
    return this.#ifAhead(waitAfterIssue(this.#record, this.#inputs(hosts), this.#fitting(hosts)));
  }

  async #save(change: Partial<OrderRecord>): Promise<void> {
    this.#record = { ...this.#record, ...change };
    await writeRecord(this.#options.client, this.#key, this.#record);
  }

  /** Neither a renewal nor an order in flight counts against the CA's limit on orders. */
  #shareWait(): Wait | undefined {
    const { clock, orderShares } = this.#options;
    const isRenewal = this.#current !== undefined && this.#current.renewAt <= clock.now();
    const waitMs = isRenewal || this.#record.order !== undefined ? 0 : orderShares.waitMs(this.#key);
    const { count, hours } = ordersPerNamespace;
    const why = `too many orders: one namespace may place ${count} in ${hours} hours`;
    return waitMs > 0 ? { until: clock.now() + waitMs, why, cause: 'TooManyOrders' } : undefined;
  }

  /** Orders the hosts, and after each failure those that are not to blame: the CA names them one check at a time. */
  async #attempt(hosts: readonly string[]): Promise<void> {
    const { client, clock, signal } = this.#options;
    const inputs = this.#inputs(hosts);
    const before = this.#record.failure?.inputs === inputs ? this.#record.failure : undefined;
    // Nothing is ordered while the record cannot be written: failures would not back off.
    await this.#save({ attemptedAt: clock.now() });
    // An order for some of the hosts may be issued already, and is finished first.
    const unfinished = this.#record.order?.hosts.split(',') ?? hosts;
    const isPart = unfinished.every((host) => hosts.includes(host)) && before !== undefined;
    let ordered = isPart && unfinished.length < hosts.length ? unfinished : hosts;
    const setbacks: Setback[] = [];
    for (;;) {
      try {
        await this.#issue(ordered);
        break;
      } catch (error) {
        // The challenges stay, and the next leader resumes the order.
        signal.throwIfAborted();
        const details: FailureDetails = error instanceof AcmeError ? error.details : { isOutage: true };
        const { isOutage = false, retryAfterMs = 0 } = details;
        const blamed = blamedHosts(details, ordered);
        setbacks.push({ message: errorMessage(error), cause: details.cause, retryAfterMs, blamed });
        const failure = { at: clock.now(), inputs, count: (before?.count ?? 0) + 1, isOutage, ...summaryOf(setbacks) };
        await this.#save({ failure, ...(!isOutage && !retryAfterMs && { order: undefined }) });
        // The CA may still fetch the challenges.
        if (isOutage) return;
        const failed = setbacks.flatMap((setback) => setback.blamed);
        ordered = hosts.filter((host) => !failed.includes(host));
        if (blamed.length === 0 || !this.#goesOnWith(ordered, failed)) break;
      }
    }
    await withdrawChallenges(client, this.#key);
  }

  /** Hosts that fail do not hold up the rest, but keep the certificate that they have until the last tenth of its life. */
  #goesOnWith(rest: readonly string[], failed: readonly string[]): boolean {
    if (rest.length === 0) return false;
    const kept = failed.map((host) => this.#fitting([host])).find(Boolean);
    if (kept !== undefined && kept.notAfter - kept.lifetimeMs / 10 > this.#options.clock.now()) return false;
    return this.#needs(rest) && this.#reissueWait(rest) === undefined;
  }

  async #issue(hosts: readonly string[]): Promise<void> {
    const { client, server, account, clock, signal, currentRequest, orderShares } = this.#options;
    const saved = this.#record.order?.hosts === hosts.join() ? this.#record.order : undefined;
    const isRenewal = this.#fitting(hosts)?.hosts.length === hosts.length;
    // A first attempt counts even if it places no order, since it leaves a record in kube-system.
    const isFirst = saved === undefined && this.#record.failure === undefined;
    if (isFirst && !isRenewal) orderShares.spend(this.#key);
    const session = await account.logIn();
    const resumed = saved && (await resumeOrder(session, saved.url));
    const key = saved && resumed ? saved.key : newPrivateKey();
    const order = resumed ?? (await session.createOrder(hosts));
    if (!resumed && !isFirst && !isRenewal) orderShares.spend(this.#key);
    if (!resumed) await this.#save({ order: { at: clock.now(), url: order.url, hosts: hosts.join(), key } });
    const cert = await completeOrder(session, order, key, (all) =>
      publishChallenges(client, this.#key, all, signal, this.#options),
    );
    const pair = { cert, key };
    const issued = certificateOf({ metadata: {}, data: secretData(pair) });
    if (issued === undefined || !coversHosts(issued, hosts))
      throw new AcmeError('the ACME server has sent no certificate for the key and the hosts of the order');
    if (!hosts.every((host) => currentRequest(this.#key)?.hosts.includes(host))) return;
    await writeSecret(client, this.#key, server, pair);
    const inputs = this.#inputs(hosts);
    const earlier = this.#record.issued?.inputs === inputs && !this.#fitting(hosts) ? this.#record.issued.count : 0;
    await this.#save({
      order: undefined,
      issued: { at: clock.now(), inputs, count: earlier + 1 },
      ...(hosts === this.#request.hosts && { failure: undefined }),
    });
  }
}
