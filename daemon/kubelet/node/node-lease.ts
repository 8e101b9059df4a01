import { isApiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import { formatMicroTime } from '../../apimachinery/time.ts';
import { leases } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Logger } from '../../lib/logger.ts';
import { guarded } from '../../lib/uncaught-errors.ts';

type LeaseKey = { readonly namespace: string; readonly name: string };

const leaseNamespace = 'kube-node-lease';
const durationSeconds = 40;
const maxRenewMs = 10_000;
/** The only node of a cluster has nothing to fail over to, and its renewals are most of what it writes to its disk. */
export const loneRenewMs = 30_000;
const retryMs = 1000;
/**
 * Nodes renew at multiples of this on their clocks. Renewals that arrive together share a server's wake-ups and its fsync, which halves
 * their cost. A longer step would make bursts that hold up other requests in a large cluster.
 */
export const renewalStepMs = 1000;

/** Returns the time until a node's next renewal. `share`, from 0 to 1, picks the node's step within the interval. */
export function untilRenewalMs(share: number, nowMs: number, intervalMs = maxRenewMs): number {
  const renewMs = Math.min(intervalMs, maxRenewMs);
  const offsetMs = Math.floor((share * renewMs) / renewalStepMs) * renewalStepMs;
  return renewMs - ((nowMs + offsetMs) % renewMs);
}

/** Renews the node's Lease at least every 10 s: the sign of life that the node lifecycle controller goes by. */
export class NodeLease {
  readonly #client: ApiClient;
  readonly #name: string;
  readonly #nodeUid: () => string | undefined;
  readonly #logger: Logger;
  readonly #intervalMs: number;
  /** Fixed, so that nodes which retry together after an outage spread out again. */
  readonly #share = Math.random();
  readonly #isLoneNode: () => Promise<boolean>;
  /** The Node that owns the Lease, since the last renewal that wrote all of it. */
  #owner: { readonly uid: string | undefined } | undefined;
  #renewedAt = Number.NEGATIVE_INFINITY;
  #isLone = false;
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;
  #isFailing = false;
  #onRecovered: (() => void) | undefined;
  #current: Promise<void> = Promise.resolve();

  constructor(
    client: ApiClient,
    name: string,
    nodeUid: () => string | undefined,
    logger: Logger,
    intervalMs: number,
    isLoneNode = async (): Promise<boolean> => false,
  ) {
    this.#isLoneNode = isLoneNode;
    this.#intervalMs = intervalMs;
    this.#client = client;
    this.#name = name;
    this.#nodeUid = nodeUid;
    this.#logger = logger;
  }

  /** `onRecovered` is called when a renewal succeeds after a failed one. */
  start(onRecovered: () => void): void {
    this.#onRecovered = onRecovered;
    this.#run();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    clearTimeout(this.#timer);
    await this.#current;
  }

  #run(): void {
    this.#current = this.#renewIfDue().then(
      () => {
        this.#again(untilRenewalMs(this.#isLone ? 0 : this.#share, Date.now(), this.#intervalMs));
        if (this.#isFailing && !this.#stopped) this.#onRecovered?.();
        this.#isFailing = false;
      },
      (err: unknown) => {
        this.#owner = undefined;
        this.#isFailing = true;
        if (!this.#stopped) this.#logger.warn({ err }, "cannot renew the node's lease");
        this.#again(retryMs);
      },
    );
  }

  #again(ms: number): void {
    if (this.#stopped) return;
    this.#timer = setTimeout(
      guarded(this.#logger, () => this.#run()),
      ms,
    );
    this.#timer.unref();
  }

  /** A lone node renews at multiples of `loneRenewMs` on its clock, like the leader's Leases. */
  async #renewIfDue(): Promise<void> {
    this.#isLone = this.#owner !== undefined && this.#intervalMs >= maxRenewMs && (await this.#isLoneNode());
    const isBetweenRenewals = Math.round(Date.now() / maxRenewMs) % (loneRenewMs / maxRenewMs) !== 0;
    const canWait = performance.now() + maxRenewMs - this.#renewedAt < loneRenewMs + renewalStepMs;
    if (!(this.#isLone && isBetweenRenewals && canWait)) await this.renew();
  }

  async renew(): Promise<void> {
    const key = { namespace: leaseNamespace, name: this.#name };
    const uid = this.#nodeUid();
    const began = performance.now();
    if (this.#owner === undefined || this.#owner.uid !== uid || !(await this.#patch(key))) await this.#write(key, uid);
    this.#owner = { uid };
    this.#renewedAt = began;
  }

  /** Takes a fifth of an update's bytes on the network. Returns false if the Lease is gone. */
  async #patch(key: LeaseKey): Promise<boolean> {
    const patch = { spec: { renewTime: formatMicroTime() } };
    try {
      await this.#client.patch(leases, key, patch, { type: 'merge', ignoresResult: true });
      return true;
    } catch (error) {
      if (isApiError(error, 'NotFound')) return false;
      throw error;
    }
  }

  async #write(key: LeaseKey, uid: string | undefined): Promise<void> {
    const current = await unlessNotFound(this.#client.get(leases, key));
    const spec = {
      ...current?.spec,
      holderIdentity: this.#name,
      leaseDurationSeconds: durationSeconds,
      renewTime: formatMicroTime(),
    };
    const owner =
      uid === undefined ? {} : { ownerReferences: [{ apiVersion: 'v1', kind: 'Node', name: this.#name, uid }] };
    const metadata = { ...(current?.metadata ?? key), ...owner };
    if (current !== undefined) await this.#client.update(leases, { ...current, metadata, spec });
    else await this.#client.create(leases, { apiVersion: 'coordination.k8s.io/v1', kind: 'Lease', metadata, spec });
  }
}
