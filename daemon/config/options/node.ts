import { defaultDataDir, defaultRunDir } from '../default-directories.ts';
import { partNames } from '../parts.ts';
import type { OptionGroups } from './row.ts';

export const nodeOptions = {
  Node: [
    {
      name: 'dataDir',
      scope: 'node',
      kind: 'path',
      fallback: defaultDataDir,
      help: 'directory for all state of this node',
    },
    {
      name: 'runDir',
      scope: 'node',
      kind: 'path',
      fallback: defaultRunDir,
      help: 'directory for sockets and PID files; keep its path short',
    },
    {
      name: 'k3sConfig',
      scope: 'node',
      kind: 'path',
      fallback: '',
      help: "k3s's config.yaml, read with its drop-ins and the registries.yaml beside it; other options override it",
    },
    {
      name: 'role',
      scope: 'node',
      kind: 'list',
      isReplaced: () => true,
      fallback: ['server', 'agent'],
      choices: ['server', 'agent'],
      help: 'what this node runs: server (control plane), agent (pods) or both; with --join, a new node defaults to agent',
    },
    {
      name: 'nodeName',
      scope: 'node',
      kind: 'string',
      help: 'name of the Node object (default: the host name at the first start)',
    },
    {
      name: 'nodeIp',
      scope: 'node',
      kind: 'ip',
      help: "address at which other nodes reach this one (default: the address of the default route's interface, followed when it changes)",
    },
    {
      name: 'nodeIpv6',
      scope: 'node',
      kind: 'ip',
      help: 'IPv6 address of this node in a dual-stack cluster (default: one on the interface of --node-ip)',
    },
    {
      name: 'disable',
      scope: 'cluster',
      kind: 'list',
      choices: partNames,
      help: `built-in parts to disable: ${partNames.join(', ')}`,
    },
    {
      name: 'nodeExternalIp',
      scope: 'node',
      kind: 'list',
      fallback: [],
      help: "addresses at which clients, and nodes beyond a NAT, reach this node; shown in the Node and in LoadBalancer Services, and added to a server's certificate",
    },
    {
      name: 'nodeLabel',
      scope: 'node',
      kind: 'list',
      keyed: true,
      fallback: [],
      help: 'labels for the Node, as key=value; set at every start, and never removed',
    },
    {
      name: 'nodeTaint',
      scope: 'node',
      kind: 'list',
      fallback: [],
      help: 'taints for the Node, as key[=value]:effect; set only when the node first registers',
    },
    {
      name: 'cloudProvider',
      scope: 'node',
      kind: 'choice',
      fallback: 'none',
      choices: ['none', 'external'],
      help: "external: a cloud controller manager initializes the Node, and owns its addresses and the cluster's load balancers",
    },
    {
      name: 'providerId',
      scope: 'node',
      kind: 'string',
      help: "the cloud's ID of this machine, for the Node's spec.providerID; cannot be changed once set",
    },
    {
      name: 'remoteUpgrade',
      scope: 'node',
      kind: 'boolean',
      fallback: true,
      help: "let balsactl upgrade replace this node's release, if it was installed from an archive",
    },
    {
      name: 'logLevel',
      scope: 'node',
      kind: 'choice',
      fallback: 'info',
      choices: ['trace', 'debug', 'info', 'warn', 'error', 'silent'],
      help: 'minimum level of logged messages',
    },
  ],
} as const satisfies OptionGroups;
