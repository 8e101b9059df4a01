import { defaultAdmissionPlugins, optionalAdmissionPlugins, requiredAdmissionPlugins } from './admission-plugins.ts';
import { cniBinDirs } from './cni-bin-dir.ts';
import { partNames } from './parts.ts';

/** How a value is written on the command line, in the environment and in the configuration file. */
export type OptionKind =
  | 'string'
  | 'path'
  | 'port'
  | 'integer'
  | 'number'
  | 'list'
  | 'map'
  | 'boolean'
  | 'duration'
  | 'ip'
  | 'cidrs'
  | 'port-range'
  | 'choice';

export interface OptionRow {
  readonly name: string;
  readonly kind: OptionKind;
  /** The default. Absent: the option is unset, or detected at start (`host-facts.ts`) as `help` describes. */
  readonly fallback?: string | number | boolean | readonly string[];
  readonly choices?: readonly string[];
  /** Of a list: a flag that is given again adds to it. */
  readonly repeatable?: boolean;
  /** Shown by `--help` and in the manual. Ends in `(default: ...)` if the default is detected. */
  readonly help: string;
}

/**
 * Every option of `balsad`, by topic. The flag is `--kebab-case`, the environment variable `BALSA_SNAKE_CASE`, and the key in the
 * configuration file the name itself. `dataDir` stays first, because defaults of later options are read from that directory.
 * After a change, run `node --import=tsx scripts/generate-configuration-docs.ts`.
 */
export const optionGroups = {
  Node: [
    { name: 'dataDir', kind: 'path', fallback: '/var/lib/balsa', help: 'directory for all state of this node' },
    {
      name: 'runDir',
      kind: 'path',
      fallback: '/run/balsa',
      help: 'directory for sockets and PID files; keep its path short',
    },
    {
      name: 'role',
      kind: 'list',
      fallback: ['server', 'agent'],
      choices: ['server', 'agent'],
      help: 'what this node runs: server (control plane), agent (pods) or both; with --join, a new node defaults to agent',
    },
    { name: 'nodeName', kind: 'string', help: 'name of the Node object (default: the host name)' },
    {
      name: 'nodeIp',
      kind: 'ip',
      help: "address at which other nodes reach this one (default: the address of the default route's interface, followed when it changes)",
    },
    {
      name: 'nodeIpv6',
      kind: 'ip',
      help: 'IPv6 address of this node in a dual-stack cluster (default: one on the interface of --node-ip)',
    },
    {
      name: 'disable',
      kind: 'list',
      choices: partNames,
      help: `built-in parts to take away: ${partNames.join(', ')}; must be the same on every node (default: what the server had when this node joined)`,
    },
    {
      name: 'nodeExternalIp',
      kind: 'list',
      repeatable: true,
      fallback: [],
      help: "addresses at which clients outside reach this node; shown in the Node and in LoadBalancer Services, and added to a server's certificate",
    },
    {
      name: 'nodeLabel',
      kind: 'list',
      repeatable: true,
      fallback: [],
      help: 'labels for the Node, as key=value; set at every start, and never removed',
    },
    {
      name: 'nodeTaint',
      kind: 'list',
      repeatable: true,
      fallback: [],
      help: 'taints for the Node, as key[=value]:effect; set only when the node first registers',
    },
    {
      name: 'logLevel',
      kind: 'choice',
      fallback: 'info',
      choices: ['trace', 'debug', 'info', 'warn', 'error', 'silent'],
      help: 'minimum level of logged messages',
    },
  ],
  Cluster: [
    {
      name: 'join',
      kind: 'string',
      fallback: '',
      help: "server to join, as host[:port]; on a node that has already joined, a server's new address",
    },
    {
      name: 'token',
      kind: 'string',
      fallback: '',
      help: 'join token from `balsactl token create`; used only at the first start',
    },
    {
      name: 'apiAddress',
      kind: 'ip',
      help: "virtual IP for a highly available API: a free address on the servers' network, held by the leader; joining servers inherit it",
    },
    {
      name: 'manifestsDir',
      kind: 'path',
      help: 'directory of manifests that a server applies at its start and when they change (default: manifests in the data directory)',
    },
    {
      name: 'tlsSan',
      kind: 'list',
      fallback: [],
      help: "extra host names and IP addresses for the API server's certificate",
    },
    {
      name: 'tlsMinVersion',
      kind: 'choice',
      fallback: 'VersionTLS12',
      choices: ['VersionTLS12', 'VersionTLS13'],
      help: 'minimum TLS version of the API and the kubelet: VersionTLS12 or VersionTLS13',
    },
    {
      name: 'certificateLifetime',
      kind: 'duration',
      fallback: '2160h',
      help: 'lifetime of node and component certificates, which are renewed automatically',
    },
  ],
  'External etcd': [
    {
      name: 'storeEndpoints',
      kind: 'list',
      fallback: [],
      help: 'client URLs of an external etcd that stores the cluster instead of the embedded store; needed on every server',
    },
    {
      name: 'etcdCafile',
      kind: 'path',
      fallback: '',
      help: "CA certificate that verifies the external etcd; if unset, Node's built-in CAs",
    },
    { name: 'etcdCertfile', kind: 'path', fallback: '', help: 'client certificate for the external etcd' },
    { name: 'etcdKeyfile', kind: 'path', fallback: '', help: 'key of --etcd-certfile' },
  ],
  Listeners: [
    {
      name: 'bindAddress',
      kind: 'ip',
      fallback: '0.0.0.0',
      help: 'address that the API, store, control API, join API, kubelet and proxy health check listen on',
    },
    { name: 'apiPort', kind: 'port', fallback: 6443, help: 'port of the Kubernetes API' },
    { name: 'kubeletPort', kind: 'port', fallback: 10250, help: 'port of the kubelet API' },
    { name: 'storeClientPort', kind: 'port', fallback: 2379, help: "port of the store's etcd API" },
    { name: 'storePeerPort', kind: 'port', fallback: 2380, help: 'port for Raft traffic between servers' },
    { name: 'controlPort', kind: 'port', fallback: 6440, help: 'port of the control API, which balsactl uses' },
    {
      name: 'joinPort',
      kind: 'port',
      fallback: 6441,
      help: 'port of the join API, where nodes join and renew certificates',
    },
    {
      name: 'apiRelayPort',
      kind: 'port',
      fallback: 6444,
      help: 'port on 127.0.0.1 that forwards to the Kubernetes API of a ready server; 0 disables it',
    },
    { name: 'proxyHealthPort', kind: 'port', fallback: 10256, help: "port of the service proxy's health check" },
    { name: 'ingressHttpPort', kind: 'port', fallback: 80, help: 'HTTP port for Ingresses; 0 disables it' },
    { name: 'ingressHttpsPort', kind: 'port', fallback: 443, help: 'HTTPS port for Ingresses; 0 disables it' },
    {
      name: 'ingressMetricsPort',
      kind: 'port',
      fallback: 10254,
      help: "port on 127.0.0.1 for HAProxy's metrics and health check; 0 disables it",
    },
  ],
  'Ingress and Gateway API': [
    {
      name: 'ingressTrustedProxies',
      kind: 'list',
      fallback: [],
      help: 'addresses and CIDRs of the proxies in front, whose X-Forwarded-* headers are believed',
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
  Pods: [
    { name: 'maxPods', kind: 'integer', fallback: 110, help: 'maximum number of pods on this node' },
    {
      name: 'offlineStart',
      kind: 'boolean',
      fallback: true,
      help: "keep a checkpoint of this node's pods and their Secrets on disk, and start from it when no server answers",
    },
    {
      name: 'podManifestPath',
      kind: 'path',
      help: 'directory of static pod manifests, such as /etc/kubernetes/manifests',
    },
    {
      name: 'imagesDir',
      kind: 'path',
      help: 'directory of image archives that the node imports at its start and when they change (default: images in the data directory)',
    },
    {
      name: 'podLogsDir',
      kind: 'path',
      help: 'directory for pod logs (default: /var/log/pods, or logs/pods under a custom --data-dir)',
    },
    {
      name: 'allowedUnsafeSysctls',
      kind: 'list',
      fallback: [],
      help: 'unsafe sysctls that pods may set, such as net.core.*',
    },
    {
      name: 'containerRuntimeEndpoint',
      kind: 'string',
      fallback: '',
      help: 'socket of an external CRI v1 runtime; if unset, balsad runs its own containerd',
    },
    {
      name: 'cgroupDriver',
      kind: 'choice',
      fallback: 'auto',
      choices: ['auto', 'cgroupfs', 'systemd'],
      help: 'cgroup driver of an external runtime that does not report its own, such as containerd 1.x',
    },
    {
      name: 'shutdownGracePeriod',
      kind: 'duration',
      fallback: '0s',
      help: 'how long a shutdown of the host is delayed, through logind, to stop pods; 0s disables it',
    },
    {
      name: 'shutdownGracePeriodCriticalPods',
      kind: 'duration',
      fallback: '0s',
      help: 'the part of --shutdown-grace-period that is kept for critical pods, which stop last',
    },
  ],
  'Resources and eviction': [
    {
      name: 'systemReserved',
      kind: 'map',
      fallback: [],
      help: 'cpu, memory, ephemeral-storage and pid that pods leave to the operating system, such as cpu=200m,memory=512Mi',
    },
    {
      name: 'kubeReserved',
      kind: 'map',
      fallback: [],
      help: 'resources that pods leave to balsad and the container runtime; added to --system-reserved',
    },
    {
      name: 'podMaxPids',
      kind: 'integer',
      fallback: 0,
      help: 'maximum number of processes and threads in a pod; 0 is no limit',
    },
    {
      name: 'evictionHard',
      kind: 'map',
      fallback: [
        'memory.available<100Mi',
        'nodefs.available<10%',
        'nodefs.inodesFree<5%',
        'imagefs.available<15%',
        'imagefs.inodesFree<5%',
        'pid.available<5%',
      ],
      help: 'thresholds below which pods are evicted at once; a signal that is left out has none',
    },
    {
      name: 'evictionSoft',
      kind: 'map',
      fallback: [],
      help: 'thresholds below which pods are evicted after --eviction-soft-grace-period',
    },
    {
      name: 'evictionSoftGracePeriod',
      kind: 'map',
      fallback: [],
      help: 'how long each signal must stay below its soft threshold, such as memory.available=1m30s',
    },
    {
      name: 'evictionMaxPodGracePeriod',
      kind: 'integer',
      fallback: 0,
      help: 'most seconds that a pod gets to stop when it is evicted for a soft threshold',
    },
    {
      name: 'evictionMinimumReclaim',
      kind: 'map',
      fallback: [],
      help: 'how far above its threshold a signal must rise before eviction ends, such as nodefs.available=1Gi',
    },
    {
      name: 'evictionPressureTransitionPeriod',
      kind: 'duration',
      fallback: '5m',
      help: 'how long a pressure condition stays after its signals have recovered',
    },
  ],
  'Images and container logs': [
    {
      name: 'registryAuthFile',
      kind: 'path',
      fallback: '',
      help: "registry logins for all pods of this node, in the format of Docker's config.json",
    },
    {
      name: 'imageCredentialProviderConfig',
      kind: 'path',
      fallback: '',
      help: 'CredentialProviderConfig file, or a directory of them',
    },
    {
      name: 'imageCredentialProviderBinDir',
      kind: 'path',
      fallback: '',
      help: 'directory of the programs that --image-credential-provider-config names',
    },
    {
      name: 'imageGcHighThreshold',
      kind: 'integer',
      fallback: 85,
      help: 'percent of disk usage at which unused images are removed; 100 disables it',
    },
    {
      name: 'imageGcLowThreshold',
      kind: 'integer',
      fallback: 80,
      help: 'percent of disk usage at which their removal ends',
    },
    {
      name: 'minimumImageTtlDuration',
      kind: 'duration',
      fallback: '2m',
      help: 'age below which an unused image is kept',
    },
    {
      name: 'containerLogMaxSize',
      kind: 'string',
      fallback: '10Mi',
      help: "size at which a container's log is rotated",
    },
    {
      name: 'containerLogMaxFiles',
      kind: 'integer',
      fallback: 5,
      help: 'number of log files to keep for a container; at least 2',
    },
  ],
  'Snapshots in S3': [
    {
      name: 'etcdS3Endpoint',
      kind: 'string',
      fallback: '',
      help: 'S3-compatible server for snapshots, as host[:port] or a URL; only an http:// URL turns TLS off',
    },
    { name: 'etcdS3Bucket', kind: 'string', fallback: '', help: 'bucket for snapshots; it must exist, and be private' },
    { name: 'etcdS3Folder', kind: 'string', fallback: '', help: 'folder in the bucket' },
    { name: 'etcdS3Region', kind: 'string', fallback: 'us-east-1', help: 'region of the bucket' },
    {
      name: 'etcdS3CredentialsFile',
      kind: 'path',
      fallback: '',
      help: 'file with aws_access_key_id and aws_secret_access_key, in the format of ~/.aws/credentials',
    },
    { name: 'etcdS3EndpointCa', kind: 'path', fallback: '', help: 'CA certificate that verifies the S3 server' },
    {
      name: 'etcdS3BucketLookupType',
      kind: 'choice',
      fallback: 'auto',
      choices: ['auto', 'path', 'dns'],
      help: 'whether URLs have the bucket in their path or in their host name (dns); auto is dns for Amazon S3, and otherwise path',
    },
    {
      name: 'etcdS3Timeout',
      kind: 'duration',
      fallback: '1m0s',
      help: 'how long a request to S3 may make no progress',
    },
    {
      name: 'etcdS3Retention',
      kind: 'integer',
      help: 'scheduled snapshots that each server keeps in S3; 0 keeps all (default: as many as the schedule keeps)',
    },
  ],
  'API server': [
    {
      name: 'maxRequestsInflight',
      kind: 'integer',
      fallback: 400,
      help: 'added to --max-mutating-requests-inflight to give the concurrency limit that API Priority and Fairness divides',
    },
    { name: 'maxMutatingRequestsInflight', kind: 'integer', fallback: 200, help: 'added to --max-requests-inflight' },
    {
      name: 'maxStoredBytes',
      kind: 'string',
      fallback: '',
      help: 'total size of stored objects, such as 200Mi, above which creates are refused; if unset, an eighth of the heap',
    },
    {
      name: 'historyRetention',
      kind: 'duration',
      fallback: '24h0m0s',
      help: 'how long changes of objects are kept for balsactl history and trace; 0s keeps none',
    },
    {
      name: 'historyMaxBytes',
      kind: 'string',
      fallback: '256Mi',
      help: 'disk space for those changes, above which the oldest are dropped',
    },
    {
      name: 'requestTimeout',
      kind: 'duration',
      fallback: '1m0s',
      help: 'timeout of API requests, except long-running ones such as watches',
    },
    {
      name: 'shutdownDelayDuration',
      kind: 'duration',
      fallback: '0s',
      help: 'how long the API keeps serving at shutdown after /readyz starts to fail',
    },
    {
      name: 'enableAdmissionPlugins',
      kind: 'list',
      fallback: [],
      choices: [...optionalAdmissionPlugins, ...requiredAdmissionPlugins, ...defaultAdmissionPlugins],
      help: `admission plug-ins to enable besides the default ones: ${optionalAdmissionPlugins.join(', ')}`,
    },
    {
      name: 'disableAdmissionPlugins',
      kind: 'list',
      fallback: [],
      choices: [...defaultAdmissionPlugins, ...optionalAdmissionPlugins],
      help: 'default admission plug-ins to turn off, such as DefaultStorageClass; NodeRestriction is always on',
    },
    {
      name: 'admissionControlConfigFile',
      kind: 'path',
      fallback: '',
      help: 'AdmissionConfiguration file, with the defaults and exemptions of PodSecurity and the limits of EventRateLimit',
    },
    {
      name: 'auditPolicyFile',
      kind: 'path',
      fallback: '',
      help: 'audit policy file (audit.k8s.io/v1 Policy); if unset, nothing is audited',
    },
    {
      name: 'auditLogPath',
      kind: 'path',
      fallback: '',
      help: 'audit log file; if unset, audit.log in the data directory',
    },
    {
      name: 'auditLogMaxsize',
      kind: 'integer',
      fallback: 0,
      help: 'size in MiB at which the audit log is rotated; with 0, 100 if backups are limited in number or age, and otherwise never',
    },
    { name: 'auditLogMaxbackup', kind: 'integer', fallback: 0, help: 'rotated audit logs to keep; 0 keeps all' },
    { name: 'auditLogMaxage', kind: 'integer', fallback: 0, help: 'days to keep rotated audit logs; 0 keeps all' },
    {
      name: 'encryptionProviderConfig',
      kind: 'path',
      fallback: '',
      help: 'EncryptionConfiguration file for encryption at rest; if unset, `balsactl secrets-encrypt` manages the encryption of Secrets',
    },
  ],
  'Authentication and authorization': [
    {
      name: 'anonymousAuth',
      kind: 'boolean',
      fallback: true,
      help: 'treat API requests without credentials as system:anonymous instead of rejecting them',
    },
    {
      name: 'tokenAuthFile',
      kind: 'path',
      fallback: '',
      help: 'CSV file of static API tokens, with token,user,uid,"group1,group2" on each line',
    },
    {
      name: 'authenticationConfig',
      kind: 'path',
      fallback: '',
      help: 'AuthenticationConfiguration file, with any number of JWT issuers and the paths open to anonymous requests; replaces --oidc-*',
    },
    {
      name: 'oidcIssuerUrl',
      kind: 'string',
      fallback: '',
      help: 'https:// URL of the OpenID Connect (OIDC) issuer whose ID tokens the API accepts',
    },
    {
      name: 'oidcClientId',
      kind: 'string',
      fallback: '',
      help: 'client ID that ID tokens must have as their audience; required with --oidc-issuer-url',
    },
    { name: 'oidcCaFile', kind: 'path', fallback: '', help: 'CA certificate that verifies the OIDC issuer' },
    { name: 'oidcUsernameClaim', kind: 'string', fallback: 'sub', help: 'claim that holds the user name' },
    {
      name: 'oidcUsernamePrefix',
      kind: 'string',
      fallback: '',
      help: 'prefix for user names, or - for none; if unset, the issuer URL and #, except for the email claim',
    },
    { name: 'oidcGroupsClaim', kind: 'string', fallback: '', help: "claim that holds the user's groups" },
    { name: 'oidcGroupsPrefix', kind: 'string', fallback: '', help: 'prefix for group names' },
    { name: 'oidcRequiredClaim', kind: 'list', fallback: [], help: 'claim=value pairs that ID tokens must contain' },
    { name: 'oidcSigningAlgs', kind: 'list', fallback: ['RS256'], help: 'accepted signature algorithms of ID tokens' },
    {
      name: 'authenticationTokenWebhookConfigFile',
      kind: 'path',
      fallback: '',
      help: 'kubeconfig of a webhook that authenticates bearer tokens',
    },
    {
      name: 'authorizationMode',
      kind: 'list',
      fallback: ['Node', 'RBAC'],
      choices: ['AlwaysAllow', 'AlwaysDeny', 'Node', 'RBAC', 'Webhook'],
      help: 'authorizers, in the order in which they are asked',
    },
    {
      name: 'authorizationWebhookConfigFile',
      kind: 'path',
      fallback: '',
      help: 'kubeconfig of the authorization webhook; required with the mode Webhook',
    },
    {
      name: 'authorizationConfig',
      kind: 'path',
      fallback: '',
      help: 'AuthorizationConfiguration file, with the authorizers and any number of webhooks; replaces --authorization-mode',
    },
  ],
  Controllers: [
    {
      name: 'nodeMonitorGracePeriod',
      kind: 'duration',
      fallback: '50s',
      help: 'how long a node may miss heartbeats before it is marked unhealthy',
    },
    { name: 'nodeMonitorPeriod', kind: 'duration', fallback: '5s', help: 'interval between node health checks' },
    {
      name: 'nodeStartupGracePeriod',
      kind: 'duration',
      fallback: '1m',
      help: 'how long a new node may miss heartbeats before it is marked unhealthy',
    },
    {
      name: 'nodeEvictionRate',
      kind: 'number',
      fallback: 0.1,
      help: 'failed nodes per second whose pods are evicted in a healthy zone',
    },
    {
      name: 'secondaryNodeEvictionRate',
      kind: 'number',
      fallback: 0.01,
      help: 'failed nodes per second whose pods are evicted in a large unhealthy zone; a small one evicts none',
    },
    {
      name: 'unhealthyZoneThreshold',
      kind: 'number',
      fallback: 0.55,
      help: 'fraction of NotReady nodes (at least 3 nodes) at which a zone is unhealthy',
    },
    {
      name: 'largeClusterSizeThreshold',
      kind: 'integer',
      fallback: 50,
      help: 'number of nodes above which a zone is large',
    },
    {
      name: 'terminatedPodGcThreshold',
      kind: 'integer',
      fallback: 12_500,
      help: 'number of finished pods to keep before the oldest are deleted; 0 keeps all',
    },
  ],
  'Plug-ins': [
    {
      name: 'pluginDir',
      kind: 'path',
      fallback: '',
      help: 'directory of TypeScript plug-ins that a server runs, and reloads when they change',
    },
  ],
} as const satisfies Record<string, readonly OptionRow[]>;

type Rows = (typeof optionGroups)[keyof typeof optionGroups][number];

export const optionRows: readonly Rows[] = Object.values(optionGroups).flat();

/** Both ends belong to the range. */
export interface PortRange {
  readonly from: number;
  readonly to: number;
}

type ValueOf<Row extends OptionRow> = Row extends { kind: 'port' | 'integer' | 'number' | 'duration' }
  ? number
  : Row extends { kind: 'boolean' }
    ? boolean
    : Row extends { kind: 'list' }
      ? readonly string[]
      : Row extends { kind: 'map' }
        ? Readonly<Record<string, string>>
        : Row extends { kind: 'port-range' }
          ? PortRange
          : Row extends { kind: 'choice'; choices: readonly (infer Choice)[] }
            ? Choice
            : string;

/** The configuration of one node, complete and valid. Durations are in milliseconds. */
export type Config = { readonly [Row in Rows as Row['name']]: ValueOf<Row> } & {
  /** No `--node-ip` was given: the node follows the host's address. */
  readonly nodeIpIsDetected: boolean;
  /** No `--disable` was given: `disable` is the list that the node got when it joined, which may be out of date. */
  readonly disableIsInherited?: boolean;
};

export const kebab = (name: string): string => name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
export const environmentName = (name: string): string => `BALSA_${kebab(name).replaceAll('-', '_').toUpperCase()}`;
