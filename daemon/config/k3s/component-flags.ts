// The flags of Kubernetes' components, which k3s takes as kubelet-arg and its like.
import { type Config, kebab, optionGroups } from '../options.ts';
import { each, type Rule } from './rule.ts';

export type ComponentFlags = Readonly<Record<string, Rule>>;

/** Options that have upstream's name. */
const same = (names: readonly (keyof Config)[], rule: Rule = {}): Record<string, Rule> =>
  Object.fromEntries(names.map((option) => [kebab(option), { ...rule, option }]));

const namesOf = (group: keyof typeof optionGroups): (keyof Config)[] => optionGroups[group].map(({ name }) => name);

/** A flag that is fine with these values, since Balsa always behaves so. */
const always = (unless: RegExp, ignored: string): Rule => ({ unless, ignored });

const common: ComponentFlags = {
  'feature-gates': { ignored: 'Balsa has no feature gates' },
  profiling: always(/^false$/, 'balsad has no profiling endpoint'),
  ...each('v vmodule logging-format', { ignored: 'balsad logs JSON to standard error, at its --log-level' }),
  'tls-cipher-suites': { ignored: "the cipher suites are Node.js's; --tls-min-version VersionTLS13 narrows them" },
};

const noOwnPort = { ignored: 'it has no port of its own: its metrics are at /metrics of the API port' };

const leaderComponent: ComponentFlags = {
  ...common,
  ...each('bind-address address', { ...noOwnPort, unless: /^127\.0\.0\.1$/ }),
  ...each('secure-port port tls-min-version authorization-always-allow-paths', noOwnPort),
  ...each('leader-elect leader-elect-lease-duration leader-elect-renew-deadline leader-elect-retry-period', {
    ignored: "it runs on the store's leader, without an election of its own",
  }),
};

export const kubeletFlags: ComponentFlags = {
  ...common,
  ...same(namesOf('Resources and eviction')),
  ...same([
    'maxPods',
    'podManifestPath',
    'allowedUnsafeSysctls',
    'defaultPodSysctls',
    'cgroupDriver',
    'resolvConf',
    'providerId',
  ]),
  ...same(['imageGcHighThreshold', 'imageGcLowThreshold', 'minimumImageTtlDuration', 'containerRuntimeEndpoint']),
  ...same(['containerLogMaxSize', 'containerLogMaxFiles', 'shutdownGracePeriod', 'shutdownGracePeriodCriticalPods']),
  ...same(['imageCredentialProviderConfig', 'imageCredentialProviderBinDir', 'cloudProvider', 'podLogsDir']),
  port: { option: 'kubeletPort' },
  'hostname-override': { option: 'nodeName' },
  'register-with-taints': { option: 'nodeTaint' },
  'tls-min-version': always(
    /^VersionTLS1[0-2]$/,
    "the kubelet uses the API server's value: set it in kube-apiserver-arg",
  ),
  ...each('cluster-dns cluster-domain', {
    ignored: "all nodes use the cluster's value: set that key on the first server",
  }),
  address: { ...always(/^(0\.0\.0\.0|::)$/, 'the kubelet listens on bind-address: use that key'), isVital: true },
  'anonymous-auth': always(/^false$/, 'the kubelet never admits anonymous requests'),
  'authentication-token-webhook': always(/^true$/, 'the kubelet always takes tokens'),
  'authorization-mode': always(/^Webhook$/, 'the kubelet always asks the API server'),
  'read-only-port': always(/^0$/, 'the kubelet has no port without authentication'),
  'fail-swap-on': always(/^false$/, 'a node with swap always starts'),
  ...each('rotate-certificates rotate-server-certificates', always(/^true$/, 'certificates always renew themselves')),
  'make-iptables-util-chains': { needless: "Balsa's rules need no such chains" },
  'root-dir': always(
    /^\/var\/lib\/kubelet\/?$/,
    "the kubelet's directory is /var/lib/kubelet, a link into Balsa's data directory",
  ),
  ...same(['nodeStatusUpdateFrequency']),
  'node-lease-duration-seconds': always(/^40$/, 'for more heartbeats, shorten node-status-update-frequency'),
};

export const apiServerFlags: ComponentFlags = {
  ...common,
  profiling: always(/^true$/, 'the API serves a CPU profile to administrators, unless the cluster has profile=cis'),
  ...same(namesOf('Authentication and authorization'), { isVital: true }),
  ...same(['encryptionProviderConfig', 'admissionControlConfigFile', 'tlsMinVersion'], { isVital: true }),
  ...same(['maxRequestsInflight', 'maxMutatingRequestsInflight', 'requestTimeout', 'shutdownDelayDuration']),
  ...same(['enableAdmissionPlugins', 'disableAdmissionPlugins']),
  ...same(['auditPolicyFile', 'auditLogPath', 'auditLogMaxsize', 'auditLogMaxbackup', 'auditLogMaxage']),
  'service-node-port-range': { option: 'nodePortRange' },
  'service-cluster-ip-range': { option: 'serviceCidr', isVital: true },
  'etcd-servers': { ignored: "that etcd stays k3s's: remove the flag, and see --store-endpoints", isVital: true },
  'client-ca-file': { ignored: "only Balsa's own CA signs clients: remove the flag", isVital: true },
  'audit-log-format': always(/^json$/, 'the audit log is JSON'),
  ...each('allow-privileged service-account-lookup', always(/^true$/, 'Balsa always does so')),
  ...same(['defaultNotReadyTolerationSeconds', 'defaultUnreachableTolerationSeconds']),
  ...each('bind-address secure-port advertise-address', {
    ignored: 'use the keys bind-address, https-listen-port and node-ip',
  }),
};

export const controllerFlags: ComponentFlags = {
  ...leaderComponent,
  ...same([...namesOf('Controllers'), 'nodeCidrMaskSize']),
  'pod-eviction-timeout': {
    ignored: 'Kubernetes has removed it: set default-unreachable-toleration-seconds in kube-apiserver-arg',
  },
  'node-cidr-mask-size-ipv4': { option: 'nodeCidrMaskSize' },
  'node-cidr-mask-size-ipv6': always(/^64$/, "a node's IPv6 subnet is a /64"),
  ...each('allocate-node-cidrs use-service-account-credentials', always(/^true$/, 'Balsa always does so')),
};

export const schedulerFlags: ComponentFlags = {
  ...leaderComponent,
  config: {
    ignored: "the scheduler has upstream's default profile only; with disable-scheduler, run kube-scheduler yourself",
  },
};

export const proxyFlags: ComponentFlags = {
  ...common,
  'proxy-mode': { option: 'proxyMode' },
  'metrics-bind-address': always(
    /^127\.0\.0\.1(:10249)?$/,
    'its metrics are at 127.0.0.1:10249, and on a server also at /metrics of the API port',
  ),
  ...same(['nodeportAddresses'], { isVital: true }),
};

export const etcdFlags: ComponentFlags = {
  'listen-metrics-urls': { ignored: "the store's metrics are at /metrics of the API port" },
};

/** The fields of KubeletConfiguration whose flag is not their name in kebab-case. A dot leads into a nested field. */
export const kubeletFieldFlags: Readonly<Record<string, string>> = {
  podPidsLimit: 'pod-max-pids',
  staticPodPath: 'pod-manifest-path',
  providerID: 'provider-id',
  clusterDNS: 'cluster-dns',
  imageGCHighThresholdPercent: 'image-gc-high-threshold',
  imageGCLowThresholdPercent: 'image-gc-low-threshold',
  imageMinimumGCAge: 'minimum-image-ttl-duration',
  makeIPTablesUtilChains: 'make-iptables-util-chains',
  serverTLSBootstrap: 'rotate-server-certificates',
  'authentication.anonymous.enabled': 'anonymous-auth',
  'authentication.webhook.enabled': 'authentication-token-webhook',
  'memorySwap.swapBehavior': 'swap-behavior',
  'authorization.mode': 'authorization-mode',
};

/** Admission plugins that refuse pods, and that Balsa lacks. */
export const missingGuards = ['ImagePolicyWebhook', 'PodNodeSelector', 'PodTolerationRestriction', 'AlwaysDeny'];
