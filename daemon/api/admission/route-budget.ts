/**
 * `--max-routes-per-namespace`. Every serving node holds all routes in memory, so one namespace could exhaust it.
 * The write is refused, as by a ResourceQuota. If the proxy left stored routes out instead, the requests of a guarded
 * path would fall to a wider rule without that guard.
 */
import { type GatewayRoute, gatewayGroup } from '../../apimachinery/gateway-api.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { Ingress } from '../../apimachinery/types/networking-v1.ts';
import type { Registry } from '../registry/registry.ts';
import type { StoredObject } from '../registry/stored-object.ts';
import type { ResourceCache } from '../watchcache/resource-cache.ts';
import { type AdmissionPlugin, type AdmissionRequest, refusal } from './admission.ts';
import { countGatewayRoute, countIngress, isWithin, type RouteCount, totalRoutes } from './route-counts.ts';

const routeResources = [
  { group: 'networking.k8s.io', resource: 'ingresses' },
  ...['httproutes', 'grpcroutes', 'tlsroutes', 'tcproutes'].map((resource) => ({ group: gatewayGroup, resource })),
];

/** A write that fails after its admission keeps its share of the budget this long. */
const reservationMs = 15_000;

interface Usage extends RouteCount {
  /** The resource, namespace and name of the object. */
  readonly key: string;
  readonly namespace: string;
}

function usageOf(resource: string, object: KubernetesObject): Usage {
  const { namespace = '', name } = object.metadata ?? {};
  const count = resource === 'ingresses' ? countIngress(object as Ingress) : countGatewayRoute(object as GatewayRoute);
  return { ...count, key: `${resource}/${namespace}/${name}`, namespace };
}

/** Of several versions of one object, any may end up in the store. */
function largestPerObject(usages: readonly Usage[]): RouteCount[] {
  const largest = new Map<string, RouteCount>();
  for (const usage of usages) {
    const { routes, surcharge } = largest.get(usage.key) ?? usage;
    largest.set(usage.key, { routes: Math.max(routes, usage.routes), surcharge: Math.max(surcharge, usage.surcharge) });
  }
  return [...largest.values()];
}

/** The routes that are stored, and those that this server has admitted and not yet seen in its caches. */
class RouteLedger {
  readonly #registry: () => Registry;
  readonly #ofStored = new WeakMap<StoredObject, Usage>();
  readonly #followed = new WeakSet<ResourceCache>();
  /** The time at which each reservation expires. */
  readonly #reserved = new Map<Usage, number>();

  constructor(registry: () => Registry) {
    this.#registry = registry;
  }

  usagesIn(namespace: string): Usage[] {
    const now = performance.now();
    for (const [usage, expiresAt] of this.#reserved) if (expiresAt < now) this.#reserved.delete(usage);

    const stored = routeResources.flatMap(({ group, resource }) => {
      const objects = this.#cacheOf(group, resource)?.list(namespace) ?? [];
      return objects.map((object) => this.#usageOfStored(resource, object));
    });
    return [...stored, ...[...this.#reserved.keys()].filter((usage) => usage.namespace === namespace)];
  }

  reserve(usage: Usage): void {
    this.#reserved.set(usage, performance.now() + reservationMs);
  }

  #usageOfStored(resource: string, stored: StoredObject): Usage {
    return this.#ofStored.getOrInsertComputed(stored, () => usageOf(resource, stored.object));
  }

  /** Undefined while the resource's CRD is not installed. */
  #cacheOf(group: string, resource: string): ResourceCache | undefined {
    const registry = this.#registry();
    const row = registry.row(group, 'v1', resource) ?? registry.row(group, 'v1beta1', resource);
    const cache = row && registry.hub.cacheOf(row);
    if (cache === undefined || this.#followed.has(cache)) return cache;

    this.#followed.add(cache);
    cache.subscribe((events) => {
      if (this.#reserved.size > 0)
        for (const { object } of events) this.#release(this.#usageOfStored(resource, object));
    });
    return cache;
  }

  #release(stored: Usage): void {
    for (const usage of this.#reserved.keys())
      if (usage.key === stored.key && isWithin(usage, stored)) this.#reserved.delete(usage);
  }
}

export function routeBudget(registry: () => Registry, budget: number): AdmissionPlugin {
  const ledger = new RouteLedger(registry);

  function validate(request: AdmissionRequest): void {
    const { row, namespace, subresource, object, old, dryRun } = request;
    if (subresource !== '' || object === undefined) return;

    // A namespace that is over a lowered budget can still edit and shrink what it has.
    const wanted = usageOf(row.handle.resource, object);
    if (old !== undefined && isWithin(wanted, usageOf(row.handle.resource, old))) return;

    const total = totalRoutes(largestPerObject([...ledger.usagesIn(namespace), wanted]));
    if (total > budget)
      throw refusal(
        request,
        `namespace ${namespace} would have ${total} routes, and its budget is ${budget}: remove paths or shorten long annotations, or ask an administrator to raise max-routes-per-namespace`,
      );
    if (!dryRun) ledger.reserve(wanted);
  }

  return {
    name: 'RouteBudget',
    operations: ['CREATE', 'UPDATE'],
    resources: routeResources.map(({ group, resource }) => `${resource}.${group}`),
    validate,
  };
}
