import { randomUUID } from 'node:crypto';
import { apiError, isApiError, unlessNotFound } from '../apimachinery/api-error.ts';
import { formatMicroTime } from '../apimachinery/time.ts';
import type { Lease } from '../apimachinery/types/coordination-v1.ts';
import { leases } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { recordNewLeader } from '../leader-election/leader-lease.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { pollUntil } from '../lib/retry.ts';
import { guarded } from '../lib/uncaught-errors.ts';

const key = { namespace: 'kube-system', name: 'kube-controller-manager' };
/** Names the server that `balsactl leader transfer` has chosen. */
const successorAnnotation = 'balsa.local/next-leader';

/* The first three are kube-controller-manager's defaults. */
/** Others wait this long after the last renewal that they saw. */
const leaseDurationMs = 15_000;
/** A leader that cannot renew for this long steps down, which leaves its controllers five seconds to stop. */
const renewDeadlineMs = 10_000;
const renewEveryMs = 2000;
const pollEveryMs = 1000;
/** How long a free Lease is left to the chosen successor. */
const successorTimeoutMs = 5000;
const transferTimeoutMs = 30_000;

const holderOf = (lease: Lease | undefined): string => lease?.spec?.holderIdentity ?? '';
const nodeOf = (identity: string): string => identity.split('_')[0]!;
const successorOf = (lease: Lease | undefined): string | undefined =>
  lease?.metadata.annotations?.[successorAnnotation];

/**
 * Elects the server that runs the scheduler and the controllers, by a Lease. Expiry is measured on this host's monotonic clock, from
 * when the Lease was seen to change: the clocks of others are not trusted.
 */
export class LeaseElection {
  readonly identity: string;
  /** The revision at which this server acquired the Lease; greater for each new leader. */
  term = 0;
  readonly #nodeName: string;
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #listeners = new Set<(isLeader: boolean) => void>();
  /** One for each user of the leadership, settled when it has stopped. */
  readonly #holds = new Set<Promise<void>>();
  #client: ApiClient | undefined;
  #observed: Lease | undefined;
  #observedAt = 0;
  /** The holder at the start, if that is this node's previous process. */
  #predecessor: string | undefined;
  #isLeader = false;
  #cancelDeadline = (): void => {};

  constructor(nodeName: string, logger: Logger, clock: Clock = systemClock) {
    this.identity = `${nodeName}_${randomUUID()}`;
    this.#nodeName = nodeName;
    this.#logger = logger;
    this.#clock = clock;
  }

  get isLeader(): boolean {
    return this.#isLeader;
  }

  /** The node that held the Lease when it was last read; empty: none. */
  get leaderName(): string {
    return nodeOf(holderOf(this.#observed));
  }

  onChange(listener: (isLeader: boolean) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** The Lease is not released to another server until the returned function is called. */
  hold(): () => void {
    const { promise: held, resolve: release } = Promise.withResolvers<void>();
    this.#holds.add(held);
    return () => {
      this.#holds.delete(held);
      release();
    };
  }

  /** Takes part until stopped. A leader that is stopped releases the Lease, so that the next need not wait for it to expire. */
  run(client: ApiClient): { stop(): Promise<void> } {
    this.#client = client;
    let isStopped = false;
    let cancelTimer = (): void => {};
    const round = async (): Promise<void> => {
      await this.#tryOnce(client).catch((err: unknown) => {
        if (!isApiError(err, 'Conflict') && !isApiError(err, 'AlreadyExists'))
          this.#logger.warn({ err }, 'cannot read or write the leader Lease');
      });
      if (isStopped) return;
      cancelTimer = this.#clock.after(
        this.#isLeader ? renewEveryMs : pollEveryMs,
        guarded(this.#logger, () => {
          running = round();
        }),
      );
    };
    let running = round();
    return {
      stop: async () => {
        isStopped = true;
        cancelTimer();
        await running;
        this.#client = undefined;
        if (!this.#isLeader) return;
        await this.#release(client).catch((err: unknown) => this.#logger.warn({ err }, 'cannot release the Lease'));
      },
    };
  }

  /** Resolves when that server leads. */
  async transfer(nodeName: string): Promise<void> {
    if (await this.#leads(nodeName)) return;
    const metadata = { annotations: { [successorAnnotation]: nodeName } };
    await this.#startedClient().patch(leases, key, { metadata }, { type: 'merge' });
    const hasTakenOver = await pollUntil(() => this.#leads(nodeName), {
      intervalMs: 200,
      timeoutMs: transferTimeoutMs,
      isDone: (leads) => leads || successorOf(this.#observed) !== nodeName,
    });
    if (!hasTakenOver)
      throw apiError('BadRequest', `${nodeName} has not taken over: check that it runs and reaches etcd`);
  }

  /** Resolves when this server leads, if that server does now. */
  async takeOverFrom(nodeName: string): Promise<void> {
    if (await this.#leads(nodeName)) await this.transfer(this.#nodeName);
  }

  #startedClient(): ApiClient {
    if (this.#client === undefined)
      throw apiError('ServiceUnavailable', 'this server is starting: see balsactl status');
    return this.#client;
  }

  /** Reads the Lease: just after an outage of etcd, `leaderName` is still from before the outage. */
  async #leads(nodeName: string): Promise<boolean> {
    await this.#read(this.#startedClient());
    return this.leaderName === nodeName;
  }

  async #read(client: ApiClient): Promise<Lease | undefined> {
    const lease = await unlessNotFound(client.get(leases, key));
    // Deleting the Lease does not stop its holder, so the last one that was seen counts.
    if (lease !== undefined) this.#observe(lease);
    return lease;
  }

  async #tryOnce(client: ApiClient): Promise<void> {
    const startedAt = this.#clock.elapsed();
    const lease = await this.#read(client);
    const isMine = holderOf(this.#observed) === this.identity;
    if (!isMine) this.#stepDown();
    if (isMine && (successorOf(lease) ?? this.#nodeName) !== this.#nodeName) return this.#release(client);
    if (!isMine && !this.#isFree()) return;
    const written = await this.#write(client, lease, isMine);
    const leftMs = startedAt + renewDeadlineMs - this.#clock.elapsed();
    if (leftMs <= 0) return;
    this.#cancelDeadline();
    // A request that never returns must not keep up a leadership that others have given up on.
    this.#cancelDeadline = this.#clock.after(
      leftMs,
      guarded(this.#logger, () => this.#stepDown()),
    );
    if (this.#isLeader) return;
    this.term = Number(written.metadata.resourceVersion);
    recordNewLeader(client, key.name, this.identity, this.#logger);
    this.#set(true);
  }

  #isFree(): boolean {
    const holder = holderOf(this.#observed);
    const ageMs = this.#clock.elapsed() - this.#observedAt;
    const expiryMs = holder === '' || holder === this.#predecessor ? 0 : leaseDurationMs;
    const isChosen = (successorOf(this.#observed) ?? this.#nodeName) === this.#nodeName;
    return ageMs >= expiryMs + (isChosen ? 0 : successorTimeoutMs);
  }

  async #write(client: ApiClient, lease: Lease | undefined, isMine: boolean): Promise<Lease> {
    const renewTime = formatMicroTime(new Date(this.#clock.now()));
    const leaseTransitions = (lease?.spec?.leaseTransitions ?? -1) + 1;
    const spec = {
      ...lease?.spec,
      ...(isMine && lease !== undefined ? {} : { acquireTime: renewTime, leaseTransitions }),
      holderIdentity: this.identity,
      leaseDurationSeconds: leaseDurationMs / 1000,
      renewTime,
    };
    const { [successorAnnotation]: _, ...annotations } = lease?.metadata.annotations ?? {};
    const written = await (lease === undefined
      ? client.create(leases, { metadata: { ...key }, spec })
      : client.update(leases, { ...lease, metadata: { ...lease.metadata, annotations }, spec }));
    this.#observe(written);
    return written;
  }

  #observe(lease: Lease): void {
    const before = this.#observed;
    if (before === undefined && nodeOf(holderOf(lease)) === this.#nodeName) this.#predecessor = holderOf(lease);
    if (
      before === undefined ||
      holderOf(before) !== holderOf(lease) ||
      before.spec?.renewTime !== lease.spec?.renewTime
    )
      this.#observedAt = this.#clock.elapsed();
    this.#observed = lease;
  }

  async #release(client: ApiClient): Promise<void> {
    this.#stepDown();
    await Promise.all(this.#holds);
    const lease = await client.get(leases, key);
    if (holderOf(lease) !== this.identity) return;
    this.#observe(await client.update(leases, { ...lease, spec: { ...lease.spec, holderIdentity: '' } }));
  }

  #stepDown(): void {
    this.#cancelDeadline();
    if (this.#isLeader) this.#set(false);
  }

  #set(isLeader: boolean): void {
    this.#isLeader = isLeader;
    for (const listener of this.#listeners) listener(isLeader);
  }
}
