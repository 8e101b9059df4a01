/** Keeps the Service that leads to the proxy. Its endpoints are the nodes whose HAProxy serves Ingresses. */
import { isDeepStrictEqual } from 'node:util';
import { isApiError } from '../apimachinery/api-error.ts';
import {
  isProxyService,
  proxyServiceKey,
  proxyServiceLabels,
  traefikAlias,
} from '../apimachinery/balsa/ingress-service.ts';
import { internalIpsOf } from '../apimachinery/node-addresses.ts';
import type { Node, Service } from '../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import { endpointslices, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { LazyWatches } from '../haproxy/lazy-watches.ts';
import { onChange } from '../haproxy/referenced-objects.ts';
import { listensOn, type NodeReport, servingNodes } from '../haproxy/serving-nodes.ts';
import { isGlobalUnicast } from '../lib/global-unicast.ts';
import { isIpv6 } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';

const { namespace, name } = proxyServiceKey;
const sliceLabels = { 'kubernetes.io/service-name': name, 'endpointslice.kubernetes.io/managed-by': name };
const maxEndpoints = 1000;

/** The ports have the names that they have in Traefik's Service. */
const newService: Service = {
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { namespace, name, labels: proxyServiceLabels },
  spec: {
    ipFamilyPolicy: 'PreferDualStack',
    ports: [
      { name: 'web', port: 80 },
      { name: 'websecure', port: 443 },
    ],
  },
};

function servedPorts(report: NodeReport | undefined): { name: string; port: number; protocol: string }[] {
  const { http: web = 80, https: websecure = 443 } = report?.ingressPorts ?? {};
  return Object.entries({ web, websecure })
    .filter(([, port]) => report?.ports.ingress?.includes(port))
    .map(([name, port]) => ({ name, port, protocol: 'TCP' }));
}

/** One slice for each IP family and pair of ports. The hints keep a pod with the proxy of its own node. */
function proxySlices(service: Service, nodes: readonly Node[]): EndpointSlice[] {
  const endpoints = nodes.flatMap((node) => {
    const report = servingNodes([node])[0]?.report;
    const ports = servedPorts(report);
    return (ports.length === 0 ? [] : (service.spec.ipFamilies ?? [])).flatMap((family) => {
      const ip = internalIpsOf(node).find((one) => isIpv6(one) === (family === 'IPv6') && listensOn(report, one));
      const slice = [name, family.toLowerCase(), ...ports.map((one) => `${one.name}-${one.port}`)].join('-');
      // The API would refuse the whole slice for one node's loopback or link-local address.
      return ip === undefined || !isGlobalUnicast(ip)
        ? []
        : { slice, family, ports, ip, nodeName: node.metadata.name ?? '' };
    });
  });
  endpoints.sort((a, b) => (a.nodeName < b.nodeName ? -1 : 1));
  const ownerReferences = [{ apiVersion: 'v1', kind: 'Service', name, uid: service.metadata.uid ?? '' }];
  return [...Map.groupBy(endpoints, ({ slice }) => slice)].map(([slice, members]) => ({
    apiVersion: 'discovery.k8s.io/v1',
    kind: 'EndpointSlice',
    metadata: { namespace, name: slice, labels: sliceLabels, ownerReferences },
    addressType: members[0]!.family,
    ports: members[0]!.ports,
    endpoints: members.slice(0, maxEndpoints).map(({ ip, nodeName }) => ({
      addresses: [ip],
      conditions: { ready: true },
      hints: { forNodes: [{ name: nodeName }] },
      nodeName,
    })),
  }));
}

const isCurrent = (slice: EndpointSlice, wanted: EndpointSlice): boolean =>
  isDeepStrictEqual(slice.endpoints, wanted.endpoints) &&
  isDeepStrictEqual(slice.metadata.ownerReferences, wanted.metadata.ownerReferences);

/** A cluster gets the Service with its first Ingress. Users may change its type and annotations. */
export class ProxyService {
  readonly #client: ApiClient;
  readonly #watches: LazyWatches;
  readonly #changed: () => void;
  /** Undefined until the first check. */
  #isWatched: boolean | undefined;

  constructor(client: ApiClient, logger: Logger, changed: () => void) {
    this.#client = client;
    this.#changed = changed;
    this.#watches = new LazyWatches(logger, changed);
  }

  async sync(nodes: readonly Node[], hasIngress: boolean, standsInForTraefik: boolean): Promise<void> {
    const client = this.#client;
    const named = { namespace, fieldSelector: `metadata.name=${name}` };
    this.#isWatched ??= (await client.list(services, named)).items.length > 0;
    this.#isWatched ||= hasIngress;
    if (!this.#isWatched) return;
    const found = await this.#watches.list(client, services, (informer) => onChange(informer, this.#changed), named);
    if (found === undefined) return;
    const [service] = found;
    if (service === undefined) return hasIngress ? this.#create() : undefined;
    if (!isProxyService(service)) return;
    if ((service.metadata.annotations?.[traefikAlias.key] === traefikAlias.value) !== standsInForTraefik) {
      const annotations = { [traefikAlias.key]: standsInForTraefik ? traefikAlias.value : null };
      await client.patch(services, proxyServiceKey, { metadata: { annotations } }, { type: 'merge' });
    }
    await this.#syncSlices(proxySlices(service, nodes));
  }

  stop(): Promise<void> {
    return this.#watches.stop();
  }

  async #create(): Promise<void> {
    try {
      await this.#client.create(services, newService);
    } catch (error) {
      if (!isApiError(error, 'AlreadyExists')) throw error;
    }
  }

  async #syncSlices(wanted: readonly EndpointSlice[]): Promise<void> {
    const client = this.#client;
    const labelSelector = `endpointslice.kubernetes.io/managed-by=${name}`;
    const present = await this.#watches.list(client, endpointslices, (informer) => onChange(informer, this.#changed), {
      namespace,
      labelSelector,
    });
    if (present === undefined) return;
    const keyOf = ({ metadata }: EndpointSlice) => ({ namespace, name: metadata.name ?? '' });
    for (const slice of wanted)
      if (!present.some((one) => one.metadata.name === slice.metadata.name && isCurrent(one, slice)))
        await client.patch(endpointslices, keyOf(slice), slice, { type: 'apply', fieldManager: name, force: true });
    for (const slice of present.filter((one) => !wanted.some(({ metadata }) => metadata.name === one.metadata.name)))
      await client.delete(endpointslices, keyOf(slice)).catch((error: unknown) => {
        if (!isApiError(error, 'NotFound')) throw error;
      });
  }
}
