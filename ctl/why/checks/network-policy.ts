import { allowsDnsAddress, dnsEgressAdvice } from '../../../daemon/apimachinery/balsa/dns-egress.ts';
import { dnsServiceName, isOwnDnsService } from '../../../daemon/apimachinery/balsa/dns-service.ts';
import { proxyServiceKey, standsInForTraefik } from '../../../daemon/apimachinery/balsa/ingress-service.ts';
import { isConditionTrue, isPodActive } from '../../../daemon/apimachinery/conditions.ts';
import { isOurs, servingLabel } from '../../../daemon/apimachinery/ingress-class.ts';
import { formatLabelSelector, labelSelectorMatcher, matchLabels } from '../../../daemon/apimachinery/label-selector.ts';
import type { Pod, Service } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { NetworkPolicy, NetworkPolicyPeer } from '../../../daemon/apimachinery/types/networking-v1.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { hostPort } from '../../../daemon/lib/host-port.ts';
import { cidrsContain } from '../../../daemon/lib/ip.ts';
import { typoOf } from '../../../daemon/lib/near-name.ts';
import { own } from '../../../daemon/lib/own-keys.ts';
import {
  type Direction,
  namesTraefik,
  type PolicyRule,
  policyRules,
} from '../../../daemon/network/policy/policy-rules.ts';
import { type Case, type Cause, rated } from '../explanation.ts';
import type { Facts } from '../facts.ts';
import type { Check, Walk } from '../walk.ts';
import { editCommand, labelText, shortName, some } from '../words.ts';
import { hasSelector, slicesOf } from './selector.ts';
import { targetPortIn } from './target-port.ts';

/** Where a connection goes. Without a port: to any. */
interface Destination {
  readonly pod: Pod;
  readonly port?: number;
  readonly protocol?: string;
}

/** The policies that isolate a pod in one direction, and what they allow. */
interface Isolation {
  readonly direction: Direction;
  readonly policies: readonly NetworkPolicy[];
  readonly rules: readonly PolicyRule[];
  /** Says which other policies may have been meant for the pod. */
  near(): string[];
}

const addressOf = ({ status }: Pod): string => status?.podIP ?? '';

/** Policies that do not select the pod, but select no other either, or name one of its ports. */
function nearPolicies(pod: Pod, policies: readonly NetworkPolicy[], direction: Direction, facts: Facts): string[] {
  const declared = pod.spec.containers.flatMap(({ ports = [] }) =>
    ports.flatMap(({ name, containerPort }) => [name, containerPort]),
  );
  return policies.flatMap(({ metadata: { namespace, name }, spec }) => {
    const labels = labelSelectorMatcher(spec.podSelector);
    if (!spec[direction]?.length || labels.matches(pod.metadata.labels)) return [];
    const isIdle = facts.list(resources.pods, { namespace, labels, quiet: true })?.length === 0;
    const port = spec.ingress
      ?.flatMap(({ ports = [] }) => ports)
      .find((one) => one.port && declared.includes(one.port))?.port;
    if (isIdle) return `NetworkPolicy ${name} has ${direction} rules, but its podSelector ${labels} matches no pod`;
    return port && direction === 'ingress'
      ? `NetworkPolicy ${name} opens port ${port}, but its podSelector ${labels} misses ${shortName(pod)}, with ${labelText(pod.metadata.labels) || 'no labels'}`
      : [];
  });
}

/** Resolves the policies as the nodes do, with `peers` as the only other pods. Undefined: not isolated, or not known. */
function isolationOf(pod: Pod, direction: Direction, peers: readonly Pod[], facts: Facts): Isolation | undefined {
  const policies = facts.list(resources.networkpolicies, { namespace: pod.metadata.namespace });
  if (!policies?.length) return undefined;
  const selectsNamespaces = JSON.stringify(policies.map(({ spec }) => spec)).includes('"namespaceSelector"');
  const namespaces = selectsNamespaces && peers.length > 0 ? facts.list(resources.namespaces) : [];
  if (namespaces === undefined) return undefined;
  const pods = [pod, ...peers.filter((peer) => peer.metadata.uid !== pod.metadata.uid)];
  const resolved = policyRules({ nodeName: pod.spec.nodeName ?? '', policies, pods, namespaces })[direction];
  const group = resolved.pods.get(addressOf(pod));
  if (group === undefined) return undefined;
  const names = group.split(' ');
  return {
    direction,
    policies: policies.filter(({ metadata }) => names.includes(`${metadata.namespace}/${metadata.name}`)),
    rules: resolved.groups.get(group) ?? [],
    near: () => nearPolicies(pod, policies, direction, facts),
  };
}

const allowsPeer = ({ peers }: PolicyRule, address: string): boolean =>
  peers === undefined ||
  peers.ips.includes(address) ||
  peers.blocks.some(({ cidr, except }) => cidrsContain([cidr], address) && !cidrsContain(except, address));

const allowsPort = ({ ports }: PolicyRule, { pod, port, protocol }: Partial<Destination>): boolean =>
  ports === undefined ||
  port === undefined ||
  ports.ranges.some((range) => range.protocol === protocol && range.first <= port && port <= range.last) ||
  ports.named.some((named) => named.protocol === protocol && named.port === port && named.ip === pod?.status?.podIP);

function peerText({ ipBlock, podSelector, namespaceSelector }: NetworkPolicyPeer): string {
  if (ipBlock) return ipBlock.cidr;
  const labels = (selector: typeof podSelector): string => formatLabelSelector(selector ?? {}).replace('<none>', '');
  const where = labels(namespaceSelector) ? `namespaces with ${labels(namespaceSelector)}` : 'any namespace';
  return `${labels(podSelector) ? `pods with ${labels(podSelector)}` : 'all pods'} in ${namespaceSelector ? where : 'its namespace'}`;
}

const rulesOf = ({ ingress = [], egress = [] }: NetworkPolicy['spec'], direction: Direction) =>
  direction === 'ingress'
    ? ingress.map(({ from, ports }) => ({ peers: from, ports }))
    : egress.map(({ to, ports }) => ({ peers: to, ports }));

/** Describes each policy's rules in words. */
function allowances({ direction, policies }: Isolation): string[] {
  return policies.flatMap(({ metadata, spec }) => {
    const rules = rulesOf(spec, direction);
    if (rules.length === 0) return `${metadata.name} allows no ${direction}`;
    return rules.map(({ peers, ports }) => {
      const numbers = ports?.map(
        ({ port = 'all', endPort, protocol }) => `${port}${endPort ? `-${endPort}` : ''}/${protocol}`,
      );
      const who = peers?.map(peerText).join(' and ') || 'anywhere';
      return `${metadata.name} allows ${direction} ${direction === 'ingress' ? 'from' : 'to'} ${who}, on ${numbers?.join(', ') || 'all ports'}`;
    });
  });
}

/** Shows a peer's labels, if they differ from those that the rules select. */
function labelsAgainst({ direction, policies }: Isolation, peer: Pod): string[] {
  const peers = policies.flatMap(({ spec }) => rulesOf(spec, direction)).flatMap(({ peers = [] }) => peers);
  const wanted = peers.flatMap(({ podSelector }) => Object.entries(podSelector?.matchLabels ?? {}));
  const { labels = {} } = peer.metadata;
  if (wanted.every(([key, value]) => own(labels, key) === value)) return [];
  const near = Object.entries(labels).filter(([key]) =>
    wanted.some(([other]) => key === other || typoOf(key, [other])),
  );
  return [
    `${shortName(peer)} has ${near.length > 0 ? `the labels ${labelText(Object.fromEntries(near))}` : 'none of these labels'}`,
  ];
}

function finding(key: Case, isolation: Isolation, effect: string, peer?: Pod): Cause {
  const { direction, policies } = isolation;
  return {
    ...rated(key),
    summary: `NetworkPolicy ${some(policies.map(({ metadata }) => metadata.name))} ${effect}`,
    evidence: [
      ...allowances(isolation),
      ...(key === 'NetworkPolicy' ? isolation.near() : []),
      ...(peer ? labelsAgainst(isolation, peer) : []),
    ],
    ...(key === 'NetworkPolicy'
      ? {
          next: `add an ${direction} rule that allows it, or correct an existing rule${direction === 'egress' ? "; name the destination's pods and targetPort, not its Service's address and port" : ''}`,
          command: editCommand(policies[0]!),
        }
      : { next: 'to check one client, ask about its destination with --from <pod>' }),
  };
}

const portText = ({ port }: Destination): string => (port === undefined ? '' : ` to port ${port}`);

/** Both ends must allow a connection. */
function blocksClient(client: Pod, to: Destination, facts: Facts, target = ` to ${shortName(to.pod)}`): Cause[] {
  if (client.metadata.uid === to.pod.metadata.uid) return [];
  const isOwnNode = client.spec.hostNetwork || to.pod.spec.hostNetwork;
  if (isOwnNode && client.spec.nodeName === to.pod.spec.nodeName) return [];
  const ends = [
    { isolation: isolationOf(client, 'egress', [to.pod], facts), peer: to.pod },
    { isolation: isolationOf(to.pod, 'ingress', [client], facts), peer: client },
  ];
  return ends.flatMap(({ isolation, peer }) =>
    isolation === undefined || isolation.rules.some((rule) => allowsPeer(rule, addressOf(peer)) && allowsPort(rule, to))
      ? []
      : finding('NetworkPolicy', isolation, `blocks ${isolation.direction} from ${shortName(client)}${target}`, peer),
  );
}

/** The nodes whose HAProxy sends an Ingress's requests to this Service. */
function proxyNodes({ metadata: { namespace, name } }: Service, facts: Facts): readonly string[] | undefined {
  const classes = facts.list(resources.ingressclasses, { quiet: true }) ?? [];
  const isBackend = facts.list(resources.ingresses, { namespace })?.some((ingress) => {
    const { defaultBackend, rules = [] } = ingress.spec;
    const backends = [defaultBackend, ...rules.flatMap(({ http }) => http?.paths.map(({ backend }) => backend) ?? [])];
    return isOurs(ingress, classes) && backends.some((backend) => backend?.service?.name === name);
  });
  if (!isBackend) return undefined;
  return (facts.list(resources.nodes) ?? [])
    .filter(
      ({ metadata, status }) =>
        metadata.labels?.[servingLabel] !== undefined && isConditionTrue(status?.conditions, 'Ready'),
    )
    .map(({ metadata }) => metadata.name ?? '');
}

/** Whether one of the `open` rules admits the proxy as Traefik. A rule's key ends in its policy and its index there. */
function admitsAsTraefik({ policies }: Isolation, open: readonly PolicyRule[], facts: Facts): boolean {
  const { namespace, name } = proxyServiceKey;
  const service = facts.get(resources.services, namespace, name, { quiet: true });
  if (!standsInForTraefik(service ?? undefined)) return false;
  const namespaces = facts.list(resources.namespaces, { quiet: true }) ?? [];
  return policies.some((policy) =>
    policy.spec.ingress?.some(
      ({ from }, index) =>
        open.some(({ key }) => key.endsWith(`/${policy.metadata.name}/${index}`)) &&
        from?.some((peer) => namesTraefik(peer, policy, namespaces)),
    ),
  );
}

/** Without a client in question, isolation is a fault only if it leaves the Service without any. */
function blocksEverybody(service: Service, to: Destination, facts: Facts): Cause[] {
  const alone = isolationOf(to.pod, 'ingress', [], facts);
  const open = alone?.rules.filter((rule) => allowsPort(rule, to)) ?? [];
  if (alone === undefined || open.some(({ peers }) => peers === undefined)) return [];
  const limited = [finding('NetworkPolicy/mayBeMeant', alone, `limits who may connect${portText(to)}`)];
  if (open.some(({ peers }) => peers?.blocks.length)) return limited;
  const proxies = proxyNodes(service, facts);
  if (proxies !== undefined) {
    // A pod's own node always reaches it.
    const remote = proxies.filter((node) => node !== to.pod.spec.nodeName);
    const effect = `blocks the Ingress proxy of other nodes${portText(to)}: it connects from the node, which only an ipBlock matches`;
    return remote.length > 0 && !admitsAsTraefik(alone, open, facts)
      ? [finding('NetworkPolicy', alone, effect)]
      : limited;
  }
  if (open.length === 0) return [finding('NetworkPolicy', alone, `blocks all ingress${portText(to)}`)];
  const everyPod = facts.list(resources.pods, { quiet: true });
  const resolved = everyPod && isolationOf(to.pod, 'ingress', everyPod, facts);
  const isUnmatched = resolved?.rules.every((rule) => !allowsPort(rule, to) || rule.peers?.ips.length === 0);
  if (!isUnmatched) return limited;
  const next = 'correct its selectors, unless its clients only run at times';
  return [{ ...finding('NetworkPolicy', alone, `opens port ${to.port} only to pods that do not exist`), next }];
}

/** Egress rules of the Service's own namespace, where most of its clients are. */
function blocksNeighbours(to: Destination, facts: Facts): Cause[] {
  const { namespace } = to.pod.metadata;
  const policies = facts.list(resources.networkpolicies, { namespace });
  if (!policies?.some(({ spec }) => spec.policyTypes?.includes('Egress'))) return [];
  const neighbours = facts.list(resources.pods, { namespace })?.filter(isPodActive) ?? [];
  const distinct = new Map(neighbours.map((pod) => [matchLabels(pod.metadata.labels).toString(), pod]));
  distinct.delete(matchLabels(to.pod.metadata.labels).toString());
  const blocked = [...distinct.values()].flatMap((pod) => {
    const isolation = isolationOf(pod, 'egress', [to.pod], facts);
    const isAllowed = isolation?.rules.some((rule) => allowsPeer(rule, addressOf(to.pod)) && allowsPort(rule, to));
    return isolation === undefined || isAllowed ? [] : { pod, isolation };
  });
  const [first] = blocked;
  const clients = some(blocked.map(({ pod }) => shortName(pod)));
  return first
    ? [finding('NetworkPolicy/mayBeMeant', first.isolation, `blocks egress from ${clients}${portText(to)}`)]
    : [];
}

/** Checks a client's egress to the endpoints that are no pods, such as the servers behind the Service `kubernetes`. */
function blocksAddresses(client: Pod, service: Service, facts: Facts): Cause[] {
  const isolation = isolationOf(client, 'egress', [], facts);
  if (isolation === undefined) return [];
  const blocked = (slicesOf(service, facts) ?? []).flatMap(({ endpoints, ports }) =>
    (endpoints ?? [])
      .flatMap(({ addresses, targetRef }) => (targetRef?.kind === 'Pod' ? [] : addresses))
      // A pod always reaches its own node.
      .filter((address) => !client.status?.hostIPs?.some(({ ip }) => ip === address))
      .flatMap((address) => (ports ?? []).map((port) => ({ ...port, address })))
      .filter((to) => service.spec.ports?.some(({ name = '' }) => name === (to.name ?? '')))
      .filter((to) => !isolation.rules.some((rule) => allowsPeer(rule, to.address) && allowsPort(rule, to))),
  );
  const targets = some(
    blocked.map(({ address, port = 0 }) => hostPort(address, port)),
    7,
  );
  const effect = `blocks egress from ${shortName(client)} to ${targets}, where ${shortName(service)} leads`;
  const next = `allow ${targets} in an egress rule with an ipBlock: policies do not see a Service's own address and port`;
  return targets ? [{ ...finding('NetworkPolicy', isolation, effect), next }] : [];
}

/** What another policy engine needs, unless the client's policies allow the address of Balsa's DNS. */
export function dnsPolicyAdvice(client: Pod, facts: Facts): string | undefined {
  const policies = isolationOf(client, 'egress', [], facts)?.policies;
  const service =
    policies && facts.get(resources.services, dnsServiceName.namespace, dnsServiceName.name, { quiet: true });
  const address = service && isOwnDnsService(service) ? service.spec.clusterIP : undefined;
  if (!policies || !address || policies.some((policy) => allowsDnsAddress(policy, address))) return undefined;

  const names = some(policies.map(({ metadata }) => metadata.name));
  return `Balsa's DNS has no pods, so other policy engines need a rule for it in NetworkPolicy ${names}: ${dnsEgressAdvice(address)}`;
}

export function checkServicePolicies(service: Service, pods: readonly Pod[], { facts, client }: Walk): Cause[] {
  if (!facts.thorough) return [];
  if (!hasSelector(service)) return client ? blocksAddresses(client, service, facts) : [];
  // Policies tell pods apart by their labels.
  const distinct = new Map(pods.filter(addressOf).map((pod) => [JSON.stringify(pod.metadata.labels), pod]));
  return [...distinct.values()].slice(0, 10).flatMap((pod) =>
    (service.spec.ports ?? []).flatMap((servicePort) => {
      const port = targetPortIn(pod, servicePort);
      if (port === undefined) return [];
      const to = { pod, port, protocol: servicePort.protocol ?? 'TCP' };
      return client
        ? blocksClient(client, to, facts, `${portText(to)} of the pods behind ${shortName(service)}`)
        : [...blocksEverybody(service, to, facts), ...blocksNeighbours(to, facts)];
    }),
  );
}

/** An isolated pod is a healthy pod, unless the client in question cannot reach it. */
export const checkPodPolicies: Check<Pod> = (pod, { facts, client }) => {
  if (!facts.thorough || !addressOf(pod)) return undefined;
  if (client !== undefined) return blocksClient(client, { pod }, facts);
  if (!facts.list(resources.networkpolicies, { namespace: pod.metadata.namespace, optional: true })) return undefined;
  return (['ingress', 'egress'] as const).flatMap((direction) => {
    const isolation = isolationOf(pod, direction, [], facts);
    if (isolation === undefined || isolation.rules.some(({ peers, ports }) => !peers && !ports)) return [];
    return finding(
      'NetworkPolicy/mayBeMeant',
      isolation,
      `${isolation.rules.length === 0 ? 'blocks all of' : 'limits'} its ${direction}`,
    );
  });
};
