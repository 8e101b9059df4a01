import { formatDuration } from '../../apimachinery/duration.ts';
import { parseQuantity, Quantity } from '../../apimachinery/quantity.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { Registry } from '../registry/registry.ts';
import { selectionOf, selects } from '../registry/selection.ts';
import type { VirtualRead, VirtualResource } from '../resource-api.ts';
import type { Column } from '../resources/resource-descriptor.ts';
import { notFound } from '../status-errors.ts';
import type { Measurement, NodeUsage } from './usage.ts';

/**
 * The resource metrics API (`metrics.k8s.io`): what nodes and pods use, for `kubectl top` and autoscalers. Whoever installs a
 * metrics server of their own takes it over with its APIService.
 */

const group = 'metrics.k8s.io';
const versions = ['v1', 'v1beta1'];

interface UsageText {
  readonly cpu: string;
  readonly memory: string;
}
interface Metrics extends KubernetesObject {
  readonly timestamp?: string;
  readonly window?: string;
  readonly usage?: UsageText;
  readonly containers?: readonly { readonly name: string; readonly usage: UsageText }[];
}

interface Measured {
  readonly cpu: { readonly usageNanoCores?: number };
  readonly memory: { readonly workingSetBytes: number };
}

const usageText = ({ cpu, memory }: Measured): UsageText => ({
  cpu: new Quantity(BigInt(Math.round(cpu.usageNanoCores ?? 0)), 'DecimalSI').toString(),
  memory: Quantity.of(memory.workingSetBytes, 'BinarySI').toString(),
});

/** As the object measured, so that the same selectors find it. */
function metricsOf({ metadata }: KubernetesObject, { at, windowMs }: Measurement) {
  return {
    metadata: {
      name: metadata?.name ?? '',
      ...(metadata?.namespace ? { namespace: metadata.namespace } : {}),
      creationTimestamp: formatTime(),
      ...(metadata?.labels === undefined ? {} : { labels: metadata.labels }),
    },
    timestamp: formatTime(at),
    window: formatDuration(Math.round(windowMs)),
  };
}

function total(metrics: Metrics, name: keyof UsageText): string {
  const texts = metrics.usage === undefined ? (metrics.containers ?? []).map(({ usage }) => usage) : [metrics.usage];
  const [first, ...others] = texts.map((usage) => parseQuantity(usage[name]));
  return others.reduce((sum, one) => sum.add(one), first ?? Quantity.of(0)).toString();
}

const columns: readonly Column<Metrics>[] = [
  { name: 'Name', type: 'string', format: 'name', priority: 0, cell: ({ metadata }) => metadata?.name ?? '' },
  { name: 'cpu', type: 'string', format: 'quantity', priority: 0, cell: (metrics) => total(metrics, 'cpu') },
  { name: 'memory', type: 'string', format: 'quantity', priority: 0, cell: (metrics) => total(metrics, 'memory') },
  { name: 'Window', type: 'string', format: 'duration', priority: 0, cell: ({ window }) => window ?? '' },
];

export function resourceMetrics(registry: Registry, usage: NodeUsage): VirtualResource[] {
  /** The nodes or pods that are asked for. */
  const selected = (resource: 'nodes' | 'pods', { name, namespace, ...selectors }: VirtualRead): KubernetesObject[] => {
    const row = registry.require('', 'v1', resource);
    const selection = selectionOf(row, { namespace, ...selectors });
    return registry.hub
      .cacheOf(row)
      .list(namespace)
      .filter((stored) => (name === '' || stored.name === name) && selects(selection, stored))
      .map(({ object }) => object);
  };

  const ofNodes = async (request: VirtualRead): Promise<Metrics[]> => {
    const nodes = selected('nodes', request);
    const measured = await usage.of(nodes.map(({ metadata }) => metadata?.name ?? ''));
    return nodes.flatMap((node) => {
      const found = measured.get(node.metadata?.name ?? '');
      if (found === undefined) return [];
      return { ...metricsOf(node, found), usage: usageText(found.summary.node) };
    });
  };

  const ofPods = async (request: VirtualRead): Promise<Metrics[]> => {
    const pods = selected('pods', request) as Pod[];
    const nodes = new Set(pods.flatMap(({ spec }) => spec?.nodeName ?? []));
    const measured = await usage.of([...nodes]);
    const containers = new Map<string, readonly (Measured & { readonly name: string })[]>();
    // By node too: a kubelet speaks only for its own pods.
    for (const [node, { summary }] of measured) {
      for (const { podRef, containers: all } of summary.pods)
        containers.set(`${node}/${podRef.namespace}/${podRef.name}`, all);
    }
    return pods.flatMap((pod) => {
      const found = measured.get(pod.spec?.nodeName ?? '');
      const used = containers.get(`${pod.spec?.nodeName}/${pod.metadata?.namespace}/${pod.metadata?.name}`);
      if (found === undefined || used === undefined) return [];
      return {
        ...metricsOf(pod, found),
        containers: used.map((container) => ({ name: container.name, usage: usageText(container) })),
      };
    });
  };

  const resource = (
    version: string,
    kind: 'NodeMetrics' | 'PodMetrics',
    name: 'nodes' | 'pods',
    read: (request: VirtualRead) => Promise<Metrics[]>,
  ): VirtualResource => ({
    kind: { group, version, kind, resource: name, namespaced: name === 'pods', definition: '' },
    verbs: ['get', 'list'],
    columns,
    async read(request) {
      const apiVersion = `${group}/${version}`;
      const items = (await read(request)).map((metrics) => ({ kind, apiVersion, ...metrics }));
      if (request.name === '') return { kind: `${kind}List`, apiVersion, metadata: {}, items };
      const [found] = items;
      if (found !== undefined) return found;
      const full = request.namespace === '' ? request.name : `${request.namespace}/${request.name}`;
      throw notFound({ group, resource: kind.toLowerCase() }, full);
    },
  });
  return versions.flatMap((version) => [
    resource(version, 'NodeMetrics', 'nodes', ofNodes),
    resource(version, 'PodMetrics', 'pods', ofPods),
  ]);
}
