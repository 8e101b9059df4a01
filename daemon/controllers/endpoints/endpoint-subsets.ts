import { isIPv6 } from 'node:net';
import { isPodReady } from '../../apimachinery/conditions.ts';
import type { EndpointAddress, EndpointPort, EndpointSubset, Pod, Service } from '../../apimachinery/types/core-v1.ts';
import {
  addressTypesOf,
  belongsInEndpoints,
  endpointHostname,
  findTargetPort,
  podIpsOf,
  targetRefOf,
} from '../endpointslice/pod-endpoint.ts';

/** The most addresses an Endpoints object holds; the rest is cut off and the object says so. */
export const maxEndpoints = 1000;
const maxRepackedPairs = 20_000;

export interface Subsets {
  readonly subsets: EndpointSubset[];
  readonly truncated: boolean;
}

interface Member {
  readonly address: EndpointAddress;
  readonly ready: boolean;
}

type MembersByPort = Map<string, { port: EndpointPort | undefined; members: Map<string, Member> }>;

/** An address that is given both as ready and as not ready is not ready. */
function addMember(byPort: MembersByPort, port: EndpointPort | undefined, member: Member): void {
  const key = `${port?.name} ${port?.port} ${port?.protocol} ${port?.appProtocol}`;
  const entry = byPort.getOrInsertComputed(key, () => ({ port, members: new Map<string, Member>() }));
  const id = `${member.address.ip} ${member.address.targetRef?.uid}`;
  if (entry.members.get(id)?.ready !== false) entry.members.set(id, member);
}

/** The canonical form of subsets that a user wrote, in which each address and port is paired once. */
export function repackSubsets(subsets: readonly EndpointSubset[]): EndpointSubset[] {
  // One subset has nothing to merge, and pairing takes as long as its ports times its addresses.
  if (subsets.length < 2 || pairCount(subsets) > maxRepackedPairs) return [...subsets];
  const byPort: MembersByPort = new Map();
  for (const { ports = [], addresses = [], notReadyAddresses = [] } of subsets)
    for (const port of ports.length === 0 ? [undefined] : ports) {
      for (const address of addresses) addMember(byPort, port, { address, ready: true });
      for (const address of notReadyAddresses) addMember(byPort, port, { address, ready: false });
    }
  return groupPorts([...byPort.values()]);
}

function pairCount(subsets: readonly EndpointSubset[]): number {
  return subsets.reduce((sum, subset) => sum + addressCount(subset) * (subset.ports?.length ?? 1), 0);
}

function addressCount({ addresses = [], notReadyAddresses = [] }: EndpointSubset): number {
  return addresses.length + notReadyAddresses.length;
}

/** Subsets of a Service's pods: addresses that have the same ports and readiness of each port are written together. */
export function endpointSubsets(service: Service, pods: readonly Pod[]): Subsets {
  const tolerateUnready = service.spec?.publishNotReadyAddresses === true;
  const byPort: MembersByPort = new Map();
  for (const pod of pods) {
    const address = belongsInEndpoints(pod, tolerateUnready) ? addressOf(pod, service) : undefined;
    if (address === undefined) continue;
    const member = { address, ready: tolerateUnready || isPodReady(pod) };
    const servicePorts = service.spec?.ports ?? [];
    if (servicePorts.length === 0) addMember(byPort, undefined, member);
    for (const { name = '', protocol = 'TCP', appProtocol, ...port } of servicePorts) {
      const target = findTargetPort(pod, { name, protocol, ...port });
      if (target === undefined) continue;
      addMember(
        byPort,
        {
          ...(name === '' ? {} : { name }),
          port: target,
          protocol,
          ...(appProtocol === undefined ? {} : { appProtocol }),
        },
        member,
      );
    }
  }
  return truncate(groupPorts([...byPort.values()]));
}

function addressOf(pod: Pod, service: Service): EndpointAddress | undefined {
  const wantIPv6 = addressTypesOf(service)[0] === 'IPv6';
  const ip = podIpsOf(pod).find((candidate) => isIPv6(candidate) === wantIPv6);
  if (ip === undefined) return undefined;
  const hostname = endpointHostname(pod, service);
  return {
    ip,
    ...(hostname === undefined ? {} : { hostname }),
    ...(pod.spec?.nodeName === undefined ? {} : { nodeName: pod.spec.nodeName }),
    targetRef: targetRefOf(pod),
  };
}

/** Ports with the same members share a subset. */
function groupPorts(
  entries: readonly { port: EndpointPort | undefined; members: ReadonlyMap<string, Member> }[],
): EndpointSubset[] {
  const groups = new Map<string, { ports: EndpointPort[]; members: readonly Member[] }>();
  for (const { port, members } of entries) {
    const key = [...members]
      .map(([name, { ready }]) => `${name} ${ready}`)
      .sort()
      .join();
    const group = groups.getOrInsertComputed(key, () => ({ ports: [], members: [...members.values()] }));
    if (port !== undefined) group.ports.push(port);
  }
  return [...groups.values()].map(({ ports, members }) => {
    const addresses = members.filter(({ ready }) => ready).map(({ address }) => address);
    const notReady = members.filter(({ ready }) => !ready).map(({ address }) => address);
    return {
      ...(addresses.length === 0 ? {} : { addresses: addresses.sort(compareAddresses) }),
      ...(notReady.length === 0 ? {} : { notReadyAddresses: notReady.sort(compareAddresses) }),
      ...(ports.length === 0 ? {} : { ports: ports.sort(comparePorts) }),
    };
  });
}

function compareAddresses(a: EndpointAddress, b: EndpointAddress): number {
  return compareText(a.ip, b.ip) || compareText(a.targetRef?.uid ?? '', b.targetRef?.uid ?? '');
}

function comparePorts(a: EndpointPort, b: EndpointPort): number {
  return compareText(a.name ?? '', b.name ?? '') || a.port - b.port;
}

function compareText(a: string, b: string): number {
  return a === b ? 0 : a < b ? -1 : 1;
}

/** Ready addresses stay before others. Each subset keeps its share, so that no port loses all its addresses to another. */
function truncate(subsets: EndpointSubset[]): Subsets {
  if (subsets.reduce((sum, subset) => sum + addressCount(subset), 0) <= maxEndpoints)
    return { subsets, truncated: false };
  let room = maxEndpoints;
  const keep = (lists: EndpointAddress[][]): EndpointAddress[][] => {
    let left = lists.reduce((sum, { length }) => sum + length, 0);
    return lists.map((list) => {
      const kept = list.slice(0, Math.ceil((list.length * room) / Math.max(left, 1)));
      left -= list.length;
      room -= kept.length;
      return kept;
    });
  };
  const readyKept = keep(subsets.map(({ addresses = [] }) => addresses));
  const notReadyKept = keep(subsets.map(({ notReadyAddresses = [] }) => notReadyAddresses));
  const cut = subsets.map((subset, i) => {
    const [addresses, notReady] = [readyKept[i]!, notReadyKept[i]!];
    return {
      ...(addresses.length === 0 ? {} : { addresses }),
      ...(notReady.length === 0 ? {} : { notReadyAddresses: notReady }),
      ...(subset.ports === undefined ? {} : { ports: subset.ports }),
    };
  });
  return {
    subsets: cut.filter((subset) => subset.addresses !== undefined || subset.notReadyAddresses !== undefined),
    truncated: true,
  };
}
