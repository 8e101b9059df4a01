import { findCondition } from '../../apimachinery/conditions.ts';
import type { Service } from '../../apimachinery/types/core-v1.ts';
import type { ServiceCIDR } from '../../apimachinery/types/networking-v1.ts';
import type { ServiceAllocator } from '../resources/service-allocation.ts';
import type { ResourceCache } from '../watchcache/resource-cache.ts';
import type { Reserve } from './reservations.ts';

/** Cluster IPs and node ports of services: the allocator sees those that are stored, by the watch cache. */
export function reserveForServices(allocator: ServiceAllocator, cache: ResourceCache): Reserve {
  const observed = new Map<string, Service>();
  const load = (): void => {
    for (const service of observed.values()) allocator.forget(service);
    observed.clear();
    for (const { key, object } of cache.list('')) observed.set(key, object as Service);
    for (const service of observed.values()) allocator.observe(service);
  };
  load();
  cache.onReset(load);
  cache.subscribe((events) => {
    for (const { type, object } of events) {
      const before = observed.get(object.key);
      if (before !== undefined) allocator.forget(before);
      if (type === 'DELETED') {
        observed.delete(object.key);
        continue;
      }
      observed.set(object.key, object.object as Service);
      allocator.observe(object.object as Service);
    }
  });
  return (row, object, old) =>
    row.storage === 'services/specs' ? allocator.allocate(object as Service, old as Service | undefined) : undefined;
}

/**
 * Addresses come from every ServiceCIDR that is ready and not being deleted: those of the cluster's own (`kubernetes`) first.
 * Until there is any, they come from `configured`.
 */
export function followServiceRanges(
  allocator: ServiceAllocator,
  cache: ResourceCache,
  configured: readonly string[],
): void {
  const load = (): void => {
    const all = cache.list('').map(({ object }) => object as ServiceCIDR);
    const usable = all.filter(
      ({ metadata, status }) =>
        metadata.deletionTimestamp === undefined && findCondition(status?.conditions, 'Ready')?.status !== 'False',
    );
    const isOwn = ({ metadata }: ServiceCIDR) => metadata.name === 'kubernetes';
    const ordered = [...usable.filter(isOwn), ...usable.filter((one) => !isOwn(one))];
    allocator.setRanges(all.length === 0 ? configured : ordered.flatMap(({ spec }) => spec?.cidrs ?? []));
  };
  load();
  cache.onReset(load);
  cache.subscribe(load);
}
