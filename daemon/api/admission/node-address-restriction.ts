import { isIP } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { publicKeyAnnotation } from '../../apimachinery/balsa/network-encryption.ts';
import { internalIpsOf, nodeIpsAnnotation, podCidrsOf } from '../../apimachinery/node-addresses.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { nodes } from '../../apimachinery/types/resources.ts';
import { canonicalIp, cidrsContain, unmappedIp } from '../../lib/ip.ts';
import { clientAddressOf } from '../../transport/client-address.ts';
import { nodeNameOf } from '../authorization/node.ts';
import type { Registry } from '../registry/registry.ts';
import { type AddressProof, type ClusterAddresses, ownersOf } from './address-owners.ts';
import { type AdmissionPlugin, refusal } from './admission.ts';

/**
 * The most addresses that a node may report. The limit exists because each external address is copied into the status
 * of every Ingress and LoadBalancer Service.
 */
const maxAddresses = 32;

interface Writer {
  readonly name: string;
  readonly socket: TLSSocket;
  readonly cluster: ClusterAddresses;
  readonly registry: Registry;
}

/**
 * Keeps a node from reporting values that belong to others: addresses, pod CIDRs, a WireGuard key, and its pods'
 * addresses. Routes, load balancers, NetworkPolicies and the API's proxies all follow these reports. Only what a write
 * adds is checked, so a node can repeat what a cloud controller or an administrator has written.
 */
export function nodeAddressRestriction(registry: () => Registry, cluster: () => ClusterAddresses): AdmissionPlugin {
  return {
    name: 'NodeAddressRestriction',
    operations: ['CREATE', 'UPDATE'],
    resources: ['nodes', 'pods'],
    validate(request) {
      const name = nodeNameOf(request.identity);
      const socket = request.notes?.socket;
      // A request without a socket comes from a server's own kubelet, which is trusted.
      if (name === undefined || socket === undefined) return;
      const writer = { name, socket, cluster: cluster(), registry: registry() };
      const { object, old } = request;
      const problem =
        request.row.handle.resource === 'nodes'
          ? nodeProblem(object as Node, (old ?? { metadata: {} }) as Node, writer)
          : podProblem(object as Pod, old as Pod | undefined, writer);
      if (problem !== undefined) throw refusal(request, `node ${JSON.stringify(name)} ${problem}`);
    },
  };
}

const added = (now: readonly string[], before: readonly string[]): string[] => {
  const known = new Set(before);
  return now.filter((each) => !known.has(each));
};

/** Whether the text is an IP address in its plain form. Programs disagree on what other spellings mean. */
const isPlainIp = (text: string): boolean =>
  isIP(text) !== 0 && !text.includes('%') && unmappedIp(text) === canonicalIp(text);

const listed = ({ status }: Node, type?: string): string[] =>
  (status?.addresses ?? []).filter((each) => each.type === (type ?? each.type)).map(({ address }) => address);

/** The two places in which a node says where the cluster reaches it. */
const internalLists: readonly ((node: Node) => string[])[] = [
  (node) => listed(node, 'InternalIP'),
  ({ metadata }) => metadata.annotations?.[nodeIpsAnnotation]?.split(',').filter(Boolean) ?? [],
];

function nodeProblem(node: Node, old: Node, writer: Writer): string | undefined {
  if (added(podCidrsOf(node), podCidrsOf(old)).length > 0) return 'is not allowed to set spec.podCIDRs';
  if (listed(node).length > Math.max(maxAddresses, listed(old).length))
    return `is not allowed to report more than ${maxAddresses} addresses`;
  const malformed = [...internalLists, (each: Node) => listed(each, 'ExternalIP')]
    .flatMap((listOf) => added(listOf(node), listOf(old)))
    .find((text) => !isPlainIp(text));
  if (malformed !== undefined)
    return `is not allowed to report ${JSON.stringify(malformed.slice(0, 64))} as an IP address`;
  for (const listOf of internalLists) {
    const ips = listOf(node);
    const fresh = added(ips, listOf(old));
    if (fresh.length > 0 && new Set(ips.map(isIP)).size < ips.length)
      return 'is not allowed to report more than one internal address of each IP family';
    for (const address of added(fresh, internalIpsOf(old)).map(canonicalIp)) {
      const owner = ownersOf({ ...writer, address, asking: writer.name }).find(
        ({ yieldsTo, addresses = [address] }) =>
          !addresses.some((each) => yieldsTo.some((proof) => proofsOf(each, writer.socket)[proof])),
      );
      if (owner !== undefined)
        return `is not allowed to report the address ${address}, which is ${owner.description}: give the node another with --node-ip or --node-ipv6`;
    }
  }
  return keyProblem(node, old, writer);
}

function proofsOf(address: string, socket: TLSSocket): Record<AddressProof, boolean> {
  // `authorized` must be checked, because a client can present an unverified certificate and authenticate with a token instead.
  const certificate = socket.authorized && socket.getPeerX509Certificate()?.checkIP(address) !== undefined;
  return { certificate, certificateAndSource: certificate && clientAddressOf(socket) === address };
}

/** Refuses another node's WireGuard key. If two nodes shared a key, their peers could reach only one of them. */
function keyProblem(node: Node, old: Node, { registry }: Writer): string | undefined {
  const key = node.metadata.annotations?.[publicKeyAnnotation];
  if (!key || key === old.metadata.annotations?.[publicKeyAnnotation]) return undefined;
  const holder = registry
    .allCached(nodes)
    .find(
      ({ metadata }) => metadata.name !== node.metadata.name && metadata.annotations?.[publicKeyAnnotation] === key,
    );
  return (
    holder &&
    `is not allowed to report the WireGuard key of the node ${holder.metadata.name}: delete cni/wireguard.key in the data directory`
  );
}

const podIpsOf = (pod: Pod | undefined): string[] =>
  [pod?.status?.podIP || [], (pod?.status?.podIPs ?? []).map(({ ip }) => ip)].flat();

function podProblem(pod: Pod, old: Pod | undefined, writer: Writer): string | undefined {
  const { name, cluster, registry } = writer;
  for (const ip of new Set(added(podIpsOf(pod), podIpsOf(old)))) {
    const refused = `is not allowed to give a pod the address ${ip}`;
    if (!isPlainIp(ip)) return refused;
    const address = canonicalIp(ip);
    const node = (registry.cached(nodes, name) ?? {}) as Node;
    if (pod.spec?.hostNetwork === true && internalIpsOf(node).map(canonicalIp).includes(address)) continue;
    if (pod.spec?.hostNetwork !== true && cluster.podCidr !== undefined) {
      if (cidrsContain(podCidrsOf(node), address)) continue;
      return `${refused}, which is outside its pod CIDRs [${podCidrsOf(node)}]: to use another pod network, give the servers --disable network`;
    }
    const [owner] = ownersOf({ ...writer, address, asking: name });
    if (owner !== undefined) return `${refused}, which is ${owner.description}`;
  }
  return undefined;
}
