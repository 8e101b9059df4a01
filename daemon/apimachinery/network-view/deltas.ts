// A delta names everything that changed at any step of a range of revisions, with its last value. It can therefore be applied
// to the state at any revision of that range, and a node resumes on a server whose batches begin elsewhere.
import type { KubernetesObject } from '../resource.ts';
import type { Endpoint } from '../types/discovery-v1.ts';

/** The endpoints of a slice that have one first address. None: the address has gone. */
type AddressEndpoints = [address: string, endpoints: Endpoint[]];

/** An object without its `endpoints`, or null if it has gone; for an EndpointSlice, also the endpoints that changed. */
export type Delta = [key: string, object: KubernetesObject | null, endpoints?: AddressEndpoints[]];

type ViewObject = KubernetesObject & { endpoints?: Endpoint[] };

function byAddress(endpoints: readonly Endpoint[] = []): Map<string, Endpoint[]> {
  const groups = new Map<string, Endpoint[]>();
  for (const endpoint of endpoints) {
    const address = endpoint.addresses?.[0] ?? '';
    const group = groups.get(address);
    if (group === undefined) groups.set(address, [endpoint]);
    else group.push(endpoint);
  }
  return groups;
}

const withoutEndpoints = ({ endpoints: _endpoints, ...rest }: ViewObject): KubernetesObject => rest;

const differs = (a: unknown, b: unknown): boolean => JSON.stringify(a) !== JSON.stringify(b);

/** Returns the delta that creates a reduced object. */
export const deltaOf = (key: string, object: ViewObject): Delta =>
  object.endpoints === undefined ? [key, object] : [key, withoutEndpoints(object), [...byAddress(object.endpoints)]];

/** Gathers changes of reduced objects into one delta for each object. */
export class DeltaBatch {
  readonly #changed = new Map<string, { object: KubernetesObject | null; endpoints?: Map<string, Endpoint[]> }>();

  get size(): number {
    return this.#changed.size;
  }

  /** Undefined stands for an object that is not in the view. */
  add(key: string, before: ViewObject | undefined, after: ViewObject | undefined): void {
    if (before?.endpoints === undefined && after?.endpoints === undefined) {
      if (differs(before, after)) this.#changed.set(key, { object: after ?? null });
      return;
    }
    const endpoints = this.#changed.get(key)?.endpoints ?? new Map<string, Endpoint[]>();
    const [old, current] = [byAddress(before?.endpoints), byAddress(after?.endpoints)];
    for (const address of old.keys()) if (!current.has(address)) endpoints.set(address, []);
    for (const [address, group] of current) if (differs(old.get(address), group)) endpoints.set(address, group);
    const object = after && withoutEndpoints(after);
    if (endpoints.size > 0 || differs(before && withoutEndpoints(before), object))
      this.#changed.set(key, { object: object ?? null, endpoints });
  }

  /** In key order: the pods of one workload compress well, and share their parts on the node. */
  *deltas(): Generator<Delta> {
    for (const key of [...this.#changed.keys()].sort()) {
      const { object, endpoints } = this.#changed.get(key)!;
      yield object === null || endpoints === undefined ? [key, object] : [key, object, [...endpoints]];
    }
  }
}

/** Returns the object after a delta, with its endpoints in the order of their addresses; undefined if it has gone. */
export function applyDelta(before: ViewObject | undefined, [, object, changed]: Delta): ViewObject | undefined {
  if (object === null || changed === undefined) return object ?? undefined;
  const groups = new Map([...byAddress(before?.endpoints), ...changed]);
  return { ...object, endpoints: [...groups.keys()].sort().flatMap((address) => groups.get(address)!) };
}
