import { routingAnnotation } from '../../apimachinery/pod-network.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';

/** A node's part in the choice of routes, which it publishes on its Node. */
export interface RoutingReport {
  /** Its `--pod-routing`. */
  readonly mode: string;
  /** The subnets of its uplink. */
  readonly subnets: readonly string[];
  /** The pod CIDRs that its probes over a direct route have not reached. */
  readonly unreached: readonly string[];
}

const isTextList = (value: unknown): boolean => Array.isArray(value) && value.every((each) => typeof each === 'string');

export const routingTextOf = (node: Node): string | undefined => node.metadata.annotations?.[routingAnnotation];

/** Undefined: the node is of a release that does not probe, or has yet to write a valid report. */
export function routingReportOf(node: Node): RoutingReport | undefined {
  try {
    const report = JSON.parse(routingTextOf(node) ?? '{}');
    return isTextList(report.subnets) && isTextList(report.unreached) ? report : undefined;
  } catch {
    return undefined;
  }
}
