import type { OptionGroups } from './row.ts';

export const controllerOptions = {
  Controllers: [
    {
      name: 'fastFailover',
      scope: 'cluster',
      kind: 'boolean',
      fallback: false,
      help: "replace a lost node's pods within seconds where that is safe, reset connections to it, and move traffic away before a pod or a node stops; a new cluster sets it to true",
    },
    {
      name: 'nodeMonitorGracePeriod',
      scope: 'cluster',
      kind: 'duration',
      fallback: '50s',
      help: 'how long a node may miss heartbeats before it is marked unhealthy',
    },
    {
      name: 'nodeMonitorPeriod',
      scope: 'cluster',
      kind: 'duration',
      fallback: '5s',
      help: 'interval between node health checks',
    },
    {
      name: 'nodeStartupGracePeriod',
      scope: 'cluster',
      kind: 'duration',
      fallback: '1m',
      help: 'how long a new node may miss heartbeats before it is marked unhealthy',
    },
    {
      name: 'nodeEvictionRate',
      scope: 'cluster',
      kind: 'number',
      fallback: 0.1,
      help: 'failed nodes per second whose pods are evicted in a healthy zone',
    },
    {
      name: 'secondaryNodeEvictionRate',
      scope: 'cluster',
      kind: 'number',
      fallback: 0.01,
      help: 'failed nodes per second whose pods are evicted in a large unhealthy zone; a small one evicts none',
    },
    {
      name: 'unhealthyZoneThreshold',
      scope: 'cluster',
      kind: 'number',
      fallback: 0.55,
      help: 'fraction of NotReady nodes (at least 3 nodes) at which a zone is unhealthy',
    },
    {
      name: 'largeClusterSizeThreshold',
      scope: 'cluster',
      kind: 'integer',
      fallback: 50,
      help: 'number of nodes above which a zone is large',
    },
    {
      name: 'terminatedPodGcThreshold',
      scope: 'cluster',
      kind: 'integer',
      help: 'number of finished pods to keep before the oldest are deleted; 0 keeps all (default: 12500, within a quarter of the storage limit)',
    },
  ],
} as const satisfies OptionGroups;
