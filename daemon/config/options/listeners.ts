import type { OptionGroups } from './row.ts';

export const listenerOptions = {
  Listeners: [
    {
      name: 'bindAddress',
      scope: 'node',
      kind: 'ip',
      fallback: '0.0.0.0',
      help: 'address that the API, store, control API, join API, kubelet and proxy health check listen on',
    },
    { name: 'apiPort', scope: 'node', kind: 'port', fallback: 6443, help: 'port of the Kubernetes API' },
    { name: 'kubeletPort', scope: 'node', kind: 'port', fallback: 10250, help: 'port of the kubelet API' },
    { name: 'storeClientPort', scope: 'node', kind: 'port', fallback: 2379, help: "port of the store's etcd API" },
    {
      name: 'storePeerPort',
      scope: 'node',
      kind: 'port',
      fallback: 2380,
      help: 'port for Raft traffic between servers',
    },
    {
      name: 'controlPort',
      scope: 'node',
      kind: 'port',
      fallback: 6440,
      help: 'port of the control API, which balsactl uses',
    },
    {
      name: 'joinPort',
      scope: 'node',
      kind: 'port',
      fallback: 6441,
      help: 'port of the join API, where nodes join and renew certificates',
    },
    {
      name: 'apiRelayPort',
      scope: 'node',
      kind: 'port',
      fallback: 6444,
      help: 'port on 127.0.0.1 that forwards to the Kubernetes API of a ready server; 0 disables it',
    },
    {
      name: 'proxyHealthPort',
      scope: 'node',
      kind: 'port',
      fallback: 10256,
      help: "port of the service proxy's health check",
    },
    {
      name: 'ingressHttpPort',
      scope: 'node',
      kind: 'port',
      fallback: 80,
      help: 'HTTP port for Ingresses; 0 disables it',
    },
    {
      name: 'ingressHttpsPort',
      scope: 'node',
      kind: 'port',
      fallback: 443,
      help: 'HTTPS port for Ingresses; 0 disables it',
    },
    {
      name: 'ingressMetricsPort',
      scope: 'node',
      kind: 'port',
      fallback: 10254,
      help: "port on 127.0.0.1 for HAProxy's metrics and health check; 0 disables it",
    },
  ],
} as const satisfies OptionGroups;
