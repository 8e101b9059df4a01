import { cniBinDirs } from '../cni-bin-dir.ts';
import type { OptionGroups } from './row.ts';

export const networkOptions = {
  'Ingress and Gateway API': [
    {
      name: 'ingressTrustedProxies',
      kind: 'list',
      fallback: [],
      help: 'addresses and CIDRs of the proxies in front, whose X-Forwarded-* headers are trusted',
    },
    {
      name: 'ingressProxyProtocol',
      kind: 'boolean',
      fallback: false,
      help: 'require the PROXY protocol from --ingress-trusted-proxies or, if there are none, from every client',
    },
    { name: 'ingressAccessLog', kind: 'path', help: 'file to log each request to; rotated at 100 MiB' },
    {
      name: 'ingressNginxClass',
      kind: 'boolean',
      fallback: false,
      help: 'serve the Ingresses of the class nginx too; set it on every server',
    },
    {
      name: 'ingressExclusiveHosts',
      kind: 'boolean',
      fallback: false,
      help: 'keep each Ingress host to the namespace that had it first; set it on every server',
    },
  ],
  Networking: [
    {
      name: 'podCidr',
      kind: 'cidrs',
      fallback: '10.244.0.0/16',
      help: 'pod address range: an IPv4 CIDR, or IPv4,IPv6 for dual-stack',
    },
    {
      name: 'nodeCidrMaskSize',
      kind: 'integer',
      fallback: 24,
      help: "prefix length of each node's IPv4 pod subnet; IPv6 subnets are /64",
    },
    {
      name: 'serviceCidr',
      kind: 'cidrs',
      fallback: '10.96.0.0/12',
      help: 'Service address range: an IPv4 CIDR, or IPv4,IPv6 for dual-stack',
    },
    { name: 'nodePortRange', kind: 'port-range', fallback: '30000-32767', help: 'port range for NodePort Services' },
    { name: 'clusterDomain', kind: 'string', fallback: 'cluster.local', help: 'DNS domain of the cluster' },
    {
      name: 'clusterDns',
      kind: 'ip',
      help: 'address of the cluster DNS (default: the tenth address of --service-cidr)',
    },
    {
      name: 'resolvConf',
      kind: 'path',
      help: 'resolv.conf with the upstream resolvers of the cluster DNS and the settings that pods inherit (default: /etc/resolv.conf)',
    },
    {
      name: 'networkEncryption',
      kind: 'choice',
      choices: ['none', 'wireguard'],
      help: "on a server: sets the encryption of pod traffic between nodes for the whole cluster, wireguard or none (default: the cluster's setting stays; none in a new cluster)",
    },
    {
      name: 'podRouting',
      kind: 'choice',
      fallback: 'auto',
      choices: ['auto', 'direct', 'vxlan'],
      help: 'how pod traffic travels between this node and others on its subnet; auto probes direct routes, and falls back to VXLAN',
    },
    {
      name: 'proxyMode',
      kind: 'choice',
      fallback: 'auto',
      choices: ['auto', 'nftables', 'iptables', 'ipvs'],
      help: 'backend that programs Services into the kernel',
    },
    {
      name: 'loadBalancerPool',
      kind: 'list',
      fallback: [],
      help: 'addresses for LoadBalancer Services, as CIDRs or first-last ranges; must be the same on every node',
    },
    {
      name: 'cniBinDir',
      kind: 'path',
      help: `directory of the CNI plugins (default: the first of ${cniBinDirs.join(', ')} that has them)`,
    },
    {
      name: 'externalCniConfDir',
      kind: 'path',
      fallback: '/etc/cni/net.d',
      help: 'with --disable network: directory in which your network installs its CNI configuration',
    },
    {
      name: 'externalCniBinDir',
      kind: 'path',
      fallback: '/opt/cni/bin',
      help: 'with --disable network: directory in which your network installs its CNI plugins; missing ones are copied from --cni-bin-dir',
    },
  ],
} as const satisfies OptionGroups;
