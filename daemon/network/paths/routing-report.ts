import { routingAnnotation } from '../../apimachinery/balsa/pod-network.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { IpRange, parseCidr } from '../../lib/ip.ts';

/** A node's part in the choice of routes, which it publishes on its Node. */
export interface RoutingReport {
  /** The node's `--pod-routing`. */
  readonly mode: string;
  /** The subnets of its uplink, once it has peers. */
  readonly subnets: readonly string[];
  /** The pod CIDRs that it reaches over a direct route. */
  readonly reached: readonly string[];
  /** A node with many peers lists them here instead, as runs `first-last` of adjacent CIDRs. Every node is sent every report. */
  readonly reachedRuns?: readonly string[];
  /** compat(0.6.0): Without it, a node of that release does not send this one its clients from the `gatewayAddress`. */
  readonly knowsGateways?: true;
  /** True if the node admits only nodes, and itself sends only from its node address. A node of 0.6.0 does neither. */
  readonly hasGuard?: boolean;
}

const manyPeers = 64;

export function hasReached(report: RoutingReport | undefined, cidr: string | undefined): boolean {
  if (report === undefined || cidr === undefined) return false;
  if (report.reached.includes(cidr)) return true;
  const covers = (run: string): boolean => {
    const [first, last, own] = [...run.split('-', 2), cidr].map((text) => parseCidr(text)?.ip);
    return (
      first !== undefined &&
      first.family === own?.family &&
      first.value <= own.value &&
      own.value <= (last?.value ?? -1n)
    );
  };
  return report.reachedRuns?.some(covers) ?? false;
}

/** Returns the fields of a report that say which of the peers' CIDRs are reached. */
export function reachedFields(
  reached: readonly string[],
  peerCount: number,
): Pick<RoutingReport, 'reached' | 'reachedRuns'> {
  if (peerCount <= manyPeers) return { reached };
  const ranges = reached
    .map((cidr) => new IpRange(cidr))
    .sort((a, b) => a.family - b.family || Number(a.first - b.first));
  const runs: [first: IpRange, last: IpRange][] = [];
  for (const range of ranges) {
    const run = runs.at(-1);
    if (run?.[1].family === range.family && run[1].first + run[1].size === range.first) run[1] = range;
    else runs.push([range, range]);
  }
  return { reached: [], reachedRuns: runs.map(([first, last]) => `${first.cidr}-${last.cidr}`) };
}

/** For a new Node, so that the other nodes use no direct route to it before a probe has passed. */
export const firstRoutingReport = (mode: string): Record<string, string> => ({
  [routingAnnotation]: JSON.stringify({
    mode,
    subnets: [],
    reached: [],
    knowsGateways: true,
    hasGuard: true,
  } satisfies RoutingReport),
});

const isTextList = (value: unknown): boolean => Array.isArray(value) && value.every((each) => typeof each === 'string');

export const routingTextOf = (node: Node): string | undefined => node.metadata.annotations?.[routingAnnotation];

/** Undefined if the report is absent or malformed. */
export function routingReportOf(node: Node): RoutingReport | undefined {
  try {
    const report = JSON.parse(routingTextOf(node) ?? '{}');
    return [report.subnets, report.reached, report.reachedRuns ?? []].every(isTextList) ? report : undefined;
  } catch {
    return undefined;
  }
}
