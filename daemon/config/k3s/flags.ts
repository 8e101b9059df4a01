// Every flag of `k3s server` and `k3s agent`, from pkg/cli/cmds. A flag's name is also its key in config.yaml.
import { each, type Rule } from './rule.ts';

export interface K3sFlag extends Rule {
  /** Absent: the flag has one value, and the last one counts. */
  readonly kind?: 'switch' | 'list';
  readonly alias?: string;
  readonly variable?: string;
}

const logging = 'balsad logs JSON to standard error, at its --log-level';
const onePort = 'the API has one address and one port: --bind-address and --api-port';
const noSystemImages = "Balsa's own parts pull no images";
const noSplitServers = 'every server runs the store, the API and the controllers';
const noFlannel = 'Balsa has a pod network of its own instead of Flannel';
const noCloudController = 'Balsa has no cloud controller manager';
const upstreamName = "give the option itself, under upstream's name, if balsad --help-all lists it";
const withOwnEtcd = 'it belongs to datastore-endpoint';

export const agentFlags: Readonly<Record<string, K3sFlag>> = {
  config: { alias: 'c', variable: 'K3S_CONFIG_FILE', use: 'use --k3s-config' },
  debug: { kind: 'switch', variable: 'K3S_DEBUG', use: 'use --log-level debug' },
  v: { ignored: logging, unless: /^0$/ },
  vmodule: { ignored: logging },
  log: { alias: 'l', ignored: logging },
  alsologtostderr: { kind: 'switch', needless: logging },

  server: { alias: 's', variable: 'K3S_URL', use: 'use --join' },
  token: { alias: 't', variable: 'K3S_TOKEN', use: 'use --token-file and --server-token-file' },
  'token-file': { variable: 'K3S_TOKEN_FILE', use: 'use --token-file and --server-token-file' },
  'cluster-secret': { variable: 'K3S_CLUSTER_SECRET', use: 'use --token-file and --server-token-file' },
  'lb-server-port': { variable: 'K3S_LB_SERVER_PORT', option: 'apiRelayPort' },
  'disable-apiserver-lb': { kind: 'switch', ignored: 'a node always knows every server, and uses one that answers' },
  'apiserver-lb-policy': { ignored: 'a node uses one server at a time, and changes when it fails', unless: /^first$/ },
  'bind-address': { option: 'bindAddress', isVital: true },
  'data-dir': {
    alias: 'd',
    variable: 'K3S_DATA_DIR',
    ignored: "that directory stays k3s's. For another one than /var/lib/balsa, give Balsa its own --data-dir",
    unless: /^\/var\/lib\/rancher\/k3s\/?$/,
  },

  'node-name': { variable: 'K3S_NODE_NAME', use: 'use --node-name' },
  'with-node-id': { kind: 'switch', ignored: 'no suffix is added: give each node a name of its own' },
  'node-label': { kind: 'list', use: 'use --node-label' },
  'node-taint': { kind: 'list', option: 'nodeTaint' },
  'node-ip': { kind: 'list', alias: 'i', use: 'use --node-ip and --node-ipv6' },
  'node-external-ip': { kind: 'list', option: 'nodeExternalIp' },
  ...each<K3sFlag>('node-internal-dns node-external-dns', {
    kind: 'list',
    ignored: 'a Node lists its IP addresses and its host name only',
  }),
  'resolv-conf': { variable: 'K3S_RESOLV_CONF', option: 'resolvConf' },
  'flannel-iface': { use: "use --node-ip with that interface's address" },
  ...each('flannel-conf flannel-cni-conf', { ignored: noFlannel }),
  'no-flannel': { kind: 'switch', disables: 'network' },
  ...Object.fromEntries(
    ['vpn-auth', 'vpn-auth-file'].map((name) => [
      name,
      {
        variable: `K3S_${name.toUpperCase().replaceAll('-', '_')}`,
        ignored: 'Balsa does not start Tailscale. Start it yourself, and replace this with flannel-iface: tailscale0',
        isVital: true,
      },
    ]),
  ),

  docker: { kind: 'switch', option: 'docker' },
  'container-runtime-endpoint': { option: 'containerRuntimeEndpoint' },
  'image-service-endpoint': { ignored: "images are pulled through the runtime's own socket" },
  'default-runtime': { option: 'defaultRuntime' },
  snapshotter: { use: 'use --snapshotter' },
  'pause-image': { ignored: noSystemImages },
  'airgap-extra-registry': { kind: 'list', ignored: 'imported images keep their names' },
  'private-registry': { option: 'privateRegistry' },
  'disable-default-registry-endpoint': { kind: 'switch', option: 'disableDefaultRegistryEndpoint' },
  ...each('image-credential-provider-config image-credential-provider-bin-dir', {
    use: 'use --image-credential-provider-config and --image-credential-provider-bin-dir',
  }),
  'nonroot-devices': {
    kind: 'switch',
    ignored: 'set device_ownership_from_security_context in a file of containerd/config.toml.d in the data directory',
  },
  selinux: { kind: 'switch', variable: 'K3S_SELINUX', option: 'selinux' },
  'disable-selinux': { kind: 'switch', needless: 'use selinux: false' },
  'protect-kernel-defaults': {
    kind: 'switch',
    ignored: 'balsad does not compare kernel settings with the kubelet defaults',
  },
  rootless: { kind: 'switch', ignored: 'Balsa has no rootless mode, and would run pods as root', isVital: true },
  'prefer-bundled-bin': { kind: 'switch', needless: 'the archive always prefers its own programs' },
  'enable-pprof': { kind: 'switch', ignored: 'balsad is not a Go program' },
  ...each<K3sFlag>('kubelet-arg kube-proxy-arg', { kind: 'list', use: upstreamName }),
};

/** An agent skips these, as in k3s. */
export const serverFlags: Readonly<Record<string, K3sFlag>> = {
  'cluster-init': { kind: 'switch', variable: 'K3S_CLUSTER_INIT', needless: 'any cluster can get more servers' },
  'agent-token': { variable: 'K3S_AGENT_TOKEN', use: 'use --token-file' },
  'agent-token-file': { variable: 'K3S_AGENT_TOKEN_FILE', use: 'use --token-file' },
  'disable-agent': { kind: 'switch', use: 'use --role server' },
  'cluster-reset': {
    kind: 'switch',
    variable: 'K3S_CLUSTER_RESET',
    ignored: 'remove it, and run balsad --cluster-reset once',
    isVital: true,
  },
  'cluster-reset-restore-path': {
    ignored: "Balsa cannot open k3s's snapshots: use balsactl migrate, or balsactl snapshot restore for its own",
    isVital: true,
  },

  'https-listen-port': { option: 'apiPort' },
  ...each('supervisor-port apiserver-port apiserver-bind-address advertise-port', { ignored: onePort }),
  'advertise-address': { use: 'use --node-ip, --node-external-ip or --tls-san' },
  'tls-san': { kind: 'list', option: 'tlsSan' },
  'tls-san-security': {
    kind: 'switch',
    ignored: "the API's certificate never takes a name from a request: list the names in tls-san",
    unless: /^true$/,
  },
  'write-kubeconfig': { alias: 'o', variable: 'K3S_KUBECONFIG_OUTPUT', use: 'run sudo balsactl kubeconfig' },
  'write-kubeconfig-mode': { variable: 'K3S_KUBECONFIG_MODE', use: 'run sudo balsactl kubeconfig' },
  'write-kubeconfig-name': { ignored: 'the names in k3s.yaml are always default: use kubectl config rename-context' },
  'write-kubeconfig-group': { variable: 'K3S_KUBECONFIG_GROUP', use: 'run sudo balsactl kubeconfig' },

  'cluster-cidr': { kind: 'list', option: 'podCidr', isVital: true },
  'service-cidr': { kind: 'list', option: 'serviceCidr', isVital: true },
  'service-node-port-range': { option: 'nodePortRange' },
  'cluster-dns': { kind: 'list', use: 'use --cluster-dns' },
  'cluster-domain': { option: 'clusterDomain' },
  'flannel-backend': {
    use: 'use --disable network for "none", or --network-encryption wireguard for "wireguard-native"',
  },
  'flannel-ipv6-masq': { kind: 'switch', needless: "pods' IPv6 traffic is always masqueraded" },
  'flannel-external-ip': { kind: 'switch', needless: 'nodes beyond a NAT are reached at their --node-external-ip' },
  'egress-selector-mode': { needless: 'a server uses a tunnel to each node that it cannot reach directly' },
  'servicelb-namespace': { needless: 'LoadBalancer Services need no pods' },
  'servicelb-blocked-ports': {
    kind: 'list',
    ignored:
      'a LoadBalancer Service can take any port that the cluster itself does not use. Refuse those ports with a ValidatingAdmissionPolicy, and remove this key',
    isVital: true,
  },
  'node-registration-restrictions': {
    kind: 'list',
    ignored:
      "Balsa always refuses an agent that claims another node's internal address, except behind NAT or in place of a NotReady node, but it does not compare external addresses",
  },

  disable: { kind: 'list', use: 'use --disable' },
  'no-deploy': { kind: 'list', use: 'use --disable' },
  'disable-scheduler': { kind: 'switch', disables: 'scheduler' },
  'disable-kube-proxy': { kind: 'switch', disables: 'proxy' },
  'disable-network-policy': { kind: 'switch', disables: 'network-policy' },
  'disable-helm-controller': { kind: 'switch', disables: 'helm' },
  'disable-cloud-controller': { kind: 'switch', use: "use --cloud-provider external to run a cloud's own controller" },
  ...each<K3sFlag>('disable-apiserver disable-controller-manager disable-etcd', {
    kind: 'switch',
    ignored: noSplitServers,
  }),
  'default-local-storage-path': {
    use: 'create a default StorageClass with the provisioner balsa.io/local-path and the parameter "path"',
  },
  'helm-job-image': { ignored: 'Helm runs on the servers, without Jobs' },
  'helm-controller-arg': { kind: 'list', ignored: 'Helm runs on the servers, without Jobs' },
  'system-default-registry': { variable: 'K3S_SYSTEM_DEFAULT_REGISTRY', ignored: noSystemImages },
  'embedded-registry': { kind: 'switch', needless: 'nodes get images from each other anyway' },
  ...each<K3sFlag>('supervisor-metrics etcd-expose-metrics', {
    kind: 'switch',
    ignored: 'all metrics of a server are at /metrics of its API port',
  }),
  'secrets-encryption': { kind: 'switch', needless: 'a new cluster encrypts Secrets' },
  'secrets-encryption-provider': { needless: 'a new cluster encrypts Secrets' },

  ...each<K3sFlag>('kube-apiserver-arg kube-controller-manager-arg kube-controller-arg kube-scheduler-arg etcd-arg', {
    kind: 'list',
    use: upstreamName,
  }),
  ...each<K3sFlag>('kube-cloud-controller-manager-arg kube-cloud-controller-arg', {
    kind: 'list',
    ignored: noCloudController,
  }),

  'datastore-endpoint': { variable: 'K3S_DATASTORE_ENDPOINT', use: 'use --store-endpoints, for etcd only' },
  'datastore-cafile': { variable: 'K3S_DATASTORE_CAFILE', ignored: `${withOwnEtcd}; see --etcd-cafile` },
  'datastore-certfile': { variable: 'K3S_DATASTORE_CERTFILE', ignored: `${withOwnEtcd}; see --etcd-certfile` },
  'datastore-keyfile': { variable: 'K3S_DATASTORE_KEYFILE', ignored: `${withOwnEtcd}; see --etcd-keyfile` },
  'kine-tls': { kind: 'switch', needless: 'the store always uses TLS' },

  'etcd-disable-snapshots': { kind: 'switch', use: 'run balsactl snapshot schedule with --off' },
  'etcd-snapshot-schedule-cron': { use: 'run balsactl snapshot schedule with --every' },
  'etcd-snapshot-retention': { use: 'run balsactl snapshot schedule with --keep' },
  'etcd-snapshot-dir': { use: 'run balsactl snapshot schedule with --directory' },
  'etcd-snapshot-name': { ignored: 'snapshots are named after their server and their time' },
  'etcd-snapshot-compress': { kind: 'switch', ignored: 'snapshots have one format, which cannot be chosen' },
  'etcd-snapshot-reconcile-interval': { needless: 'snapshots are listed directly from their directory or bucket' },
  'etcd-snapshot-restrictions': {
    kind: 'list',
    ignored: "the cluster's administrators can download snapshots, and change their directory and their bucket",
  },
  'etcd-s3': { kind: 'switch', use: 'leave it out, and set --etcd-s3-endpoint and --etcd-s3-bucket' },
  'etcd-s3-endpoint': { use: 'use --etcd-s3-endpoint' },
  'etcd-s3-insecure': { kind: 'switch', use: 'give --etcd-s3-endpoint an http:// URL' },
  ...each('etcd-s3-access-key etcd-s3-secret-key', { use: 'use --etcd-s3-credentials-file' }),
  'etcd-s3-endpoint-ca': { option: 'etcdS3EndpointCa' },
  'etcd-s3-bucket': { option: 'etcdS3Bucket' },
  'etcd-s3-bucket-lookup-type': { option: 'etcdS3BucketLookupType' },
  'etcd-s3-region': { option: 'etcdS3Region' },
  'etcd-s3-folder': { option: 'etcdS3Folder' },
  'etcd-s3-retention': { option: 'etcdS3Retention' },
  'etcd-s3-timeout': { option: 'etcdS3Timeout' },
  'etcd-s3-skip-ssl-verify': {
    kind: 'switch',
    ignored: 'the certificate is always verified: name its CA in etcd-s3-endpoint-ca',
  },
  'etcd-s3-session-token': { ignored: 'uploads need a long-term access key' },
  'etcd-s3-proxy': { ignored: 'set HTTPS_PROXY instead' },
  'etcd-s3-config-secret': { ignored: 'no Secret is read: write its values as etcd-s3-* keys' },
};

export const k3sFlags: ReadonlyMap<string, K3sFlag> = new Map(Object.entries({ ...agentFlags, ...serverFlags }));

/** Returns the full name for an alias, and any other name as it is. */
export const fullName = (name: string): string => [...k3sFlags].find(([, { alias }]) => alias === name)?.[0] ?? name;

/** The values of `disable`. Without Traefik, ports 80 and 443 are free for the user's own controller. */
export const packagedParts: ReadonlyMap<string, readonly string[]> = new Map([
  ['traefik', ['ingress', 'gateway']],
  ['servicelb', ['load-balancer']],
  ['coredns', ['dns']],
  ['local-storage', ['local-path']],
  ['metrics-server', ['metrics']],
]);
