import type { IpFamily } from '../netlink/ip-families.ts';
import type { ConntrackEntry, ConntrackTuple, Netlink } from '../netlink/netlink.ts';
import { protocolNumbers } from '../netlink/protocols.ts';
import type { ServicePortRule, ServiceRules } from './service-rules.ts';

/**
 * UDP has no end of a connection: a client that keeps sending from one port stays with an endpoint that is gone, or with
 * the untranslated address of a Service that had no endpoints. Forgets such connections of the rules that changed.
 * Returns how many.
 */
export async function forgetStaleConnections(
  netlink: Netlink,
  before: ServiceRules,
  desired: ServiceRules,
  nodeIps: readonly string[],
): Promise<Map<IpFamily, number>> {
  const allChanged = [...changedRules(before, desired), ...changedRules(desired, before)];
  const removed = new Map<IpFamily, number>();
  for (const family of ['ip', 'ip6'] as const) {
    const isOfKind = (rule: ServicePortRule): boolean => rule.protocol === 'UDP' && rule.family === family;
    const changed = allChanged.filter(isOfKind);
    if (changed.length === 0) continue;

    const targets = allowedTargets(changed, [...desired.ports.values()].filter(isOfKind));
    const own = await ownAddresses(netlink, nodeIps);
    const stale = staleAmong(await netlink.conntrackList(family, protocolNumbers.UDP), targets, own);
    if (stale.length > 0) removed.set(family, await netlink.conntrackDelete(stale));
  }
  return removed;
}

export async function ownAddresses(netlink: Netlink, nodeIps: readonly string[]): Promise<Set<string>> {
  return new Set([...nodeIps, ...(await netlink.addresses()).map(({ address }) => address)]);
}

function* changedRules(rules: ServiceRules, others: ServiceRules): Generator<ServicePortRule> {
  for (const rule of rules.ports.values()) if (others.ports.get(rule.key) !== rule) yield rule;
}

/** Returns the connections to one of `targets` that lead to none of its endpoints. */
export function staleAmong(
  connections: readonly ConntrackEntry[],
  targets: ReadonlyMap<string, ReadonlySet<string>>,
  own: ReadonlySet<string>,
): ConntrackTuple[] {
  return connections.flatMap(({ original, reply }) => {
    const allowed =
      targets.get(frontend(original.destination, original.destinationPort)) ??
      (own.has(original.destination) || original.destination.startsWith('127.')
        ? targets.get(frontend('', original.destinationPort))
        : undefined);
    // The reply comes from the endpoint.
    return allowed !== undefined && !allowed.has(frontend(reply.source, reply.sourcePort)) ? [original] : [];
  });
}

/** For each address and port that a changed rule serves or served: the endpoints it now leads to, none if it is gone. */
export function allowedTargets(
  changed: readonly ServicePortRule[],
  desired: readonly ServicePortRule[],
): Map<string, Set<string>> {
  const targets = new Map<string, Set<string>>();
  for (const rule of changed) for (const key of frontendsOf(rule)) targets.set(key, new Set());
  for (const rule of desired) {
    for (const key of frontendsOf(rule)) {
      const allowed = targets.get(key);
      if (allowed === undefined) continue;
      for (const { ip, port } of [...rule.clusterEndpoints, ...rule.localEndpoints]) allowed.add(frontend(ip, port));
    }
  }
  return targets;
}

function frontendsOf(rule: ServicePortRule): string[] {
  const addresses = [rule.clusterIp, ...rule.externalIps, ...rule.loadBalancerIps];
  const keys = addresses.map((address) => frontend(address, rule.port));
  return rule.nodePort === 0 ? keys : [...keys, frontend('', rule.nodePort)];
}

/** An empty address stands for every address of the node. */
function frontend(address: string, port: number): string {
  return `${address} ${port}`;
}
