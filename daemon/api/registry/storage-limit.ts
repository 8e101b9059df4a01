import { apiError } from '../../apimachinery/api-error.ts';
import { withRefusal } from '../../apimachinery/balsa/own-refusals.ts';
import { storageLimitCause } from '../../apimachinery/balsa/storage-limit-error.ts';
import { tryParseQuantity, unitsOf } from '../../apimachinery/quantity.ts';
import type { Logger } from '../../lib/logger.ts';
import { formatMebibytes, mebibyte, memoryBudget, objectOverheadBytes } from '../memory-budget.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { forbidden, qualifiedResource } from '../status-errors.ts';
import type { WatchCaches } from '../watchcache/watch-caches.ts';
import { type Account, accountOf, type Growth, mayUseReserve, StorageReserve } from './storage-reserve.ts';
import type { StoreQuota } from './store-quota.ts';
import type { StoredObject } from './stored-object.ts';

/** The value of `--max-stored-bytes`. Throws when it is no size. */
export function parseMaxStoredBytes(text: string | undefined): number {
  if (text === undefined || text === '') return memoryBudget.stored;
  const bytes = tryParseQuantity(text) === undefined ? 0 : unitsOf(text);
  if (bytes >= mebibyte) return bytes;
  throw new Error(`--max-stored-bytes: ${JSON.stringify(text)} is not a size of at least 1Mi, such as 200Mi or 2Gi`);
}

/** Short lists are given to controllers however much is stored. */
const shortListBytes = 8 * mebibyte;
const warnFromShare = 0.8;
/** How long a refusal is reported, and how often one is logged. */
const refusalMs = 60_000;
const leastReserveBytes = 8 * mebibyte;

const writerOf = ({ row, object }: Growth): string => `${object.metadata?.namespace}/${row.storage}`;

/** Keeps what is stored within what the server can hold in memory, and within the store's quota. */
export class StorageLimit {
  readonly maxBytes: number;
  readonly quota: StoreQuota;
  readonly #hub: WatchCaches;
  readonly #logger: Logger;
  readonly #reserve: StorageReserve;
  /** The size of writes that the store has not answered yet. */
  #inFlightBytes = 0;
  #refused = { bytes: 0, at: Number.NEGATIVE_INFINITY };
  #warnedAt = Number.NEGATIVE_INFINITY;

  constructor(hub: WatchCaches, maxBytes: number, quota: StoreQuota, logger: Logger) {
    this.#hub = hub;
    this.maxBytes = maxBytes;
    this.quota = quota;
    this.#logger = logger;
    this.#reserve = new StorageReserve(this.#reserveBytes);
    hub.usage.onChange = (object, bytes) => this.#record(object, bytes);
  }

  /** For credits, and as much again for debts: together with the limit, `memoryBudget.overload`. */
  get #reserveBytes(): number {
    return Math.max(this.maxBytes / 2, leastReserveBytes);
  }

  /**
   * Fails with 403, as an exceeded quota does: clients do not repeat the request, and controllers back off. Returns the account, if the
   * write needs the reserve.
   */
  check(growth: Growth): Account | undefined {
    const { quota } = this;
    const { row, object, bytes, writtenBytes } = growth;
    if (quota.isFull && writtenBytes > 0 && !quota.hasAllowance(writerOf(growth))) throw this.#refusal(growth);
    if (bytes <= 0) return undefined;
    if (!quota.isFull && this.#hub.usage.storedBytes + this.#inFlightBytes + bytes <= this.maxBytes) return undefined;
    if (!mayUseReserve(growth)) throw this.#refusal(growth);
    const account = accountOf(row, object.metadata?.namespace ?? '', () => object);
    const sharedBytes = Math.min(this.#reserveBytes, quota.isFull ? quota.quotaBytes / 16 : Number.POSITIVE_INFINITY);
    if (!this.#reserve.hasRoom(account, growth, sharedBytes)) throw this.#refusal(growth);
    return account;
  }

  /** As `check`; the bytes count as stored until the returned function is called. */
  reserve(growth: Growth): () => void {
    const account = this.check(growth);
    const bytes = Math.max(growth.bytes, 0);
    const release = account && this.#reserve.hold(account, bytes);
    this.quota.written(() => writerOf(growth), growth.writtenBytes);
    this.#inFlightBytes += bytes;
    return () => {
      this.#inFlightBytes -= bytes;
      release?.();
    };
  }

  /** Says so while creates are refused: even the smallest, or one as large as was refused a moment ago. */
  problem(): string | undefined {
    const { storedBytes } = this.#hub.usage;
    const isRecent = performance.now() - this.#refused.at < refusalMs && storedBytes > warnFromShare * this.maxBytes;
    const wanted = storedBytes + Math.max(2 * objectOverheadBytes, isRecent ? this.#refused.bytes : 0);
    return this.quota.isFull || wanted > this.maxBytes ? `creates are refused: ${this.#reached()}` : undefined;
  }

  warning(): string | undefined {
    const share = this.#hub.usage.storedBytes / this.maxBytes;
    const isQuota = this.quota.usedShare > share;
    const used = Math.max(share, this.quota.usedShare);
    if (used < warnFromShare) return undefined;
    return `warning: ${Math.floor(used * 100)}% of ${this.#describe(isQuota, 'is used')}`;
  }

  /** Fails with 429 when a component of this process could not hold these objects, whole or their metadata. */
  checkDecodedList(row: ResourceDescriptor, objects: readonly StoredObject[], isWhole: boolean): void {
    const { isOverloaded, overloadBytes } = this.#hub.usage;
    const bytes = objects.reduce((sum, { size }) => sum + (isWhole ? size : 0) + objectOverheadBytes, 0);
    // Only packed objects can be longer than all that is stored.
    if (bytes <= (isOverloaded ? shortListBytes : overloadBytes)) return;
    const remedy = isOverloaded
      ? `components that need them wait until less than ${formatMebibytes(overloadBytes)} is stored; delete some`
      : 'list them in pages';
    throw apiError(
      'TooManyRequests',
      `${qualifiedResource(row.handle)} take ${formatMebibytes(bytes)}, more than this server's memory holds: ${remedy}, or give the server more memory`,
    );
  }

  #record(object: StoredObject, bytes: number): void {
    const { storedBytes } = this.#hub.usage;
    // Far from the limit nobody needs a credit, and no object is decoded for its owner.
    if (storedBytes < this.maxBytes / 2 && this.quota.usedShare < warnFromShare && this.#reserve.isUnused) return;
    const isFull = storedBytes > this.maxBytes || this.quota.isFull;
    if (!isFull) this.#reserve.clearDebts();
    const account = accountOf(object.row, object.namespace, () => object.peek());
    this.#reserve.record(account, bytes, isFull, performance.now());
  }

  #refusal({ row, bytes }: Growth): Error {
    const message = this.#reached();
    const now = performance.now();
    this.#refused = { bytes, at: now };
    if (now - this.#warnedAt >= refusalMs) {
      this.#warnedAt = now;
      this.#logger.warn({ storedBytes: this.#hub.usage.storedBytes }, `writes are refused: ${message}`);
    }
    return withRefusal(forbidden(row.handle, '', message), { reason: storageLimitCause, message });
  }

  /** Without figures that change: controllers copy the message into a status, and each new status wakes them. */
  #reached(): string {
    return this.#describe(this.quota.isFull, 'is reached');
  }

  #describe(isQuota: boolean, state: string): string {
    const caches = this.#hub.caches().map((cache) => ({ cache, bytes: isQuota ? cache.textBytes : cache.storedBytes }));
    const { cache } = caches.reduce((one, other) => (other.bytes > one.bytes ? other : one));
    const most = `${state}, and ${qualifiedResource(cache.row.handle)} take the most; delete objects`;
    return isQuota
      ? `the cluster's storage limit on disk, 90% of the store's quota of ${formatMebibytes(this.quota.quotaBytes)}, ${most}, or update large ones less often`
      : `the cluster's storage limit of ${formatMebibytes(this.maxBytes)} ${most}, or give the servers more memory and raise --max-stored-bytes`;
  }
}
