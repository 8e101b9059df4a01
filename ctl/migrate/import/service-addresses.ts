// Frees the cluster IPs and node ports that imported Services hold, where the new cluster has given them to Services of its own.
import { copyJson } from '../../../daemon/apimachinery/json-value.ts';
import { keyOf } from '../../../daemon/apimachinery/object-key.ts';
import type { Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import { services } from '../../../daemon/apimachinery/types/resources.ts';
import { canonicalIp, parseIp } from '../../../daemon/lib/ip.ts';
import type { Notes } from './notes.ts';
import type { Target } from './target.ts';

/** The allocator may choose a value that is wanted too. */
const attempts = 20;

export const clusterIpsOf = ({ spec }: Service): string[] =>
  (spec.clusterIPs ?? [spec.clusterIP ?? '']).filter((ip) => parseIp(ip) !== undefined).map(canonicalIp);

export const nodePortsOf = ({ spec }: Service): number[] =>
  [spec.healthCheckNodePort, ...(spec.ports ?? []).map(({ nodePort }) => nodePort)].flatMap((port) => port || []);

/** Pods know these by their addresses. */
export const hasFixedAddress = (service: Service): boolean =>
  ['default/kubernetes', 'kube-system/kube-dns'].includes(keyOf(service));

function withoutAllocations(service: Service): Service {
  const bare = copyJson(service);
  for (const field of ['clusterIP', 'clusterIPs', 'healthCheckNodePort'] as const) delete bare.spec[field];
  for (const port of bare.spec.ports ?? []) delete port.nodePort;
  return bare;
}

export async function freeServiceAddresses(target: Target, imported: readonly Service[], notes: Notes): Promise<void> {
  const holdings = (service: Service): (string | number)[] => [...clusterIpsOf(service), ...nodePortsOf(service)];
  const wanted = new Map(imported.flatMap((service) => holdings(service).map((value) => [value, service])));
  const isInTheWay = (service: Service): boolean =>
    holdings(service).some((value) => wanted.has(value) && wanted.get(value)?.metadata.uid !== service.metadata.uid);
  for (let service of await target.list<Service>(services)) {
    if (hasFixedAddress(service) || !isInTheWay(service)) continue;
    notes.add(
      'These get other addresses and node ports, since imported Services have theirs',
      `Service ${keyOf(service)}`,
    );
    for (let attempt = 0; attempt < attempts && isInTheWay(service); attempt++)
      service = await target.store(services, withoutAllocations(service));
  }
}
