import { serviceKeyOf } from '../apimachinery/endpoint-slices.ts';
import { keyOf } from '../apimachinery/object-key.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import type { ConfigMap, Secret, Service } from '../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import { configmaps, endpointslices, secrets, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Informer, SharedInformers } from '../client/informer.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { within } from '../lib/bounded-wait.ts';
import type { Logger } from '../lib/logger.ts';

/** The objects that routes refer to. Keys are `namespace/name`. */
export interface References {
  service(key: string): Service | undefined;
  slicesOf(serviceKey: string): readonly EndpointSlice[];
  configMap(key: string): ConfigMap | undefined;
  secret(key: string, type: 'kubernetes.io/tls' | 'Opaque'): Secret | undefined;
}

/** A Secret that cannot be read holds up the other routes this long, once. */
const firstReadTimeoutMs = 3000;

/** Any other name is no object's, and would not be a name in a selector either. */
const isObjectKey = (key: string): boolean => /^[a-z\d-]+\/[a-z\d.-]+$/.test(key);

/** Calls `changed` with the old and the new state of each object that changes. */
export function onChange<T>(informer: Informer<T>, changed: (object: T) => void, same?: (a: T, b: T) => boolean): void {
  informer.addHandler({
    onAdd: changed,
    onUpdate(object, old) {
      if (same?.(object, old)) return;
      changed(old);
      changed(object);
    },
    onDelete: changed,
  });
}

/** Whether only the status differs. */
export const sameSpec = (a: KubernetesObject, b: KubernetesObject): boolean =>
  a.metadata?.generation !== undefined &&
  a.metadata.generation === b.metadata?.generation &&
  a.metadata.uid === b.metadata.uid &&
  JSON.stringify(a.metadata.annotations) === JSON.stringify(b.metadata.annotations);

/** Watches what the last computation asked for, and nothing else. Each Secret is watched by its name: a node may read no others. */
export class ReferencedObjects {
  readonly #client: ApiClient;
  readonly #logger: Logger;
  readonly #changed: () => void;
  readonly #slicesChanged: () => void;
  readonly #watches = new Map<string, { informers: SharedInformers; informer: unknown }>();
  #usedServices = new Set<string>();
  #stopped = false;

  constructor(client: ApiClient, logger: Logger, changed: () => void, slicesChanged: () => void = changed) {
    this.#client = client;
    this.#logger = logger;
    this.#changed = changed;
    this.#slicesChanged = slicesChanged;
  }

  /** Runs `compute` until all that it asks for has been read. Returns undefined once stopped. */
  async read<Result>(compute: (references: References) => Result): Promise<Result | undefined> {
    while (!this.#stopped) {
      const used = new Set<string>();
      const usedServices = new Set<string>();
      const starts: Promise<unknown>[] = [];
      const watch = <T>(key: string, create: (informers: SharedInformers) => Informer<T>): Informer<T> => {
        used.add(key);
        const known = this.#watches.get(key);
        if (known !== undefined) return known.informer as Informer<T>;
        const informers = createSharedInformers(this.#client, this.#logger);
        const informer = create(informers);
        this.#watches.set(key, { informers, informer });
        const started = informers.start();
        starts.push(/^(secret|configmap) /.test(key) ? within(firstReadTimeoutMs, started, { ref: false }) : started);
        return informer;
      };
      const result = compute({
        service: (key) => {
          usedServices.add(key);
          return watch('services', (informers) => this.#services(informers)).lister.get(key);
        },
        slicesOf: (key) => watch('slices', (informers) => this.#slices(informers)).lister.byIndex('service', key),
        configMap: (key) =>
          isObjectKey(key)
            ? watch(`configmap ${key}`, (informers) => this.#configMap(informers, key)).lister.get(key)
            : undefined,
        secret: (key, type) =>
          isObjectKey(key)
            ? watch(`secret ${key} ${type}`, (informers) => this.#secret(informers, key, type)).lister.get(key)
            : undefined,
      });
      this.#usedServices = usedServices;
      if (starts.length === 0) {
        await this.#keepOnly(used);
        return result;
      }
      await Promise.all(starts);
    }
    return undefined;
  }

  /** The present slices of a Service. Undefined while slices are not watched, as when a source of routes restarts. */
  currentSlicesOf(serviceKey: string): readonly EndpointSlice[] | undefined {
    const informer = this.#watches.get('slices')?.informer as Informer<EndpointSlice> | undefined;
    return informer?.hasSynced() ? informer.lister.byIndex('service', serviceKey) : undefined;
  }

  /** The slices of all Services that routes refer to. */
  usedSlices(): EndpointSlice[] {
    return [...this.#usedServices].flatMap((key) => this.currentSlicesOf(key) ?? []);
  }

  stop(): Promise<void> {
    this.#stopped = true;
    return this.#keepOnly(new Set());
  }

  async #keepOnly(used: ReadonlySet<string>): Promise<void> {
    const unused = [...this.#watches].filter(([key]) => !used.has(key));
    for (const [key] of unused) this.#watches.delete(key);
    await Promise.all(unused.map(([, { informers }]) => informers.stop()));
  }

  #serviceChanged(key: string): void {
    if (this.#usedServices.has(key)) this.#changed();
  }

  #services(informers: SharedInformers): Informer<Service> {
    const informer = informers.informer(services);
    onChange(informer, (service) => this.#serviceChanged(keyOf(service)));
    return informer;
  }

  #slices(informers: SharedInformers): Informer<EndpointSlice> {
    const informer = informers.informer(endpointslices);
    informer.addIndex('service', (slice) => [serviceKeyOf(slice)]);
    onChange(informer, (slice) => {
      if (this.#usedServices.has(serviceKeyOf(slice))) this.#slicesChanged();
    });
    return informer;
  }

  #configMap(informers: SharedInformers, key: string): Informer<ConfigMap> {
    const [namespace = '', name] = key.split('/');
    const informer = informers.informer(configmaps, { namespace, fieldSelector: `metadata.name=${name}` });
    onChange(informer, this.#changed);
    return informer;
  }

  #secret(informers: SharedInformers, key: string, type: string): Informer<Secret> {
    const [namespace = '', name] = key.split('/');
    const informer = informers.informer(secrets, { namespace, fieldSelector: `metadata.name=${name},type=${type}` });
    onChange(informer, this.#changed);
    return informer;
  }
}
