import { keyOf } from '../apimachinery/object-key.ts';
import type { Service, ServicePort } from '../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import { parseIp } from '../lib/ip.ts';
import { type IsReachable, reachableOrAll } from '../node-loss/rules/endpoint-reachability.ts';
import type { References } from './referenced-objects.ts';
import type { Endpoint, Protocol, Upstream } from './routing.ts';

/** By `appProtocol`. Any other is HTTP/1.1. */
const protocols: ReadonlyMap<string, Protocol> = new Map([
  ['kubernetes.io/h2c', 'h2c'],
  ['h2c', 'h2c'],
  ['http2', 'h2c'],
  ['grpc', 'h2c'],
  ['https', 'https'],
  ['kubernetes.io/wss', 'https'],
  ['wss', 'https'],
  ['grpcs', 'h2'],
]);

export const protocolOf = (port: ServicePort | undefined): Protocol =>
  protocols.get(port?.appProtocol?.toLowerCase() ?? '') ?? 'http';

/** A Service's TCP port, by its name or number. */
export const portOf = (service: Service, port: string | number): ServicePort | undefined =>
  service.spec?.ports?.find(
    (candidate) => (candidate.protocol ?? 'TCP') === 'TCP' && (candidate.name === port || candidate.port === port),
  );

export function serviceUpstream(service: Service, port: ServicePort, references: References): Upstream {
  const [key, portName] = [keyOf(service), port.name ?? ''];
  return {
    id: `${service.metadata.namespace}_${service.metadata.name}_${port.port}`,
    protocol: protocolOf(port),
    endpoints: endpointsOf(portName, references.slicesOf(key)),
    service: { key, portName },
  };
}

export function externalUpstream(host: string, port: number, protocol: Protocol): Upstream {
  const name = host.toLowerCase().replace(/\.$/, '');
  return { id: `${name}:${port}`, protocol, endpoints: [], external: { name, port } };
}

export function endpointsOf(
  portName: string,
  slices: readonly EndpointSlice[],
  isReachable: IsReachable = () => true,
): Endpoint[] {
  const serving: (Endpoint & { isReady: boolean; isReachable: boolean })[] = [];
  for (const slice of slices) {
    if (slice.addressType === 'FQDN') continue;
    const number = slice.ports?.find((candidate) => (candidate.name ?? '') === portName)?.port;
    if (typeof number !== 'number' || number < 1 || number > 65_535) continue;
    for (const endpoint of slice.endpoints ?? []) {
      const address = endpoint.addresses[0];
      if (address === undefined || parseIp(address) === undefined) continue;
      const isReady = endpoint.conditions?.ready !== false;
      if (isReady || endpoint.conditions?.serving)
        serving.push({ address, port: number, isReady, isReachable: isReachable(endpoint, slice) });
    }
  }

  // As the service proxy does: pods that are shutting down serve when there is no other.
  const usable = reachableOrAll(serving, (endpoint) => endpoint.isReachable);
  const ready = usable.filter((endpoint) => endpoint.isReady);
  const chosen = new Map<string, Endpoint>();
  for (const { address, port } of ready.length > 0 ? ready : usable)
    chosen.set(`${address} ${port}`, { address, port });
  return [...chosen.values()].sort((a, b) =>
    a.address < b.address ? -1 : a.address > b.address ? 1 : a.port - b.port,
  );
}
