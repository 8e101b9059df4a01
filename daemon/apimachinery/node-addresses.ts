import { isIP } from 'node:net';
import { canonicalIp, isIpv6 } from '../lib/ip.ts';
import type { Node } from './types/core-v1.ts';

/** On a Node that was deleted and has registered again: the ranges that its pods have addresses from, separated by commas. */
export const previousPodCidrsAnnotation = 'balsa.io/previous-pod-cidrs';

/** On a Node: the CIDRs in the pod range that its host used when it registered, separated by commas. */
export const hostNetworksAnnotation = 'balsa.io/host-networks';

/** The address of a server whose host has none: IPv4's dummy address (RFC 7600). Unlike loopback, pods can reach it. */
export const fallbackNodeIp = '192.0.0.8';

export function podCidrsOf(node: Node): string[] {
  const cidrs = node.spec?.podCIDRs ?? [];
  if (cidrs.length > 0) return cidrs;
  return node.spec?.podCIDR === undefined || node.spec.podCIDR === '' ? [] : [node.spec.podCIDR];
}

const addressesOf = (node: Node, wanted: string): string[] =>
  (node.status?.addresses ?? []).filter(({ type }) => type === wanted).map(({ address }) => address);

/** On a Node whose status has a cloud's addresses: those that the node itself uses, separated by commas. */
export const nodeIpsAnnotation = 'balsa.io/node-ips';

/** Whether all agents run with `--cloud-provider external`. Each says so itself, so one alone does not decide. */
export function areAgentsInCloud(nodes: readonly Node[]): boolean {
  const agents = nodes.filter(
    ({ metadata }) => metadata.labels?.['node-role.kubernetes.io/control-plane'] === undefined,
  );
  return agents.length > 0 && agents.every(({ metadata }) => metadata.annotations?.[nodeIpsAnnotation] !== undefined);
}

/** Where the cluster reaches the node. A cloud may call that address external, or list another first. */
export const internalIpsOf = (node: Node): string[] =>
  (node.metadata?.annotations?.[nodeIpsAnnotation]?.split(',') ?? addressesOf(node, 'InternalIP')).filter(
    (ip) => isIP(ip) !== 0,
  );

export function kubeletAddressOf(node: Node): { host: string; port: number } | undefined {
  const [host] = internalIpsOf(node);
  const port = node.status?.daemonEndpoints?.kubeletEndpoint?.Port ?? 0;
  return host !== undefined && port > 0 && port < 65_536 ? { host, port } : undefined;
}

/** The canonical addresses of these nodes, which no other host may claim. A node writes its own status, so one of each family counts. */
export function addressesInUse(nodes: readonly Node[]): ReadonlySet<string> {
  const firstOfFamilies = (ips: string[]): string[] =>
    [4, 6].flatMap((family) => ips.find((ip) => isIP(ip) === family) ?? []);
  return new Set(nodes.map(internalIpsOf).flatMap(firstOfFamilies).map(canonicalIp));
}

export const externalIpsOf = (node: Node): string[] => addressesOf(node, 'ExternalIP');

/** Where clients outside the cluster reach the node: in each IP family its external addresses, or else its internal ones. */
export function publicIpsOf(node: Node): string[] {
  const external = externalIpsOf(node);
  const hasExternal = (ip: string): boolean => external.some((other) => isIpv6(other) === isIpv6(ip));
  return [...external, ...internalIpsOf(node).filter((ip) => !hasExternal(ip))]
    .filter((ip) => isIP(ip) !== 0)
    .map(canonicalIp);
}
