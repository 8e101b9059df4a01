import { isConditionTrue } from '../apimachinery/conditions.ts';
import {
  type BackendTlsPolicy,
  type Gateway,
  type GatewayClass,
  type GatewayRoute,
  gatewayGroup,
  type ListenerSet,
  type ReferenceGrant,
} from '../apimachinery/gateway-api.ts';
import type { KubernetesObject, Resource } from '../apimachinery/resource.ts';
import type { CustomResourceDefinition } from '../apimachinery/types/apiextensions-v1.ts';
import { customresourcedefinitions, namespaces } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Informer, InformerOptions, SharedInformers } from '../client/informer.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { onChange, sameSpec } from '../haproxy/referenced-objects.ts';
import type { Logger } from '../lib/logger.ts';
import { inBackground } from '../lib/uncaught-errors.ts';

const plurals = {
  Gateway: 'gateways',
  GatewayClass: 'gatewayclasses',
  HTTPRoute: 'httproutes',
  GRPCRoute: 'grpcroutes',
  TLSRoute: 'tlsroutes',
  TCPRoute: 'tcproutes',
  ListenerSet: 'listenersets',
  BackendTLSPolicy: 'backendtlspolicies',
  ReferenceGrant: 'referencegrants',
} as const;

export type GatewayKind = keyof typeof plurals;

export interface GatewaySnapshot {
  /** The kinds whose CRDs are installed. */
  readonly resources: ReadonlyMap<string, Resource>;
  readonly classes: readonly GatewayClass[];
  readonly gateways: readonly Gateway[];
  readonly routes: readonly GatewayRoute[];
  readonly listenerSets: readonly ListenerSet[];
  readonly policies: readonly BackendTlsPolicy[];
  readonly grants: readonly ReferenceGrant[];
  labelsOf(namespace: string): Readonly<Record<string, string>>;
}

export const gatewayResource = <T extends KubernetesObject>(kind: GatewayKind, version = 'v1'): Resource<T> => ({
  group: gatewayGroup,
  version,
  resource: plurals[kind],
  kind,
  namespaced: kind !== 'GatewayClass',
  verbs: [],
  subresources: [],
  definition: '',
});

function resourceOf(kind: GatewayKind, crd: CustomResourceDefinition | undefined): Resource | undefined {
  const version = ['v1', 'v1beta1'].find((name) => crd?.spec.versions.some((one) => one.name === name && one.served));
  return version && isConditionTrue(crd?.status?.conditions, 'Established')
    ? gatewayResource(kind, version)
    : undefined;
}

/** Watches the CRD of Gateways and, only while it exists, the other CRDs and their objects. */
export class GatewayObjects {
  readonly #client: ApiClient;
  readonly #logger: Logger;
  readonly #changed: () => void;
  readonly #followsStatus: boolean;
  readonly #watches = new Map<string, { informers: SharedInformers; informer: Informer<KubernetesObject> }>();
  #stopped = false;

  /** `followsStatus`: `changed` is called also when only a status changes. */
  constructor(client: ApiClient, logger: Logger, changed: () => void, followsStatus = false) {
    this.#client = client;
    this.#logger = logger;
    this.#changed = changed;
    this.#followsStatus = followsStatus;
  }

  /** Returns undefined until all is read. */
  read(): GatewaySnapshot | undefined {
    if (this.#stopped) return undefined;
    const used = new Set<string>();
    let synced = true;
    const watch = <T extends KubernetesObject>(resource: Resource<T>, options: InformerOptions = {}): Informer<T> => {
      const key = `${resource.resource} ${resource.version} ${options.fieldSelector}`;
      used.add(key);
      const informer = this.#watches.get(key)?.informer ?? this.#start(key, resource, options);
      synced &&= informer.hasSynced();
      return informer as Informer<T>;
    };
    const resources = new Map<string, Resource>();
    for (const [kind, plural] of Object.entries(plurals)) {
      const crds = watch(customresourcedefinitions, { fieldSelector: `metadata.name=${plural}.${gatewayGroup}` });
      const resource = resourceOf(kind as GatewayKind, crds.lister.list()[0]);
      if (resource !== undefined) resources.set(kind, resource);
      else if (kind === 'Gateway') break;
    }
    const list = <T>(kind: GatewayKind): readonly T[] => {
      const resource = resources.get(kind);
      return resource === undefined ? [] : (watch(resource).lister.list() as readonly T[]);
    };
    const gateways = list<Gateway>('Gateway');
    const labelled = gateways.length === 0 ? undefined : watch(namespaces);
    const snapshot: GatewaySnapshot = {
      resources,
      classes: list('GatewayClass'),
      gateways,
      routes: (['HTTPRoute', 'GRPCRoute', 'TLSRoute', 'TCPRoute'] as const).flatMap(list<GatewayRoute>),
      listenerSets: list('ListenerSet'),
      policies: list('BackendTLSPolicy'),
      grants: list('ReferenceGrant'),
      labelsOf: (namespace) => labelled?.lister.get(namespace)?.metadata.labels ?? {},
    };
    inBackground(this.#logger, this.#keepOnly(used));
    return synced ? snapshot : undefined;
  }

  stop(): Promise<void> {
    this.#stopped = true;
    return this.#keepOnly(new Set());
  }

  #start(key: string, resource: Resource, options: InformerOptions): Informer<KubernetesObject> {
    const informers = createSharedInformers(this.#client, this.#logger);
    const informer = informers.informer(resource, options);
    onChange(informer, this.#changed, resource.group === gatewayGroup && !this.#followsStatus ? sameSpec : undefined);
    this.#watches.set(key, { informers, informer });
    inBackground(this.#logger, informers.start().then(this.#changed));
    return informer;
  }

  async #keepOnly(used: ReadonlySet<string>): Promise<void> {
    const unused = [...this.#watches].filter(([key]) => !used.has(key));
    for (const [key] of unused) this.#watches.delete(key);
    await Promise.all(unused.map(([, { informers }]) => informers.stop()));
  }
}
