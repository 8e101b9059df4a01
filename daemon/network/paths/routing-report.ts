import { routingAnnotation } from '../../apimachinery/pod-network.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';

/** A node's part in the choice of routes, which it publishes on its Node. */
export interface RoutingReport {
  /** Its `--pod-routing`. */
  readonly mode: string;
  /** The subnets of its uplink, once it has peers. */
  readonly subnets: readonly string[];
  /** The pod CIDRs that it reaches over a direct route. */
  readonly reached: readonly string[];
}

/** For a new Node, so that no other node takes it for one of a release that does not probe. */
export const firstRoutingReport = (mode: string): Record<string, string> => ({
  [routingAnnotation]: JSON.stringify({ mode, subnets: [], reached: [] } satisfies RoutingReport),
});

const isTextList = (value: unknown): boolean => Array.isArray(value) && value.every((each) => typeof each === 'string');

export const routingTextOf = (node: Node): string | undefined => node.metadata.annotations?.[routingAnnotation];

/** Undefined: the node is of a release that does not probe, or has just been upgraded from one. */
export function routingReportOf(node: Node): RoutingReport | undefined {
  try {
    const report = JSON.parse(routingTextOf(node) ?? '{}');
    return isTextList(report.subnets) && isTextList(report.reached) ? report : undefined;
  } catch {
    return undefined;
  }
}
