import { isNodeReady } from '../../apimachinery/conditions.ts';
import { milliOf } from '../../apimachinery/quantity.ts';
import type { Node, Service } from '../../apimachinery/types/core-v1.ts';
import type { Endpoint } from '../../apimachinery/types/discovery-v1.ts';

/** No endpoint may get more than this multiple of an even share of the traffic. */
const maxOverload = 1.2;
const excludingLabels = ['node-role.kubernetes.io/control-plane', 'node-role.kubernetes.io/master'];

/** Topology Aware Routing. The annotations win over `spec.trafficDistribution`, and the older one over the newer. */
export function hasTopologyMode({ metadata: { annotations = {} } }: Service): boolean {
  const mode =
    annotations['service.kubernetes.io/topology-aware-hints'] ?? annotations['service.kubernetes.io/topology-mode'];
  return mode === 'Auto' || mode === 'auto';
}

/** Traffic is taken to come from the zones in proportion to the CPU of their ready workers. Undefined for other nodes. */
export function trafficSourceOf(node: Node): { zone: string; cpu: number } | undefined {
  const { labels = {} } = node.metadata;
  if (excludingLabels.some((label) => labels[label] !== undefined)) return undefined;
  if (!isNodeReady(node)) return undefined;
  return { zone: labels['topology.kubernetes.io/zone'] ?? '', cpu: milliOf(node.status?.allocatable?.['cpu']) };
}

/** How many of `count` endpoints each zone gets, or why the traffic cannot be kept in zones. */
function zoneQuotas(nodes: readonly Node[], count: number): Map<string, number> | string {
  const cpus = new Map<string, number>();
  for (const { zone, cpu } of nodes.flatMap((node) => trafficSourceOf(node) ?? [])) {
    if (zone === '' || cpu === 0)
      return 'Insufficient Node information: allocatable CPU or zone not specified on one or more nodes';
    cpus.set(zone, (cpus.get(zone) ?? 0) + cpu);
  }
  if (cpus.size < 2) return 'Nodes without a control-plane label are ready in fewer than two zones';
  const numbers = `(${count} endpoints, ${cpus.size} zones)`;
  if (count < cpus.size) return `Insufficient number of endpoints ${numbers}`;
  const total = [...cpus.values()].reduce((sum, cpu) => sum + cpu);
  const zones = [...cpus.keys()].sort().map((name) => {
    const share = (count * cpus.get(name)!) / total;
    return { name, share, quota: Math.ceil(share / maxOverload) };
  });
  let spare = zones.reduce((left, { quota }) => left - quota, count);
  if (spare < 0)
    return `Unable to allocate minimum required endpoints to each zone without exceeding overload threshold ${numbers}`;
  for (; spare > 0; spare--) zones.reduce((a, b) => (b.share - b.quota > a.share - a.quota ? b : a)).quota++;
  return new Map(zones.map(({ name, quota }) => [name, quota]));
}

/**
 * Gives each ready endpoint a zone to serve: its own, unless that has more than its share. Returns why it gives none, if so. The
 * result does not depend on the order of the arguments.
 */
export function addZoneHints(endpoints: readonly Endpoint[], nodes: readonly Node[]): string | undefined {
  const ready = endpoints.filter(({ conditions }) => conditions?.ready === true);
  const quotas = zoneQuotas(nodes, ready.length);
  if (typeof quotas === 'string') return quotas;
  if (ready.some(({ zone }) => zone === undefined)) return 'One or more endpoints do not have a zone specified';
  const serve = (endpoint: Endpoint, name: string): boolean => {
    const left = quotas.get(name) ?? 0;
    if (left === 0) return false;
    quotas.set(name, left - 1);
    endpoint.hints = { forZones: [{ name }] };
    return true;
  };
  // Pods in the host's network can share an address.
  const keyOf = ({ addresses, targetRef }: Endpoint): string => `${addresses[0]} ${targetRef?.name}`;
  ready.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  const surplus = ready.filter((endpoint) => !serve(endpoint, endpoint.zone ?? ''));
  for (const endpoint of surplus) [...quotas.keys()].some((name) => serve(endpoint, name));
  return undefined;
}
