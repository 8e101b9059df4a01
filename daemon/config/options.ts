import { cniBinDirs } from './cni-bin-dir.ts';

/** How a value is written on the command line, in the environment and in the configuration file. */
export type OptionKind =
  | 'string'
  | 'path'
  | 'port'
  | 'integer'
  | 'number'
  | 'list'
  | 'boolean'
  | 'duration'
  | 'ip'
  | 'cidrs'
  | 'port-range'
  | 'choice';

export interface OptionRow {
  readonly name: string;
  readonly kind: OptionKind;
  /** Absent: found out on this host at start (see `host-facts.ts`), or unset. */
  readonly fallback?: string | number | boolean | readonly string[];
  readonly choices?: readonly string[];
  readonly help: string;
}

/**
 * Every option of `balsad`, once: the flag is `--kebab-case`, the environment variable `BALSA_SNAKE_CASE`, the key in the
 * configuration file the camelCase name itself. A flag beats the environment, which beats the file.
 */
export const optionRows = [
  { name: 'dataDir', kind: 'path', fallback: '/var/lib/balsa', help: 'where all state of this node lives' },
  {
    name: 'podLogsDir',
    kind: 'path',
    help: "where pods' logs are (default: /var/log/pods, or `logs/pods` in another data directory than the usual)",
  },
  { name: 'runDir', kind: 'path', fallback: '/run/balsa', help: 'sockets and process ids (short paths)' },
  {
    name: 'role',
    kind: 'list',
    fallback: ['server', 'agent'],
    choices: ['server', 'agent'],
    help: 'what this node does',
  },
  {
    name: 'join',
    kind: 'string',
    fallback: '',
    help: "a server of the cluster to join, host[:port]; on a node that has joined: a server's new address",
  },
  {
    name: 'token',
    kind: 'string',
    fallback: '',
    help: 'what `balsactl token create` printed; used at the first start only',
  },
  { name: 'nodeName', kind: 'string', help: 'name of the Node object (default: the host name)' },
  {
    name: 'nodeIp',
    kind: 'ip',
    help: 'address other nodes reach this one at (default: that of the default route, followed when it changes)',
  },
  { name: 'nodeIpv6', kind: 'ip', help: 'the same for IPv6, where pods have both (default: one of the same link)' },
  {
    name: 'bindAddress',
    kind: 'ip',
    fallback: '0.0.0.0',
    help: 'address the API, the kubelet and the control API listen on',
  },
  {
    name: 'apiAddress',
    kind: 'ip',
    help: "a free address of the servers' network, for the API: the server that leads holds it; servers that join take it over",
  },
  { name: 'apiPort', kind: 'port', fallback: 6443, help: 'port of the Kubernetes API' },
  { name: 'kubeletPort', kind: 'port', fallback: 10250, help: "port of the kubelet's API" },
  { name: 'storeClientPort', kind: 'port', fallback: 2379, help: "port of the store's etcd API" },
  { name: 'storePeerPort', kind: 'port', fallback: 2380, help: 'port of the Raft peer transport' },
  { name: 'controlPort', kind: 'port', fallback: 6440, help: 'port of the control API (balsactl)' },
  { name: 'joinPort', kind: 'port', fallback: 6441, help: 'port that nodes join the cluster at' },
  {
    name: 'apiRelayPort',
    kind: 'port',
    fallback: 6444,
    help: 'local port at which this node reaches the Kubernetes API of any server that is ready; 0: none',
  },
  {
    name: 'podManifestPath',
    kind: 'path',
    help: 'directory of manifests of static pods, such as /etc/kubernetes/manifests (default: none)',
  },
  { name: 'maxPods', kind: 'integer', fallback: 110, help: 'how many pods this node takes' },
  {
    name: 'allowedUnsafeSysctls',
    kind: 'list',
    fallback: [],
    help: 'kernel settings that pods may have besides the safe ones, such as net.core.*',
  },
  { name: 'proxyHealthPort', kind: 'port', fallback: 10256, help: "port of the service proxy's health check" },
  { name: 'ingressHttpPort', kind: 'port', fallback: 80, help: 'port that Ingresses are served at; 0: none' },
  {
    name: 'ingressHttpsPort',
    kind: 'port',
    fallback: 443,
    help: 'port that Ingresses are served at with TLS; 0: none',
  },
  {
    name: 'ingressMetricsPort',
    kind: 'port',
    fallback: 10254,
    help: "local port of HAProxy's metrics and health check; 0: none",
  },
  {
    name: 'loadBalancerPool',
    kind: 'list',
    fallback: [],
    help: 'addresses for Services of type LoadBalancer: CIDRs and ranges a-b; the same on every node',
  },
  {
    name: 'podCidr',
    kind: 'cidrs',
    fallback: '10.244.0.0/16',
    help: 'addresses of pods, IPv4 or IPv4,IPv6; each node gets a part',
  },
  {
    name: 'nodeCidrMaskSize',
    kind: 'integer',
    fallback: 24,
    help: "prefix length of a node's part of podCidr (of the IPv6 one: 64)",
  },
  { name: 'serviceCidr', kind: 'cidrs', fallback: '10.96.0.0/12', help: 'addresses of Services, IPv4 or IPv4,IPv6' },
  { name: 'nodePortRange', kind: 'port-range', fallback: '30000-32767', help: 'ports that NodePort Services use' },
  {
    name: 'auditPolicyFile',
    kind: 'path',
    fallback: '',
    help: 'which API requests are recorded: a Policy of audit.k8s.io/v1 (default: none is)',
  },
  {
    name: 'auditLogPath',
    kind: 'path',
    fallback: '',
    help: 'file the records go to (default: audit.log in the data directory)',
  },
  {
    name: 'encryptionProviderConfig',
    kind: 'path',
    fallback: '',
    help: 'which resources are encrypted in the store: an EncryptionConfiguration (default: Secrets, see balsactl secrets-encrypt)',
  },
  {
    name: 'anonymousAuth',
    kind: 'boolean',
    fallback: true,
    help: 'whether the API serves requests without credentials, as system:anonymous',
  },
  {
    name: 'tokenAuthFile',
    kind: 'path',
    fallback: '',
    help: 'file of API tokens: token,user,uid,"group1,group2" in each line',
  },
  { name: 'oidcIssuerUrl', kind: 'string', fallback: '', help: 'OpenID Connect issuer whose ID tokens the API takes' },
  { name: 'oidcClientId', kind: 'string', fallback: '', help: 'audience that ID tokens must be for' },
  { name: 'oidcCaFile', kind: 'path', fallback: '', help: "authority of the issuer's certificate" },
  { name: 'oidcUsernameClaim', kind: 'string', fallback: 'sub', help: 'claim that names the user' },
  {
    name: 'oidcUsernamePrefix',
    kind: 'string',
    fallback: '',
    help: 'put before the name; -: nothing (default: the issuer and #)',
  },
  { name: 'oidcGroupsClaim', kind: 'string', fallback: '', help: "claim that names the user's groups" },
  { name: 'oidcGroupsPrefix', kind: 'string', fallback: '', help: 'put before each group' },
  { name: 'oidcRequiredClaim', kind: 'list', fallback: [], help: 'claim=value that ID tokens must have' },
  { name: 'oidcSigningAlgs', kind: 'list', fallback: ['RS256'], help: 'signature algorithms that count' },
  {
    name: 'authenticationTokenWebhookConfigFile',
    kind: 'path',
    fallback: '',
    help: 'kubeconfig of a server that is asked who a token is',
  },
  {
    name: 'authorizationMode',
    kind: 'list',
    fallback: ['Node', 'RBAC'],
    choices: ['AlwaysAllow', 'AlwaysDeny', 'Node', 'RBAC', 'Webhook'],
    help: 'what decides who may do what, in this order',
  },
  {
    name: 'authorizationWebhookConfigFile',
    kind: 'path',
    fallback: '',
    help: 'kubeconfig of the server that authorization mode Webhook asks',
  },
  {
    name: 'maxRequestsInflight',
    kind: 'integer',
    fallback: 400,
    help: 'API requests served at once, with those of the next option; priority and fairness shares them out',
  },
  { name: 'maxMutatingRequestsInflight', kind: 'integer', fallback: 200, help: 'see maxRequestsInflight' },
  {
    name: 'maxStoredBytes',
    kind: 'string',
    fallback: '',
    help: 'size of all stored objects, such as 200Mi, past which creates are refused; empty: derived from the heap',
  },
  {
    name: 'enableAdmissionPlugins',
    kind: 'list',
    fallback: [],
    choices: ['DenyServiceExternalIPs'],
    help: 'admission plug-ins to add to the default ones: DenyServiceExternalIPs',
  },
  { name: 'requestTimeout', kind: 'duration', fallback: '1m0s', help: 'when an API request is given up' },
  {
    name: 'shutdownDelayDuration',
    kind: 'duration',
    fallback: '0s',
    help: 'how long the API still serves after it has said that it is not ready any more',
  },
  {
    name: 'nodeMonitorGracePeriod',
    kind: 'duration',
    fallback: '50s',
    help: 'how long a node may be silent before it is marked unhealthy',
  },
  { name: 'nodeMonitorPeriod', kind: 'duration', fallback: '5s', help: "time between two looks at the nodes' health" },
  {
    name: 'nodeStartupGracePeriod',
    kind: 'duration',
    fallback: '1m',
    help: 'how long a new node may be silent before it is marked unhealthy',
  },
  {
    name: 'nodeEvictionRate',
    kind: 'number',
    fallback: 0.1,
    help: 'nodes per second whose pods are evicted when nodes of a healthy zone fail',
  },
  {
    name: 'secondaryNodeEvictionRate',
    kind: 'number',
    fallback: 0.01,
    help: 'the same in a zone that is unhealthy; 0 if the zone is not large',
  },
  {
    name: 'unhealthyZoneThreshold',
    kind: 'number',
    fallback: 0.55,
    help: 'share of nodes not ready (at least 3) from which on a zone is unhealthy',
  },
  {
    name: 'largeClusterSizeThreshold',
    kind: 'integer',
    fallback: 50,
    help: 'a zone with more nodes than this is large',
  },
  {
    name: 'terminatedPodGcThreshold',
    kind: 'integer',
    fallback: 12_500,
    help: 'finished pods that are kept before the oldest are deleted; 0: all',
  },
  { name: 'clusterDomain', kind: 'string', fallback: 'cluster.local', help: 'DNS domain of the cluster' },
  { name: 'clusterDns', kind: 'ip', help: 'address of the cluster DNS (default: the tenth of serviceCidr)' },
  {
    name: 'proxyMode',
    kind: 'choice',
    fallback: 'auto',
    choices: ['auto', 'nftables', 'iptables', 'ipvs'],
    help: 'how Services are programmed into the kernel',
  },
  {
    name: 'containerRuntimeEndpoint',
    kind: 'string',
    fallback: '',
    help: 'socket of a CRI v1 runtime (default: a containerd of our own)',
  },
  {
    name: 'cniBinDir',
    kind: 'path',
    help: `where the CNI plugins are (default: the first of ${cniBinDirs.join(', ')} that has them)`,
  },
  {
    name: 'storeEndpoints',
    kind: 'list',
    fallback: [],
    help: 'use this etcd v3 cluster instead of the embedded store',
  },
  { name: 'tlsSan', kind: 'list', fallback: [], help: "further names and addresses in the API server's certificate" },
  {
    name: 'tlsMinVersion',
    kind: 'choice',
    fallback: 'VersionTLS12',
    choices: ['VersionTLS12', 'VersionTLS13'],
    help: 'oldest TLS version that the API and the kubelet accept: VersionTLS12 or VersionTLS13',
  },
  {
    name: 'certificateLifetime',
    kind: 'duration',
    fallback: '2160h',
    help: 'how long certificates of nodes and components last; they are renewed in time',
  },
  { name: 'pluginDir', kind: 'path', fallback: '', help: 'TypeScript plug-ins to load' },
  {
    name: 'logLevel',
    kind: 'choice',
    fallback: 'info',
    choices: ['trace', 'debug', 'info', 'warn', 'error', 'silent'],
    help: 'least severe message that is logged',
  },
] as const satisfies readonly OptionRow[];

/** Both ends belong to the range. */
export interface PortRange {
  readonly from: number;
  readonly to: number;
}

type Rows = (typeof optionRows)[number];
type ValueOf<Row extends OptionRow> = Row extends { kind: 'port' | 'integer' | 'number' | 'duration' }
  ? number
  : Row extends { kind: 'boolean' }
    ? boolean
    : Row extends { kind: 'list' }
      ? readonly string[]
      : Row extends { kind: 'port-range' }
        ? PortRange
        : Row extends { kind: 'choice'; choices: readonly (infer Choice)[] }
          ? Choice
          : string;

/** The configuration of one node, complete and valid. Durations are in milliseconds. */
export type Config = { readonly [Row in Rows as Row['name']]: ValueOf<Row> } & {
  /** No `--node-ip` was given: the node follows the host's address. */
  readonly nodeIpIsDetected: boolean;
};

export const kebab = (name: string): string => name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
export const environmentName = (name: string): string => `BALSA_${kebab(name).replaceAll('-', '_').toUpperCase()}`;
