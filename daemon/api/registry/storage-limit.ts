import { apiError } from '../../apimachinery/api-error.ts';
import type { Identity } from '../../apimachinery/identity.ts';
import { tryParseQuantity, unitsOf } from '../../apimachinery/quantity.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { storageLimitCause } from '../../apimachinery/storage-limit-error.ts';
import type { Logger } from '../../lib/logger.ts';
import { formatMebibytes, mebibyte, memoryBudget } from '../memory-budget.ts';
import type { ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { forbidden, qualifiedResource } from '../status-errors.ts';
import type { WatchCaches } from '../watchcache/watch-caches.ts';

/** The value of `--max-stored-bytes`. Throws when it is no size. */
export function parseMaxStoredBytes(text: string | undefined): number {
  if (text === undefined || text === '') return memoryBudget.stored;
  const bytes = tryParseQuantity(text) === undefined ? 0 : unitsOf(text);
  if (bytes >= mebibyte) return bytes;
  throw new Error(`--max-stored-bytes: ${JSON.stringify(text)} is not a size of at least 1Mi, such as 200Mi or 2Gi`);
}

/** How many reserves beyond the limit a write may use. */
const reservesFor = { ordinary: 0, progress: 1, essential: 2 } as const;
export type WritePriority = keyof typeof reservesFor;

/** An update that adds no more is a status, a binding, a finalizer or a label. */
const smallGrowthBytes = 4096;
const largestEssentialBytes = 64 * 1024;
/** What nodes, joins, heartbeats and the cluster's own settings are made of, by storage: anywhere, or in `systemNamespaces`. */
const essentialAnywhere: ReadonlySet<string> = new Set(['nodes', 'csinodes', 'certificatesigningrequests']);
const essentialInSystem: ReadonlySet<string> = new Set(['leases', 'secrets', 'configmaps']);
const systemNamespaces: ReadonlySet<string> = new Set(['kube-system', 'kube-node-lease', 'kube-public']);
/** Short lists are given to controllers however much is stored. */
const shortListBytes = 8 * mebibyte;
const warnEveryMs = 60_000;

/** A write as the limit sees it. */
export interface Growth {
  readonly row: ResourceDescriptor;
  readonly object: KubernetesObject;
  readonly identity: Identity;
  readonly isCreate: boolean;
  /** By how much the stored objects grow. */
  readonly bytes: number;
}

export function priorityOf({ row, object, identity, isCreate, bytes }: Growth): WritePriority {
  const { namespace = '', deletionTimestamp } = object.metadata ?? {};
  const { resource } = row.handle;
  const isEssential =
    identity.name === 'system:apiserver' ||
    deletionTimestamp !== undefined ||
    essentialAnywhere.has(resource) ||
    (essentialInSystem.has(resource) && systemNamespaces.has(namespace));
  if (isEssential && bytes <= largestEssentialBytes) return 'essential';
  if (bytes > smallGrowthBytes) return 'ordinary';
  // Where `kubectl describe` shows why a workload has no pods.
  const tellsOfRefusal = resource === 'events' && (object as { reason?: string }).reason === 'FailedCreate';
  return !isCreate || tellsOfRefusal ? 'progress' : 'ordinary';
}

/** Keeps what is stored within what the server can hold in memory. */
export class StorageLimit {
  readonly maxBytes: number;
  readonly #hub: WatchCaches;
  readonly #logger: Logger;
  readonly #reserveBytes: number;
  /** Where the reserves begin: at the limit, or at the least that was stored since a start above it. */
  #base = Number.POSITIVE_INFINITY;
  /** Of writes that the store has not answered yet. */
  #inFlightBytes = 0;
  #warnedAt = Number.NEGATIVE_INFINITY;

  constructor(hub: WatchCaches, maxBytes: number, logger: Logger) {
    this.#hub = hub;
    this.maxBytes = maxBytes;
    this.#logger = logger;
    this.#reserveBytes = Math.max(maxBytes / 4, 4 * mebibyte);
  }

  /** Fails with 403, as an exceeded quota does: clients do not repeat the request, and controllers back off. */
  check(growth: Growth): void {
    if (growth.bytes <= 0) return;
    const { storedBytes } = this.#hub.usage;
    this.#base = Math.min(this.#base, Math.max(this.maxBytes, storedBytes));
    const wanted = storedBytes + this.#inFlightBytes + growth.bytes;
    if (wanted <= this.maxBytes) return;
    const reserves = reservesFor[priorityOf(growth)];
    if (reserves > 0 && wanted <= this.#base + reserves * this.#reserveBytes) return;
    // Without figures that change: controllers copy the message into a status, and each new status wakes them.
    const message =
      `the cluster's storage limit of ${formatMebibytes(this.maxBytes)} is reached, and ${this.#largest()} take the most; ` +
      'delete objects, or give the servers more memory and raise --max-stored-bytes';
    if (performance.now() - this.#warnedAt >= warnEveryMs) {
      this.#warnedAt = performance.now();
      this.#logger.warn({ storedBytes }, `writes are refused: ${message}`);
    }
    const error = forbidden(growth.row.handle, '', message);
    error.status.details = { ...error.status.details, causes: [{ reason: storageLimitCause, message }] };
    throw error;
  }

  /** As `check`; the bytes count as stored until `release` is called with them. */
  reserve(growth: Growth): void {
    this.check(growth);
    this.#inFlightBytes += Math.max(growth.bytes, 0);
  }

  release({ bytes }: Growth): void {
    this.#inFlightBytes -= Math.max(bytes, 0);
  }

  /** Fails with 429 when a component of this process could not hold so many bytes of objects decoded. */
  checkDecodedList(row: ResourceDescriptor, bytes: number): void {
    const { isOverloaded, overloadBytes } = this.#hub.usage;
    if (!isOverloaded || bytes <= shortListBytes) return;
    throw apiError(
      'TooManyRequests',
      `${qualifiedResource(row.handle)} take ${formatMebibytes(bytes)}, more than this server's memory holds: components that need them ` +
        `wait until less than ${formatMebibytes(overloadBytes)} is stored; delete some, or give the server more memory`,
    );
  }

  #largest(): string {
    const largest = this.#hub.caches().reduce((one, other) => (other.storedBytes > one.storedBytes ? other : one));
    return qualifiedResource(largest.row.handle);
  }
}
