// A reset helps a client only if its next connection finds another pod. Otherwise the client is better off waiting, as
// on Kubernetes: its connection outlasts an outage of several minutes.

import { serviceKeyOf } from '../../apimachinery/endpoint-slices.ts';
import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import type { Informer } from '../../client/informer.ts';
import { canonicalIp, isIpv6 } from '../../lib/ip.ts';
import type { ConntrackEntry } from '../../netlink/netlink.ts';
import { familyOf } from '../../proxy/service-port-rules.ts';
import type { ServiceRules } from '../../proxy/service-rules.ts';
import type { IsReachable } from '../rules/endpoint-reachability.ts';
import { fastFailoverChoiceOf } from '../rules/fast-failover-annotation.ts';
import { isTranslated } from './stuck-connections.ts';

const serviceIndex = 'failover-service';

const canonical = (ip = ''): string => (isIpv6(ip) ? canonicalIp(ip) : ip);

/** The Service behind each `address port`, and behind each node port as `family port`. */
function servicesByFrontend({ ports }: ServiceRules): Map<string, string> {
  const found = new Map<string, string>();
  for (const { namespace, name, protocol, clusterIp, externalIps, loadBalancerIps, port, nodePort } of ports.values()) {
    if (protocol !== 'TCP') continue;
    for (const ip of [clusterIp, ...externalIps, ...loadBalancerIps])
      found.set(`${ip} ${port}`, `${namespace}/${name}`);
    if (nodePort !== 0) found.set(`${familyOf(clusterIp)} ${nodePort}`, `${namespace}/${name}`);
  }
  return found;
}

/** Tells whether the client of an unreachable endpoint has somewhere else to go. */
export class Alternatives {
  readonly #slices: Informer<EndpointSlice>;
  readonly #isReachable: IsReachable;
  /** By an unreachable address, the Services that have listed it. A pod that is deleted by force leaves no trace in them. */
  readonly #listedIn = new Map<string, Set<string>>();
  readonly #affected = new Set<string>();

  constructor(slices: Informer<EndpointSlice>, isReachable: IsReachable) {
    this.#slices = slices;
    this.#isReachable = isReachable;
    slices.addIndex(serviceIndex, (slice) => [serviceKeyOf(slice)]);
  }

  /** Notes the slice's unreachable endpoints. Returns whether its Service has, or has had, any. */
  note(slice: EndpointSlice): boolean {
    for (const endpoint of slice.endpoints ?? []) {
      if (this.#isReachable(endpoint, slice)) continue;
      const address = canonical(endpoint.addresses[0]);
      this.#listedIn.getOrInsertComputed(address, () => new Set()).add(serviceKeyOf(slice));
      this.#affected.add(serviceKeyOf(slice));
    }
    return this.#affected.has(serviceKeyOf(slice));
  }

  /** To be called once all nodes are reachable. */
  forget(): void {
    this.#listedIn.clear();
    this.#affected.clear();
  }

  /** The test that it returns is for one list of connections. */
  read(rules: ServiceRules): (connection: ConntrackEntry) => boolean {
    const frontends = servicesByFrontend(rules);
    const answers = new Map<string, boolean>();
    const hasAlternative = (service: string, address: string, isDirect: boolean): boolean => {
      const key = `${service} ${address} ${isDirect}`;
      return answers.getOrInsertComputed(key, () => this.#hasAlternative(service, address, isDirect));
    };

    return (connection) => {
      const { destination, destinationPort } = connection.original;
      const address = canonical(connection.reply.source);
      const frontend =
        frontends.get(`${canonical(destination)} ${destinationPort}`) ??
        frontends.get(`${familyOf(destination)} ${destinationPort}`);
      if (isTranslated(connection) && frontend !== undefined) return hasAlternative(frontend, address, false);

      // An Ingress controller, or the client of a headless Service, may have taken the address from any of these Services.
      const services = [...(this.#listedIn.get(address) ?? [])];
      return services.length > 0 && services.every((service) => hasAlternative(service, address, true));
    };
  }

  #hasAlternative(service: string, address: string, isDirect: boolean): boolean {
    const family = isIpv6(address) ? 'IPv6' : 'IPv4';
    const slices = this.#slices.lister
      .byIndex(serviceIndex, service)
      .filter(({ addressType }) => addressType === family);
    if (slices.some((slice) => fastFailoverChoiceOf(slice) === false)) return false;

    const listed = slices.flatMap((slice) => (slice.endpoints ?? []).map((endpoint) => ({ slice, endpoint })));
    const lost = listed.find(({ endpoint }) => canonical(endpoint.addresses[0]) === address);
    const others = listed.filter((one) => one !== lost && one.endpoint.conditions?.ready !== false);
    if (!others.some(({ slice, endpoint }) => this.#isReachable(endpoint, slice))) return false;

    // A pod that has been deleted will not serve again. Endpoints that are no pods, such as API servers, are equals.
    if (lost === undefined || lost.endpoint.conditions?.terminating || lost.endpoint.targetRef?.kind !== 'Pod')
      return true;
    // A client that has asked for `db-0` by its name can use no other pod.
    return fastFailoverChoiceOf(lost.slice) === true && !(isDirect && lost.endpoint.hostname !== undefined);
  }
}
