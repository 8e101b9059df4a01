import { isApiError } from '../../apimachinery/api-error.ts';
import { externalAddressesAnnotation, externalAddressesOf } from '../../apimachinery/balsa/server-addresses.ts';
import { copyJson } from '../../apimachinery/json-value.ts';
import { fallbackNodeIp } from '../../apimachinery/node-addresses.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { Endpoints } from '../../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { isIpv6, nthAddress } from '../../lib/ip.ts';
import type { Logger } from '../../lib/logger.ts';
import { every, type Periodic } from '../../lib/periodic.ts';
import type { Registry } from '../registry/registry.ts';
import { setOrDelete } from '../resources/status-separation.ts';
import { ensure, reconcile, reconcileUnlessCached } from './bootstrap.ts';
import { ServerLeases } from './server-leases.ts';

export interface ServiceAddress {
  readonly serviceCidr: string;
  readonly advertiseAddress: string;
  readonly externalAddresses?: readonly string[] | undefined;
  readonly port: number;
}

const labels = { component: 'apiserver', provider: 'kubernetes' };

/** `default/kubernetes`: the API itself as a service; its endpoints are the servers that live. */
async function publishKubernetesService(registry: Registry, own: ServiceAddress, leases: ServerLeases): Promise<void> {
  const { serviceCidr, port } = own;
  await ensure(registry, '', 'v1', 'services', {
    metadata: { name: 'kubernetes', namespace: 'default', labels },
    spec: {
      type: 'ClusterIP',
      clusterIP: nthAddress(serviceCidr, 1),
      sessionAffinity: 'None',
      ports: [{ name: 'https', protocol: 'TCP', port: 443, targetPort: port }],
    },
  } as KubernetesObject);
  await leases.renew();
  await setEndpoints(registry, await leases.live(), own, reconcileUnlessCached);
}

/** Takes this server out of the endpoints, as it does when it stops in order. */
async function withdrawKubernetesService(registry: Registry, leases: ServerLeases, own: ServiceAddress): Promise<void> {
  await leases.withdraw();
  await setEndpoints(registry, await leases.live(), own);
}

/** As often as kube-apiserver: a dead server is out of the endpoints within this and the time of its lease. */
const repairMs = 10_000;
/** With a slow store, the lease would expire between two repairs, and the agents would forget a live server. */
const slowStore = { repairTakesMs: 1000, extendEveryMs: 3000 };

export interface KubernetesService {
  /** Takes a server out that has left the cluster, at once where that can be done now. */
  forget(advertiseAddress: string): Promise<void>;
  /** Withdraws this server. */
  stop(): Promise<void>;
}

/** Publishes the service, puts it back when someone takes it away, and takes dead servers out of it. */
export async function maintainKubernetesService(
  registry: Registry,
  address: ServiceAddress,
  logger: Logger,
): Promise<KubernetesService> {
  const leases = new ServerLeases(registry.store, address.advertiseAddress);
  let extensions: Periodic | undefined;
  const publish = async (): Promise<void> => {
    const began = performance.now();
    extensions ??= every(slowStore.extendEveryMs, { logger }, () => void leases.extend());
    await publishKubernetesService(registry, address, leases).catch((error: unknown) =>
      // The API itself serves all the same.
      logger.error({ err: error }, 'cannot publish the service default/kubernetes'),
    );
    if (performance.now() - began >= slowStore.repairTakesMs) return;
    void extensions.stop();
    extensions = undefined;
  };
  let publishing = publish();
  await publishing;
  const timer = every(repairMs, { logger }, () => {
    publishing = publishing.then(publish);
  });
  return {
    async forget(advertiseAddress) {
      try {
        await leases.forget(advertiseAddress);
        await setEndpoints(registry, await leases.live(), address);
      } catch (err) {
        logger.warn(
          { err, server: advertiseAddress },
          'a removed server stays in the endpoints until its lease expires',
        );
      }
    },
    async stop() {
      void timer.stop();
      // A write in flight must finish first, or it would add this server to the endpoints again.
      await publishing;
      void extensions?.stop();
      await withdrawKubernetesService(registry, leases, address).catch((error: unknown) =>
        logger.warn({ err: error }, 'cannot withdraw the service default/kubernetes'),
      );
    },
  };
}

/** Each server writes its own external addresses, and keeps those of the other endpoints. */
function withExternalAddresses(slice: EndpointSlice, own: ServiceAddress): EndpointSlice {
  const { [externalAddressesAnnotation]: present = '', ...others } = slice.metadata.annotations ?? {};
  const externalOf = (server: string): readonly string[] =>
    server === own.advertiseAddress ? (own.externalAddresses ?? []) : externalAddressesOf(server, present);
  const wanted = (slice.endpoints ?? [])
    .flatMap(({ addresses }) => addresses)
    .flatMap((server) => externalOf(server).flatMap((ip) => (ip === server ? [] : `${server}=${ip}`)))
    .join();
  if (wanted === present) return slice;
  const annotations = wanted === '' ? others : { ...others, [externalAddressesAnnotation]: wanted };
  return { ...slice, metadata: { ...slice.metadata, annotations } };
}

async function setEndpoints(
  registry: Registry,
  servers: readonly string[],
  own: ServiceAddress,
  write = reconcile,
): Promise<void> {
  // No endpoint may have a loopback address, and only a server's own pods reach the fallback address.
  const addresses = servers
    .filter((address) => !address.startsWith('127.') && address !== '::1')
    .filter((address) => address !== fallbackNodeIp || servers.length === 1);
  const ports = [{ name: 'https', port: own.port, protocol: 'TCP' }];
  const subsets = addresses.length === 0 ? undefined : [{ addresses: addresses.map((ip) => ({ ip })), ports }];
  const endpoints: Endpoints = {
    metadata: {
      name: 'kubernetes',
      namespace: 'default',
      labels: { 'endpointslice.kubernetes.io/skip-mirror': 'true' },
    },
    ...(subsets && { subsets }),
  };
  const slice: EndpointSlice = {
    metadata: { name: 'kubernetes', namespace: 'default', labels: { 'kubernetes.io/service-name': 'kubernetes' } },
    addressType: isIpv6(addresses[0]) ? 'IPv6' : 'IPv4',
    ports,
    endpoints: addresses.map((address) => ({ addresses: [address], conditions: { ready: true } })),
  };
  try {
    await write(registry, '', 'v1', 'endpoints', endpoints, (current) => {
      const next = copyJson(current) as Endpoints;
      setOrDelete(next, 'subsets', subsets);
      return next;
    });
    await write(registry, 'discovery.k8s.io', 'v1', 'endpointslices', withExternalAddresses(slice, own), (current) => {
      const next = copyJson(current) as EndpointSlice;
      next.endpoints = slice.endpoints;
      next.ports = ports;
      return withExternalAddresses(next, own);
    });
  } catch (error) {
    if (!isApiError(error, 'NotFound')) throw error;
  }
}
