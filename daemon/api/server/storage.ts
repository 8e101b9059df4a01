import { heapBytes } from '../../lib/heap-size.ts';
import { encryptedStore, type Keyrings } from '../../store/encryption/encrypted-store.ts';
import type { Store } from '../../store/store.ts';
import { EncryptionKeys } from '../encryption/encryption-keys.ts';
import { formatMebibytes, memoryBudget } from '../memory-budget.ts';
import { trackUpdate } from '../patch/managed-fields.ts';
import { Registry } from '../registry/registry.ts';
import { followServiceRanges, reserveForServices } from '../registry/service-reservations.ts';
import { parseMaxStoredBytes } from '../registry/storage-limit.ts';
import { measuredStore } from '../registry/storage-metrics.ts';
import { ServiceAllocator } from '../resources/service-allocation.ts';
import { resourceRows } from '../resources/table.ts';
import type { ResourceCache } from '../watchcache/resource-cache.ts';
import type { ApiContext, ApiNeeds } from './components.ts';

export interface Encryption {
  readonly store: Store;
  readonly keys?: Keyrings;
}

/** Returns the store as the registry sees it: with metrics, and encrypted as `--encryption-provider-config` says. */
export function wrapStore(_: unknown, { options, logger, onStop }: ApiContext): Encryption {
  const measured = measuredStore(options.store, resourceRows);
  if (options.encryptionConfig === undefined) return { store: measured };
  const keys = new EncryptionKeys(options.encryptionConfig, resourceRows, logger);
  onStop(keys.follow());
  return { store: encryptedStore(measured, keys, logger), keys };
}

/** Loads the stored objects into the watch caches. */
export async function startRegistry(
  { encryption: { store }, admission }: ApiNeeds<'encryption' | 'admission'>,
  { options, onStop }: ApiContext,
): Promise<Registry> {
  const { logger } = options;
  const maxStoredBytes = parseMaxStoredBytes(options.maxStoredBytes);
  const registry = new Registry({
    store,
    rows: resourceRows,
    track: trackUpdate,
    admission: admission.chain,
    maxStoredBytes,
    logger,
  });
  onStop(() => registry.hub.stop());
  await registry.hub.start();
  onStop(() => registry.limit.quota.stop());
  await registry.limit.quota.start();
  const sizes = {
    stored: formatMebibytes(registry.hub.usage.storedBytes),
    limit: formatMebibytes(maxStoredBytes),
    heap: formatMebibytes(heapBytes),
  };
  if (maxStoredBytes > memoryBudget.stored)
    logger.warn(sizes, '--max-stored-bytes is more than an eighth of the heap: the server may run out of memory');
  else logger.info(sizes, 'the stored objects are loaded');

  const cacheOf = cachesOf(registry);
  const serviceCidrs = options.serviceCidr.split(',');
  const allocator = new ServiceAllocator({ serviceCidrs, nodePortRange: options.nodePortRange });
  registry.reservations.reserve = reserveForServices(allocator, cacheOf('', 'services'));
  followServiceRanges(allocator, cacheOf('networking.k8s.io', 'servicecidrs'), serviceCidrs);
  return registry;
}

/** Returns the look-up of watch caches by group and resource, for resources served as v1. */
export const cachesOf =
  (registry: Registry) =>
  (group: string, resource: string): ResourceCache =>
    registry.hub.cacheOf(registry.require(group, 'v1', resource));
