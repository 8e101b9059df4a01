import type { RequestInfo } from '../filters/request-info.ts';
import type { Registry } from '../registry/registry.ts';

const objectsPerSeat = 100;
const maxSeats = 10;

/** How many seats a request takes: lists more the longer they are, everything else one. */
export function seatsOf({ verb, resource, query }: RequestInfo, registry: Registry): number {
  if (resource === undefined || (verb !== 'list' && !(verb === 'watch' && query.has('sendInitialEvents')))) return 1;
  const row = registry.row(resource.group, resource.version, resource.resource);
  if (row === undefined) return 1;
  const limit = Number(query.get('limit') ?? 0);
  const { size } = registry.hub.cacheOf(row);
  const objects = limit > 0 ? Math.min(limit, size) : size;
  return Math.min(maxSeats, Math.max(1, Math.ceil(objects / objectsPerSeat)));
}
