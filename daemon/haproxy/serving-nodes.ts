import { isNodeReady } from '../apimachinery/conditions.ts';
import { validPort } from '../apimachinery/name-syntax.ts';
import { publicIpsOf } from '../apimachinery/node-addresses.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { canonicalIp, isIpv6 } from '../lib/ip.ts';
import * as shape from '../lib/report-shape.ts';
import { reachableOrAll } from '../node-loss/rules/endpoint-reachability.ts';
import { isSuspectedDown } from '../node-loss/rules/node-loss.ts';

export type SourceName = 'ingress' | 'gateway';

/** Each node says in this annotation what its HAProxy serves. The leader writes statuses from it. */
export const reportAnnotation = 'balsa.io/haproxy';

/** An object that loses requests to an older one of another namespace. */
export interface Conflict {
  readonly key: string;
  readonly message: string;
  /** True if the object in conflict gets no request at all. */
  readonly isTotal: boolean;
}

export const conflictOf = ({ report }: ServingNode, key: string): Conflict | undefined =>
  report?.conflicts?.find((conflict) => conflict.key === key);

export interface NodeReport {
  /** The ports that are served, for each source of routes that the node has. */
  readonly ports: Partial<Record<SourceName, readonly number[]>>;
  /** The node's ports for Ingresses, unless they are 80 and 443. */
  readonly ingressPorts?: { readonly http: number; readonly https: number } | undefined;
  /** From --ingress-bind-address. */
  readonly bindAddresses?: readonly string[] | undefined;
  /** The names of the sockets that are served at Gateways' own addresses. */
  readonly sockets?: readonly string[] | undefined;
  /** The ports that a Gateway asks for and cannot have. */
  readonly unavailable: readonly number[];
  /** The keys of the objects that HAProxy refuses. */
  readonly rejected: readonly string[];
  readonly conflicts?: readonly Conflict[] | undefined;
  /** The digests of the ACME challenges that are answered. */
  readonly challenges?: readonly string[] | undefined;
}

export interface ServingNode {
  readonly name: string;
  readonly addresses: readonly string[];
  /** Absent before the node's first report, and on a simulated node. */
  readonly report?: NodeReport;
}

const portsShape = (value: unknown): number[] => (Array.isArray(value) ? value.filter(validPort) : []);
const namesShape = shape.list(shape.name(1000), Infinity);
const conflictShape = shape.fields<Conflict>({ key: shape.name(1000), message: shape.text(1000), isTotal: shape.flag });

const reportShape = shape.fields<NodeReport>({
  ports: shape.fields<Record<SourceName, number[] | undefined>>({
    ingress: shape.optional(portsShape),
    gateway: shape.optional(portsShape),
  }) as shape.Shape<NodeReport['ports']>,
  ingressPorts: shape.optional(shape.fields({ http: shape.integer(0, 65_535), https: shape.integer(0, 65_535) })),
  bindAddresses: shape.optional(namesShape),
  sockets: shape.optional(namesShape),
  unavailable: portsShape,
  rejected: (value = []) => namesShape(value),
  conflicts: shape.optional(shape.list(conflictShape, Infinity)),
  challenges: shape.optional(namesShape),
});

/** A node replaces a report that is malformed. */
const reportOf = (text: string): NodeReport =>
  shape.tryParseReport(text, reportShape) ?? { ports: {}, unavailable: [], rejected: [] };

/** The ports that a node's HAProxy served when the node last reported, also if it is not Ready. */
export function reportedPorts({ metadata }: Node): number[] {
  const text = metadata.annotations?.[reportAnnotation];
  return text === undefined ? [] : Object.values(reportOf(text).ports).flat();
}

/** Each change of a Node has all Nodes looked at again. */
const servingByNode = new WeakMap<Node, ServingNode>();

/** Whether the node's HAProxy takes connections to `ip`, which is an address of that node. */
export function listensOn(report: NodeReport | undefined, ip: string): boolean {
  const names = [canonicalIp(ip), isIpv6(ip) ? '::' : '0.0.0.0'];
  return report?.bindAddresses?.some((address) => names.includes(address)) ?? true;
}

/** The node's public addresses, or those of its own that HAProxy is bound to. */
function addressesOf(node: Node, report: NodeReport | undefined): readonly string[] {
  const own = (node.status?.addresses ?? []).filter(({ address }) => listensOn(report, address));
  const bound = publicIpsOf({ ...node, status: { addresses: own } });
  return bound.length > 0 ? bound : publicIpsOf(node);
}

function servingNodeOf(node: Node): ServingNode {
  const known = servingByNode.get(node);
  if (known !== undefined) return known;
  const text = node.metadata.annotations?.[reportAnnotation];
  const report = text === undefined ? undefined : reportOf(text);
  const serving = { name: node.metadata.name ?? '', addresses: addressesOf(node, report), ...(report && { report }) };
  servingByNode.set(node, serving);
  return serving;
}

/** The Ready ones of `nodes`, by name. Those declared unreachable count only if there are no others. */
export function servingNodes(nodes: readonly Node[]): ServingNode[] {
  return reachableOrAll(nodes.filter(isNodeReady), (node) => !isSuspectedDown(node))
    .map(servingNodeOf)
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Whether a change of a Node makes no difference to `servingNodes`. */
export const servesTheSame = (a: Node, b: Node): boolean =>
  isSuspectedDown(a) === isSuspectedDown(b) && JSON.stringify(servingNodes([a])) === JSON.stringify(servingNodes([b]));

/**
 * Returns a finding that two of `nodes` report alike, or that of the only node. Each node writes its own report, so one
 * stolen agent must not be able to mark a route as refused while the other nodes serve it.
 */
export function confirmedBy<Finding>(
  nodes: readonly ServingNode[],
  findingOf: (node: ServingNode) => Finding | undefined,
): Finding | undefined {
  const seen = new Set<string>();
  for (const node of nodes) {
    const finding = findingOf(node);
    if (!finding) continue;

    const text = JSON.stringify(finding);
    if (nodes.length === 1 || seen.has(text)) return finding;
    seen.add(text);
  }
  return undefined;
}

/** The leader's component that writes statuses from the nodes' reports. */
export interface RouteStatusWriter {
  /** For `balsactl status`: there are routes, and no node is chosen to serve them. */
  warning(): string | undefined;
  stop(): Promise<void>;
}
