// The objects of Kubernetes itself and of each distribution, in whose place Balsa has a part of its own.
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Distribution } from './export-file.ts';

export interface ReplacedPart {
  /** For the user: what the old cluster had, and what takes its place. */
  readonly name: string;
  readonly by: string;
  /** Default: all. */
  readonly distributions?: readonly Distribution[];
  /** By `resourceName`, all of whose objects belong to the part. The CRD goes with them. */
  readonly resources?: RegExp;
  /** Matches `<kind>/<namespace>/<name>` of an object that is in no Helm release. */
  readonly objects?: RegExp;
  /** The names of k3s's packaged manifests. */
  readonly addons?: readonly string[];
  /** Labels and annotations, each of which marks an object with a value that matches. */
  readonly marks?: Readonly<Record<string, RegExp>>;
  readonly has?: (object: KubernetesObject) => boolean;
}

const ownerKindMark = 'objectset.rio.cattle.io/owner-gvk';
const k0sStack = 'k0s.k0sproject.io/stack';
const anything = /^/;

/** The name of the file in k3s's manifests directory that an object came from. */
export function addonOf({ metadata }: KubernetesObject): string | undefined {
  const annotations = metadata?.annotations ?? {};
  return annotations[ownerKindMark] === 'k3s.cattle.io/v1, Kind=Addon'
    ? annotations['objectset.rio.cattle.io/owner-name']
    : undefined;
}

/** Users' copies of a default role have its label too, and so do the manifests of CoreDNS. */
const isDefaultRbac = ({ metadata: { name = '', labels = {} } = {} }: KubernetesObject): boolean =>
  labels['kubernetes.io/bootstrapping'] === 'rbac-defaults' &&
  /^(system:(?!coredns$).*|cluster-admin|admin|edit|view|extension-apiserver-authentication-reader)$/.test(name);

export const controlPlane: ReplacedPart = {
  name: 'the control plane and its own objects',
  by: 'balsad',
  resources:
    /^(nodes|(csinodes|volumeattachments|csistoragecapacities)\.storage\.k8s\.io|ipaddresses\.networking\.k8s\.io|(certificatesigningrequests|podcertificaterequests)\.certificates\.k8s\.io|resourceslices\.resource\.k8s\.io|.*\.internal\.apiserver\.k8s\.io|leasecandidates\..*)$/,
  objects:
    /^((Service|Endpoints|EndpointSlice)\/default\/kubernetes|ServiceCIDR\/\/kubernetes|ConfigMap\/[^/]+\/kube-root-ca\.crt|ConfigMap\/kube-system\/(extension-apiserver-authentication|kube-apiserver-legacy-service-account-token-tracking)|PriorityClass\/\/system-(node|cluster)-critical|Secret\/kube-system\/bootstrap-token-.*|ClusterTrustBundle\/\/kubernetes\.io:kube-apiserver-serving:.*)$/,
  marks: {
    'kube-aggregator.kubernetes.io/automanaged': anything,
    'apf.kubernetes.io/autoupdate-spec': /^true$/,
    'kubernetes.io/config.mirror': anything,
  },
  has: isDefaultRbac,
};

export const bundledTraefik: ReplacedPart = { name: 'Traefik', by: 'the built-in Ingress proxy' };

/** A Plan's Jobs and pods too, since an import passes admission, which would refuse them. */
export const k3sUpgrades: ReplacedPart = {
  name: 'Plans that upgrade k3s',
  by: 'balsactl upgrade',
  has: (object) =>
    /^(Plan|Job|Pod)$/.test(object.kind ?? '') &&
    /"image":"[^"]*k3s-upgrade/.test(JSON.stringify((object as { spec?: unknown }).spec ?? {})),
};

/** Any other object in one of k3s's packaged manifests was added by a user. */
export const packagedNames =
  /^((system:)?(coredns|metrics-server(:system:auth-delegator|-auth-reader)?|aggregated-metrics-reader|k3s-.*)|kube-dns|local-path(-config|-provisioner(-service-account|-role|-bind)?)?|v1(beta1)?\.metrics\.k8s\.io|kube-apiserver-kubelet-admin|cloud-controller-manager|clustercidrs-node)$/;

export const replacedParts: readonly ReplacedPart[] = [
  controlPlane,
  {
    name: "k3s's own objects",
    by: 'balsad',
    resources: /\.k3s\.cattle\.io$/,
    addons: ['ccm', 'rolebindings'],
    objects: /^(Secret\/kube-system\/(k3s-serving|.*\.node-password\.k3s)|ConfigMap\/kube-system\/k3s-etcd-snapshots)$/,
  },
  {
    name: 'CoreDNS',
    by: 'the built-in cluster DNS',
    distributions: ['k3s'],
    addons: ['coredns'],
    objects: /^ConfigMap\/kube-system\/cluster-dns$/,
  },
  {
    name: 'CoreDNS',
    by: 'the built-in cluster DNS',
    distributions: ['k0s', 'MicroK8s', 'kubeadm', 'Kubernetes'],
    objects:
      /^((Deployment|ConfigMap|ServiceAccount|PodDisruptionBudget)\/kube-system\/coredns|Service\/kube-system\/kube-dns|ClusterRole(Binding)?\/\/(system:)?coredns)$/,
  },
  { name: 'local-path-provisioner', by: 'built-in local-path volumes', addons: ['local-storage'] },
  {
    name: 'metrics-server',
    by: 'the built-in metrics API',
    addons: [
      ...['aggregated-metrics-reader', 'auth-delegator', 'auth-reader', 'resource-reader'],
      ...['metrics-apiservice', 'metrics-server-deployment', 'metrics-server-service'],
    ],
    marks: { [k0sStack]: /^metricserver$/ },
  },
  {
    name: 'ServiceLB',
    by: 'the built-in load balancer',
    distributions: ['k3s'],
    objects: /^ServiceAccount\/[^/]+\/svclb$/,
    marks: { 'svccontroller.k3s.cattle.io/svcname': anything },
  },
  {
    name: "helm-controller's Jobs",
    by: 'the built-in Helm controller',
    objects: /^CustomResourceDefinition\/\/helmchart(config)?s\.helm\.cattle\.io$/,
    marks: { [ownerKindMark]: /^helm\.cattle\.io\/v1, Kind=HelmChart$/ },
  },
  k3sUpgrades,
  {
    name: 'kube-proxy',
    by: 'the built-in service proxy',
    objects: /^(DaemonSet|ConfigMap|ServiceAccount|Role|RoleBinding)\/kube-system\/kube-proxy$/,
  },
  {
    name: "kubeadm's own objects",
    by: 'balsad',
    distributions: ['kubeadm'],
    objects:
      /^((Cluster)?Role(Binding)?\/[^/]*\/kubeadm:.*|ConfigMap\/(kube-system\/(kubeadm|kubelet)-config|kube-public\/cluster-info)|Secret\/kube-system\/kubeadm-certs)$/,
  },
  {
    name: "k0s's own objects and its pod network",
    by: 'balsad',
    distributions: ['k0s'],
    resources: /\.(autopilot|etcd|k0s)\.k0sproject\.io$/,
    marks: {
      [k0sStack]:
        /^(api-config|autopilot|bootstraprbac|calico|calico_init|coredns|etcd.*|konnectivity|kubelet|kubeproxy|kuberouter|worker-config.*)$/,
    },
  },
  {
    name: "MicroK8s's Calico and hostpath provisioner",
    by: 'the built-in pod network and local-path volumes',
    distributions: ['MicroK8s'],
    objects:
      /^(\w+\/(kube-system)?\/(calico-(node|config|kube-controllers|cni-plugin)|hostpath-provisioner)|(ServiceAccount\/kube-system|ClusterRole(Binding)?\/)\/microk8s-hostpath)$/,
    resources: /^(?!(global)?network(policies|sets)\.).*\.crd\.projectcalico\.org$/,
  },
];
