import { milliOf, unitsOf } from '../../daemon/apimachinery/quantity.ts';
import type { Addressable } from '../../daemon/client/resource-path.ts';

interface Usage {
  readonly cpu: string;
  readonly memory: string;
}

/** The resource metrics API, which Balsa or an installed metrics server serves. */
const metricsApi = { group: 'metrics.k8s.io', version: 'v1beta1' };
export const nodeMetrics: Addressable<NodeMetrics> = { ...metricsApi, resource: 'nodes', namespaced: false };
export const podMetrics: Addressable<PodMetrics> = { ...metricsApi, resource: 'pods', namespaced: true };

export interface NodeMetrics {
  readonly metadata: { readonly name: string };
  readonly usage: Usage;
}
export interface PodMetrics {
  readonly metadata: { readonly namespace: string; readonly name: string };
  readonly containers: readonly { readonly name: string; readonly usage: Usage }[];
}

export interface Consumption {
  /** Thousandths of a core. */
  readonly cpu: number;
  /** Bytes. */
  readonly memory: number;
}

export const consumptionOf = (usages: readonly Usage[]): Consumption => ({
  cpu: usages.reduce((sum, { cpu }) => sum + milliOf(cpu), 0),
  memory: usages.reduce((sum, { memory }) => sum + unitsOf(memory), 0),
});
