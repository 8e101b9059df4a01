import type { ConfigMap } from '../apimachinery/types/core-v1.ts';
import type { Ingress } from '../apimachinery/types/networking-v1.ts';
import { type Arrivals, hostArrivals, hostRecord, parseArrivals } from '../haproxy/host-record.ts';
import { anyHost, byAge } from '../haproxy/routing.ts';

export const hostRecordSelector = {
  namespace: hostRecord.namespace,
  fieldSelector: `metadata.name=${hostRecord.name}`,
};

export interface HostOwners {
  /** Whether other namespaces are kept from a host's paths too, and not only from its certificate. */
  readonly exclusive: boolean;
  /** Host to namespace. */
  readonly hosts: ReadonlyMap<string, string>;
  readonly arrivals?: Arrivals | undefined;
}

export function readHostRecord(record: ConfigMap | undefined): HostOwners {
  const lines = record?.data?.['hosts']?.split('\n') ?? [];
  return {
    exclusive: record?.data?.['exclusive'] === 'true',
    arrivals: parseArrivals(record?.data?.['ingresses']),
    hosts: new Map(lines.map((line) => line.split(' ', 2) as [string, string])),
  };
}

export const hostRecordData = ({ exclusive, hosts }: HostOwners): Record<string, string> => ({
  exclusive: String(exclusive),
  hosts: [...hosts]
    .map((entry) => entry.join(' '))
    .sort()
    .join('\n'),
});

export const wildcardOf = (host: string): string => host.replace(/^[^.]+/, '*');

const hostsOf = ({ spec: { rules = [], tls = [] } }: Ingress): string[] =>
  [...rules.flatMap(({ host }) => host || []), ...tls.flatMap(({ hosts }) => hosts ?? [])].map((host) =>
    host.toLowerCase(),
  );

/** A host stays with the recorded namespace while an Ingress there names it. Otherwise it goes to that of the oldest Ingress. */
export function hostOwners(ingresses: readonly Ingress[], { exclusive, hosts: recorded }: HostOwners): HostOwners {
  const claims = [...ingresses]
    .sort(byAge)
    .flatMap((ingress) => hostsOf(ingress).map((host) => [host, ingress.metadata.namespace ?? ''] as const));
  const hosts = new Map(claims.filter(([host, namespace]) => recorded.get(host) === namespace));
  for (const [host, namespace] of claims)
    if (!hosts.has(host)) hosts.set(host, (exclusive ? hosts.get(wildcardOf(host)) : undefined) ?? namespace);
  return { exclusive, hosts };
}

const servesAnyHost = ({ spec }: Ingress): boolean =>
  spec.defaultBackend !== undefined || spec.rules?.some(({ host }) => !host) === true;

export const ingressArrivals = (ingresses: readonly Ingress[], { arrivals }: HostOwners): Arrivals =>
  hostArrivals(
    ingresses.map((owner) => ({
      owner,
      hosts: [...hostsOf(owner), ...(servesAnyHost(owner) ? [anyHost] : [])],
      isServed: Boolean(owner.status?.loadBalancer?.ingress?.length),
    })),
    arrivals,
  );
