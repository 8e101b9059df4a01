// What becomes of each published advisory in Balsa. docs/reference/advisories.md has the counts, and
// test/docs/advisories.test.ts holds them against this table. Another language is no reason: most faults can be made in any.
//
// The advisories of minikube, kOps and nginx itself are left out. This table and the manual's lists of bundled programs were
// compiled from copies of these sources:
// - Kubernetes' official feed, as kubernetes-sigs/cve-feed-osv and aquasecurity/vuln-list-k8s had it in November and September 2024
// - stackrox/k8s-cves of March 2025, and golang/vulndb, endoflife.date and Helm's issues of August 2026
// - oss-security, CVE records, GitHub's advisories, release notes and excerpts of the official feed, up to December 2026
// - Debian's packages and their changelogs, with rclone's, of 30 October 2026
// - a partial copy of conda-forge's index: May 2026 for Helm, March for rclone
// - third parties' accounts of the releases of Node.js and Traefik, of November 2026
import { type Advisory, guarded, inapplicable, open, type TestName } from './advisory.ts';

const unit = (path: string): string => `daemon/${path}.test.ts`;
const integration = (path: string): string => `test/integration/${path}.test.ts`;
const [api, kubelet, nodes] = [unit('api/advisories'), unit('kubelet/advisories'), unit('api/kubelet/untrusted-nodes')];

const apiServer = [
  guarded(api, "a name or a namespace cannot lead to another resource's objects", {
    'CVE-2015-5305': "An object's name leads out of its prefix in the store",
    'CVE-2022-3162': 'Listing one custom resource reads the others of its group',
  }),
  guarded(unit('api/kubelet/connect'), 'logs come from the kubelet', {
    'CVE-2015-7528': "A container name in a request for logs leads to another pod's",
  }),
  guarded(api, "a policy sees the result of a patch, and a Node's old state as it was stored", {
    'CVE-2016-1905': 'A patch gets past admission',
    'CVE-2021-25735': "Admission sees a Node's new values as its old ones",
  }),
  guarded(api, 'the user is the holder of the first certificate, whatever follows it', {
    'CVE-2016-7075': "A client authenticates with another's certificate in its chain",
  }),
  guarded(nodes, 'a failed upgrade passes on no redirect, and leaves no connection to the kubelet', {
    'CVE-2018-1002102': "The API server follows a kubelet's redirect with its own certificate",
    'CVE-2018-1002105': "A refused upgrade leaves the client a connection with the API server's rights",
    'CVE-2020-8559': "A kubelet redirects a client's exec to another node",
  }),
  guarded(nodes, "a node's address does not lead to loopback, the link or a group", {
    'CVE-2020-8562': "A node's name resolves to a forbidden address after the proxy's check",
    'CVE-2022-3294': "The node proxy does not always check a node's address",
  }),
  guarded(unit('api/aggregation/aggregator'), 'with it, requests are passed on in the name of who asks', {
    'CVE-2022-3172': 'An aggregated API server redirects clients, with their credentials',
  }),
  guarded(
    unit('api/admission/webhook/webhook-client'),
    'paths and caBundles are read as by client-go, and redirects stay on the server',
    { 'CVE-2020-8561': "A webhook redirects the API server into the control plane's network" },
  ),
  guarded(unit('api/costly-requests'), 'JSON patches that grow', {
    'CVE-2019-1002100': 'A JSON patch exhausts the API server',
  }),
  guarded(unit('api/costly-requests'), 'long YAML', { 'CVE-2019-11254': 'YAML takes excessive time to parse' }),
  guarded(unit('api/costly-requests'), 'depth', { 'GHSA-74fp-r6jw-h4mp': 'Deeply nested JSON overflows the stack' }),
  guarded(api, 'YAML aliases do not multiply, and a length in protobuf does not lead backwards', {
    'CVE-2019-11253': 'YAML aliases expand exponentially',
    'CVE-2021-3121': 'A negative length in protobuf crashes or loops the decoder',
  }),
  guarded(
    unit('transport/http2/connection'),
    'half a million pings end a connection only when the answers are not read',
    {
      'CVE-2019-9512': 'HTTP/2 pings queue answers without a bound',
    },
  ),
  guarded(unit('transport/http2/connection'), 'requests that are broken off', {
    'CVE-2019-9514': 'Invalid HTTP/2 requests queue resets without a bound',
  }),
  guarded(api, 'a header that a proxy in front would read differently is refused', {
    'CVE-2019-16276': "A space before a header's colon smuggles it past a proxy",
  }),
  guarded(api, 'a role in a namespace does not reach a cluster-scoped custom resource', {
    'CVE-2019-11247': 'A cluster-scoped custom resource is served under a namespace',
  }),
  guarded(api, "no metric is labelled with a client's text, and no log line has its token", {
    'CVE-2019-11250': 'Verbose logs have bearer tokens',
    'CVE-2020-8552': 'Requests make the API server run out of memory',
    'CVE-2020-8565': 'The most verbose logs still have bearer tokens',
  }),
  guarded(api, "a service account's list of Secrets holds for envFrom and for ephemeral containers", {
    'CVE-2023-2728': "An ephemeral container gets past a service account's list of Secrets",
    'CVE-2024-3177': "envFrom gets past a service account's list of Secrets",
  }),
  guarded(unit('api/admission/node-restriction'), 'a mirror pod refers to no API object', {
    'CVE-2025-4563': 'A node uses a ResourceClaim through a mirror pod',
  }),
  guarded(unit('api/admission/node-restriction'), 'a node does not draw pods to itself', {
    'CVE-2025-5187': 'A node has its Node deleted by giving it an owner',
  }),
  inapplicable('Balsa has no PodSecurityPolicy', { 'CVE-2017-1000056': 'Any PodSecurityPolicy can be used' }),
  inapplicable('Balsa has no ImagePolicyWebhook, and does not start with a configuration that names it', {
    'CVE-2023-2727': 'An ephemeral container gets past ImagePolicyWebhook',
  }),
];

const controllers = [
  guarded(api, "an autoscaler's behavior in an annotation gets its defaults", {
    'CVE-2024-0793': 'An autoscaler with half a behavior crashes the controllers',
  }),
  guarded(
    unit('controllers/namespace/namespace-controller'),
    'pods go first and everything waits for their grace period',
    {
      'CVE-2024-7598': 'A deleted namespace loses its NetworkPolicies before its pods',
    },
  ),
  guarded(
    unit('controllers/statefulset/statefulset-controller'),
    'a forged revision makes no pod in another namespace',
    {
      'CVE-2026-2270': "A ControllerRevision has a StatefulSet's pod created in another namespace",
    },
  ),
  inapplicable('Balsa has no cloud provider, and refuses the in-tree volume types of storage vendors', {
    'CVE-2017-1002100': 'Azure disks are readable by everybody',
    'CVE-2019-11252': 'Errors of AzureFile and CephFS mounts have credentials',
    'CVE-2020-8555': 'Volume plugins make the controllers send requests for a user',
    'CVE-2020-8563': 'The vSphere provider logs credentials',
    'CVE-2020-8566': 'The Ceph RBD provisioner logs credentials',
    'CVE-2025-13281': 'The Portworx plugin makes the controllers send requests for a user',
  }),
];

const node = [
  guarded(
    integration('kubelet/registry'),
    'a private image is given only to pods that could pull it, also after a restart',
    {
      'CVE-2015-7561': 'A pod runs a private image that another has pulled',
    },
  ),
  guarded(
    integration('storage/storage-mounts'),
    'a pinned subPath stays what it was, and a link out of the volume is refused',
    {
      'CVE-2017-1002101': "A link in a subPath mounts the host's files",
      'CVE-2021-25741': 'A subPath is swapped for a link between the check and the mount',
    },
  ),
  guarded(kubelet, 'volumes that the kubelet rewrites are read-only for the pod', {
    'CVE-2017-1002102': "A pod makes the update of a Secret's volume delete the host's files",
  }),
  guarded(kubelet, "a container without runAsUser gets its image's user", {
    'CVE-2019-11245': "A restarted container runs as root instead of its image's user",
  }),
  guarded(kubelet, "no path of the kubelet's port is open without credentials", {
    'CVE-2019-11248': "The kubelet's health port serves profiles to anybody",
    'CVE-2020-8551': 'Requests, also anonymous ones, exhaust the kubelet',
    'CVE-2025-0426': "Anonymous requests for checkpoints fill a node's disk",
  }),
  guarded(
    unit('kubelet/node/local-storage-limits'),
    "what a pod writes to /etc/hosts or its termination message counts as the pod's",
    {
      'CVE-2020-8557': "A pod fills the node's disk through /etc/hosts, and is not evicted",
    },
  ),
  guarded(kubelet, 'a malformed pull secret is not quoted', { 'CVE-2020-8564': 'A malformed pull secret is logged' }),
  guarded(
    unit('kubelet/container/container'),
    "a Localhost profile needs a name, which is relative to the node's directory for seccomp",
    {
      'CVE-2023-2431': 'An empty localhostProfile turns seccomp off',
    },
  ),
  inapplicable('Balsa refuses gitRepo volumes', {
    'CVE-2024-10220': "A gitRepo volume runs the repository's hooks on the host",
    'CVE-2025-1767': "A gitRepo volume clones another pod's repository from the node's disk",
  }),
  inapplicable('Balsa has no Windows nodes', {
    'CVE-2018-1002101': "A volume's fields become a command on Windows",
    'CVE-2021-25736': "kube-proxy on Windows sends a load balancer's traffic to local processes",
    'CVE-2021-25749': 'A Windows container runs as its administrator despite runAsNonRoot',
    'CVE-2023-3676': 'A subPath becomes a PowerShell command',
    'CVE-2023-3955': "A pod's text becomes a command on Windows",
    'CVE-2023-5528': 'An in-tree volume becomes a command on Windows',
    'CVE-2024-5321': "The users of a Windows node can read and change containers' logs",
    'CVE-2024-9042': "A query for a Windows node's logs becomes a command",
    'CVE-2026-76654': 'A link in a subPath makes a Windows node log in to a foreign share',
  }),
];

const network = [
  guarded('test/native/dns.test.ts', 'queries, responses, zone files and rules, fuzzed', {
    'CVE-2017-14491': "A DNS response overflows a buffer in the cluster's resolver",
  }),
  guarded(
    integration('network/network'),
    'pods get addresses and reach each other, the node, themselves by host port, and the world',
    {
      'CVE-2020-10749': "A pod's router advertisement takes the node's IPv6 traffic",
    },
  ),
  guarded(
    'test/integration/network/lab/proxy-contract.ts',
    "a neighbour does not reach the node's loopback addresses",
    {
      'CVE-2020-8558': "route_localnet opens a node's loopback services to its neighbours",
    },
  ),
  guarded(
    unit('api/validation/core/endpoints'),
    'no spelling of a loopback or link-local address is an endpoint or an external IP',
    {
      'CVE-2021-25737': 'An EndpointSlice names a loopback or link-local address',
    },
  ),
  guarded(api, 'the roles edit and admin do not write endpoints', {
    'CVE-2021-25740': "Endpoints lead an Ingress or a load balancer to another namespace's pods",
  }),
  guarded('test/integration/network/lab/proxy-contract.ts', "a host port does not take a node port's traffic", {
    'CVE-2019-9946': "A host port takes a node port's traffic",
  }),
  guarded(api, 'only a right in all namespaces gives a Service an outside address', {
    'CVE-2020-8554': "A Service's externalIPs take the traffic for any address",
  }),
];

const clients = [
  guarded('ctl/output/terminal.test.ts', 'text from objects is shown, not obeyed', {
    'CVE-2021-25743': "kubectl prints objects' control sequences to the terminal",
  }),
  inapplicable(
    "balsactl copies no files from pods, and keeps no cache. The archive's kubectl is upstream's, for Linux",
    {
      'CVE-2018-1002100': "A container's tar makes kubectl cp write outside its target",
      'CVE-2019-1002101': 'The same, through links',
      'CVE-2019-11246': 'The same, after an incomplete fix',
      'CVE-2019-11249': 'The same, after another incomplete fix',
      'CVE-2019-11251': 'The same, through two links',
      'CVE-2026-19444': 'The same, on Windows',
      'CVE-2019-11244': "kubectl's cache is writable by everybody",
    },
  ),
  inapplicable("Balsa has no client that derives an anonymous configuration from a pod's", {
    'CVE-2019-11243': "client-go's anonymous configuration keeps a service account's token",
  }),
];

const subprojects = [
  guarded(
    unit('volumes/operations/leader/operation-controller'),
    'a clone does not follow its original to another namespace',
    {
      'CVE-2019-11255': "CSI sidecars clone, snapshot or resize another's volume",
    },
  ),
  guarded(
    unit('volumes/directories/node/reclaim'),
    'a directory goes on a valid order for that very volume, and on nothing else',
    {
      'CVE-2026-3864': "A volume's path makes the NFS driver delete another directory",
      'CVE-2026-3865': "A volume's path makes the SMB driver delete another directory",
    },
  ),
  inapplicable('Balsa neither includes nor replaces this program: upgrade it if you have installed it', {
    'CVE-2018-18264': "The Dashboard's login can be skipped",
    'CVE-2019-10223': "kube-state-metrics shows Secrets' annotations",
    'CVE-2020-8567': "The Secrets Store driver's providers write outside a pod's volume",
    'CVE-2020-8568': "The Secrets Store driver follows a path out of a pod's volume",
    'CVE-2020-8569': 'A VolumeSnapshot crashes the snapshot controller',
    'CVE-2023-2878': 'The Secrets Store driver logs tokens',
    'CVE-2023-3893': 'csi-proxy runs commands for a pod on Windows',
    'CVE-2024-3744': 'The Azure File driver logs tokens',
    'CVE-2025-7445': 'The Secrets Store sync controller logs tokens',
    'CVE-2025-14269': "Headlamp caches a user's credentials for Helm",
  }),
  inapplicable('Balsa ships no machine image', {
    'CVE-2024-9486': "Image Builder's Proxmox images keep a default password",
    'CVE-2024-9594': "Image Builder's images have a default password during the build",
    'CVE-2025-7342': "Image Builder's Windows images have a default password",
  }),
  inapplicable('Balsa does not run this client library', {
    'CVE-2020-8570': 'The Java client copies files outside its target',
    'CVE-2025-9708': "The C# client does not verify a server's certificate properly",
    'CVE-2026-153332': "The Node.js client's legacy auth providers get past its policy for plugins",
  }),
];

const k3s = [
  guarded(api, 'the serving certificate gains no name from the clients that ask for one', {
    'CVE-2023-32187': "Anonymous clients add names to the server's certificate until it is too large",
  }),
  guarded(kubelet, "no path of the kubelet's port is open without credentials", {
    'CVE-2025-46599': "The kubelet's read-only port shows pods' credentials to anybody",
  }),
  guarded(unit('snapshots/label'), "a snapshot's keys cannot be written outside the PKI directory", {
    'CVE-2026-54250': 'A restore writes to the paths that the snapshot names',
  }),
  inapplicable(
    'Balsa encrypts no keys with the join token. Its snapshots hold them in the clear, as SECURITY.md says',
    {
      'CVE-2021-32001': "The cluster's keys in the datastore are encrypted with an empty token",
    },
  ),
];

const hostileText = unit('haproxy/hostile-text');
const ingressNginx = [
  guarded(hostileText, 'HAProxy accepts any annotation and path, and none is read as its configuration', {
    'CVE-2021-25745': "A path becomes configuration, which reads the controller's token",
    'CVE-2021-25746': 'An annotation becomes configuration',
    'CVE-2021-25748': 'A line break gets a path past the check',
    'CVE-2022-4886': 'A log_format directive gets a path past the check',
    'CVE-2023-5044': 'permanent-redirect becomes configuration',
    'CVE-2024-7646': 'An annotation gets past its validation',
    'CVE-2025-1097': 'auth-tls-match-cn becomes configuration',
    'CVE-2025-24514': 'auth-url becomes configuration',
    'CVE-2026-1580': 'auth-method becomes configuration',
    'CVE-2026-3288': 'rewrite-target becomes configuration',
    'CVE-2026-4342': 'Annotations become configuration through a comment',
    'CVE-2026-24512': 'A path becomes configuration',
  }),
  guarded(hostileText, 'HAProxy accepts any snippet', {
    'CVE-2021-25742': "A snippet reads the controller's token",
    'CVE-2023-5043': 'configuration-snippet runs commands',
  }),
  guarded(unit('ingress/routing'), "basic authentication reads the Secret of the Ingress's own namespace", {
    'CVE-2020-8553': "An Ingress replaces the password file of another namespace's",
    'CVE-2025-24513': "The name of an Ingress's password file leads out of its directory",
  }),
  guarded(
    unit('ingress/routing'),
    'what may guard access and is not understood closes the route, and all else is a warning',
    {
      'CVE-2025-1098': 'The mirror annotations, which Balsa ignores, become configuration',
      'CVE-2025-15566': 'auth-proxy-set-headers, which Balsa refuses, becomes configuration',
    },
  ),
  guarded(unit('haproxy/haproxy-config'), 'metrics are served on loopback alone, and the runtime API only to root', {
    'CVE-2018-1002104': 'The default backend serves metrics to anybody',
  }),
  guarded(integration('ingress/ingress-annotations'), 'external authentication', {
    'CVE-2026-24513': 'A backend for error pages turns a refusal of auth-url into access',
  }),
  guarded(
    integration('ingress/ingress-annotations'),
    'a route that leads back to the proxy ends, and leaves room for the others',
    {
      'CVE-2026-116472': 'A target that is the proxy itself takes the proxy down',
    },
  ),
  inapplicable("Balsa's proxy has no admission webhook", {
    'CVE-2025-1974': 'Any pod runs code through the admission webhook',
    'CVE-2026-24514': "Large requests exhaust the admission webhook's memory",
  }),
];

const noRestore: TestName = [
  'scripts/archive/application.test.ts',
  "the programs that balsad starts do not find the host's criu",
];
const containerd = [
  guarded(unit('node/data-directory'), "an open data directory is closed, but not other programs' files", {
    'CVE-2021-41103': "The host's users can run the setuid programs in containers' directories",
    'CVE-2024-25621': "containerd's directories are open to the host's users",
  }),
  guarded(kubelet, "the host's energy counters are masked", {
    'GHSA-7ww5-4wqc-m92c': "Containers can read the CPU's energy counters",
  }),
  guarded(unit('kubelet/container/container'), 'who a container runs as', {
    'CVE-2024-40635': "An image's user beyond 32 bits is root despite runAsNonRoot",
    'CVE-2026-46680': "An image's oversized user is looked up as a name, which may be root's",
  }),
  guarded(...noRestore, { 'CVE-2026-95837': "A checkpoint image is restored with its own privileges, not the pod's" }),
  guarded(kubelet, 'containerd pulls without its transfer service, and each layer in one piece', {
    'CVE-2026-95839': "An image's malformed digest crashes the transfer service",
    'GHSA-8647-2jxj-p2rc': "A registry's Content-Length crashes a parallel download",
  }),
  guarded(
    integration('ingress/haproxy-tls'),
    "HAProxy has no socket that a pod in the host's network could reach by its name",
    {
      'CVE-2020-15257': "A hostNetwork pod connects to the node's abstract sockets",
    },
  ),
  open(
    "The archive's containerd lacks the fix. A ValidatingAdmissionPolicy can keep pods to trusted registries",
    [api, 'a policy keeps every kind of container and image volume to a trusted registry'],
    {
      'CVE-2026-95838': 'An image with many opaque whiteouts stalls its unpacking',
      'GHSA-hc94-p972-ch66': "A layer beyond its declared size fills the node's disk",
    },
  ),
];

const runc = [
  guarded(...noRestore, { 'CVE-2026-119101': "A restore mounts a host directory that the image's links name" }),
  open(
    'runc before 1.6.0 may lack the fix. A ValidatingAdmissionPolicy can keep pods to trusted registries',
    [api, 'a policy keeps every kind of container and image volume to a trusted registry'],
    { 'CVE-2026-135844': "An image's huge /etc/passwd takes memory and CPU at a container's start" },
  ),
  inapplicable('Neither Balsa nor containerd gives a mount the option tmpcopyup', {
    'CVE-2026-151720': "tmpcopyup follows a volume's links to the host's files",
  }),
];

export const advisories: Readonly<Record<string, readonly Advisory[]>> = {
  Kubernetes: [apiServer, controllers, node, network, clients].flat(2),
  "Kubernetes' subprojects": subprojects.flat(),
  k3s: k3s.flat(),
  'ingress-nginx': ingressNginx.flat(),
  containerd: containerd.flat(),
  runc: runc.flat(),
};
