// Where Balsa follows Kubernetes 1.38, and the scenarios' recordings of 1.34 do not. Delete this file when they are renewed.

import type { Pod } from '../../../../daemon/apimachinery/types/core-v1.ts';
import type { Cycle, SchedulerPlugin } from '../../../../daemon/scheduler/plugin.ts';
import { balanceOf, nodeResourcesBalancedAllocation } from '../../../../daemon/scheduler/plugins/node-resources-fit.ts';
import { podTopologySpread } from '../../../../daemon/scheduler/plugins/pod-topology-spread.ts';
import { podInfoOf } from '../../../../daemon/scheduler/pod-info.ts';
import type { KnownDifference } from '../known-differences.ts';

export const newerStates: readonly KnownDifference[] = [
  { why: 'claims say whether they are unused', line: /PersistentVolumeClaim \S+ \.status\.conditions\.Unused is / },
  { why: 'a new default', line: /CSIDriver \S+ \.spec\.preventPodSchedulingIfMissing is false/ },
  {
    why: 'OnDelete advances the current revision',
    title: /^controllers\/statefulset\/partitions/,
    line: /: StatefulSet manual \.status\.current/,
  },
  {
    why: 'a parallel set replaces the pods that are down first, and counts them against maxUnavailable',
    title: /^controllers\/generated-workloads\/seed [23]$/,
    line: /: (Pod parallel-\d|(Events of )?StatefulSet parallel) /,
  },
];

/** In 1.34, an empty selector of a spread constraint counted no pods. */
function withoutEmptySelectors(cycle: Cycle): Cycle {
  const { pod } = cycle.pod;
  const topologySpreadConstraints = pod.spec.topologySpreadConstraints?.map((constraint) => {
    const { labelSelector, ...rest } = constraint;
    const hasKey = constraint.matchLabelKeys?.some((key) => pod.metadata.labels?.[key] !== undefined);
    return hasKey || Object.keys(labelSelector ?? {}).length > 0 ? constraint : rest;
  });
  return { ...cycle, pod: podInfoOf({ ...pod, spec: { ...pod.spec, topologySpreadConstraints } } as Pod) };
}

/** One other score moves a pod, and with it all later scores. So the two plug-ins that have changed are set back. */
export function asRecorded(plugin: SchedulerPlugin): SchedulerPlugin {
  if (plugin === podTopologySpread) {
    return {
      ...plugin,
      filterFor: (cycle) => plugin.filterFor?.(withoutEmptySelectors(cycle)),
      scorerFor: (cycle, nodes) => plugin.scorerFor?.(withoutEmptySelectors(cycle), nodes),
    };
  }
  if (plugin !== nodeResourcesBalancedAllocation) return plugin;
  // 1.34 scored the balance with the pod, and not its change.
  const scorerFor: SchedulerPlugin['scorerFor'] = (cycle, nodes) => {
    const { milliCpu, memory } = cycle.pod.requests;
    return (
      plugin.scorerFor?.(cycle, nodes) && {
        score: (node) => balanceOf(node, node.requested.milliCpu + milliCpu, node.requested.memory + memory),
      }
    );
  };
  return { ...plugin, scorerFor };
}
