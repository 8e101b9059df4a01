// Kubernetes' own programs as services of systemd, with the containerd and crun of Balsa's archive.
// They are kinder to it than a real installation: all use the administrator's certificate, and etcd has no TLS.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventuallySucceeds } from '../../../daemon/lib/testing/eventually.ts';
import { condaEnvironment } from '../../../scripts/lib/conda.ts';
import { projectRoot } from '../../../scripts/lib/project-files.ts';
import { apiserverEtcd } from '../../bench/common/apiserver-etcd.ts';
import { kubeletSysctls } from '../../bench/common/testbed.ts';
import type { Application } from '../../harness/applications/application.ts';
import { readerRole } from '../../harness/applications/web.ts';
import { sh } from '../../harness/commands.ts';
import { shippedPrograms } from '../../harness/machines/storage-machine.ts';
import { programOfAnyRelease, versionOfKubernetes } from '../differential/programs.ts';
import type { Cluster } from './cluster.ts';
import { claimSize } from './manifests.ts';
import type { Host, YearSite } from './site.ts';

const dnsAddress = '10.96.0.10';
const pki = '/etc/kubernetes';
const kubeconfig = `--kubeconfig=${pki}/super-admin.conf`;

/** Call it while the host's network is in reach. */
export const kubernetesPrograms = (): string[] => [
  apiserverEtcd(),
  ...'kube-apiserver kube-controller-manager kube-scheduler kubelet kube-proxy kubeadm'
    .split(' ')
    .map(programOfAnyRelease),
];

export const coredns: Application = {
  name: 'coredns',
  image: {
    name: 'coredns',
    files: () => ({ programs: [join(condaEnvironment(['coredns=1.8.4']), 'bin/coredns')] }),
    entrypoint: 'exec coredns -conf /config/Corefile',
  },
  kind: 'Deployment',
  config: { Corefile: '.:53 {\n errors\n ready\n kubernetes cluster.local in-addr.arpa\n cache 30\n}\n' },
  // As in k3s: one replica, and a probe every two seconds.
  pod: {
    dnsPolicy: 'Default',
    priorityClassName: 'system-cluster-critical',
    container: { readinessProbe: { httpGet: { port: 8181, path: '/ready' }, periodSeconds: 2 } },
  },
  moreObjects: [
    ...readerRole('coredns', {
      '': ['endpoints', 'services', 'pods', 'namespaces'],
      'discovery.k8s.io': ['endpointslices'],
    }),
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'coredns', namespace: 'coredns' },
      spec: { clusterIP: dnsAddress, selector: { app: 'coredns' }, ports: [{ port: 53, protocol: 'UDP' }] },
    },
  ],
};

const containerdConfig = `version = 3
[plugins.'io.containerd.cri.v1.images']
pinned_images = { sandbox = 'balsa.local/pause:1' }
registry = { config_path = '/etc/containerd/certs.d' }
[plugins.'io.containerd.cri.v1.runtime']
restrict_oom_score_adj = true
containerd.runtimes.runc = { runtime_type = 'io.containerd.runc.v2', options = { BinaryName = '/usr/local/bin/crun' } }`;

const kubeletConfig = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  clusterDNS: [dnsAddress],
  clusterDomain: 'cluster.local',
  serializeImagePulls: false,
  failSwapOn: false,
  failCgroupV1: false,
  // The hosts may not lower an OOM score.
  oomScoreAdj: 0,
  featureGates: { KubeletInUserNamespace: true },
};

const podCidr = (index: number): string => `10.244.${index}.0/24`;
const addressOf = (host: Host): string => host.namespace.address;

const unit = (command: string, settings = ''): string => `[Unit]
StartLimitIntervalSec=0
[Service]
ExecStart=/usr/local/bin/${command.replace(/\s+/g, ' ')}
Restart=always
RestartSec=1
${settings}
[Install]
WantedBy=multi-user.target`;

function serverUnits(host: Host, servers: readonly Host[]): Record<string, string> {
  const address = addressOf(host);
  const members = servers.map((server) => `${server.name}=http://${addressOf(server)}:2380`);
  // As in k3s, a single server elects no leader.
  const election = `--leader-elect=${servers.length > 1}`;
  return {
    etcd: unit(`etcd --name=${host.name} --data-dir=/var/lib/etcd --initial-cluster=${members} --snapshot-count=10000
      --listen-peer-urls=http://${address}:2380 --initial-advertise-peer-urls=http://${address}:2380`),
    'kube-apiserver': unit(
      `kube-apiserver --etcd-servers=http://127.0.0.1:2379 --authorization-mode=Node,RBAC
      --client-ca-file=${pki}/ca.crt --tls-cert-file=${pki}/apiserver.crt --tls-private-key-file=${pki}/apiserver.key
      --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=${pki}/sa.pub
      --service-account-signing-key-file=${pki}/sa.key --service-cluster-ip-range=10.96.0.0/12`,
      // It would hold a shutdown up for over a minute.
      'KillSignal=SIGKILL',
    ),
    'kube-controller-manager': unit(`kube-controller-manager ${kubeconfig} ${election} --root-ca-file=${pki}/ca.crt`),
    'kube-scheduler': unit(`kube-scheduler ${kubeconfig} ${election}`),
  };
}

/** Returns the files of a host, by their paths. */
function filesOf(host: Host, { hosts, servers }: YearSite): Record<string, string> {
  const ipam = {
    type: 'host-local',
    subnet: podCidr(hosts.indexOf(host)),
    routes: [{ dst: '0.0.0.0/0' }],
    dataDir: '/run/ipam',
  };
  const plugins = [
    { type: 'bridge', isGateway: true, hairpinMode: true, ipam },
    { type: 'portmap', capabilities: { portMappings: true } },
  ];
  // What a network add-on would do, and copies of the sysctls that the kubelet would set for the whole kernel.
  const prepare = [
    'test -e /dev/kmsg || ln -s null /dev/kmsg',
    'sysctl net.ipv4.ip_forward=1 net.bridge.bridge-nf-call-iptables=1',
    'iptables -t nat -A POSTROUTING -s 10.244.0.0/16 ! -d 10.244.0.0/16 -j MASQUERADE',
    ...hosts.flatMap((other, index) =>
      other === host ? [] : `ip route replace ${podCidr(index)} via ${addressOf(other)}`,
    ),
    ...Object.entries(kubeletSysctls).map(
      ([name, value]) => `file=$(mktemp -p /run); echo ${value} > $file; mount --bind $file /proc/sys/${name}`,
    ),
  ];
  const units = {
    containerd: unit('containerd', 'Type=notify\nKillMode=process\nDelegate=yes\nExecStartPre=sh /etc/prepare.sh'),
    kubelet: `${unit(`kubelet ${kubeconfig} --config=${pki}/kubelet.json`)}\n[Unit]\nAfter=containerd.service`,
    'kube-proxy': unit(
      `kube-proxy ${kubeconfig} --cluster-cidr=10.244.0.0/16 --conntrack-max-per-core=0 --oom-score-adj=0`,
    ),
    ...(servers.includes(host) && serverUnits(host, servers)),
  };
  return {
    'containerd/config.toml': containerdConfig,
    'cni/net.d/10-pods.conflist': JSON.stringify({ cniVersion: '1.0.0', name: 'pods', plugins }),
    'kubernetes/kubelet.json': JSON.stringify(kubeletConfig),
    'prepare.sh': prepare.join('\n'),
    ...Object.fromEntries(Object.entries(units).map(([name, text]) => [`systemd/system/${name}.service`, text])),
  };
}

export class Kubernetes implements Cluster {
  readonly site: YearSite;
  readonly hasIngressProxy = false;
  readonly keepsOneWriter = false;
  readonly addOns = [coredns];

  constructor(site: YearSite) {
    this.site = site;
  }

  async install(): Promise<void> {
    const { site } = this;
    const { share, servers } = site;
    const shipped = shippedPrograms();
    const version = `--kubernetes-version=${versionOfKubernetes(programOfAnyRelease('kube-apiserver'))}`;
    const common = `${version} --cert-dir=${share}/pki --apiserver-advertise-address=${addressOf(servers[0]!)}`;
    const runtime = ['bin/containerd', 'bin/containerd-shim-runc-v2', 'bin/ctr', 'libexec/crun'];
    sh(
      `mkdir bin; cp ${[...kubernetesPrograms(), ...runtime.map((path) => join(shipped, path))].join(' ')} bin
      cp -r ${shipped}/cni ${shipped}/lib ${projectRoot}/dist/images/pause.tar .
      bin/kubeadm init phase certs all ${common} --apiserver-cert-extra-sans=${servers.map(addressOf)}
      bin/kubeadm init phase kubeconfig super-admin ${common} --kubeconfig-dir=${share}/pki`,
      share,
    );

    for (const host of site.hosts) {
      const etc = join(share, host.name);
      for (const [path, content] of Object.entries(filesOf(host, site))) {
        mkdirSync(join(etc, path, '..'), { recursive: true });
        writeFileSync(join(etc, path), content);
      }
      const server = addressOf(servers.includes(host) ? host : servers[0]!);
      await site.type(
        host,
        `cd ${share}; mkdir -p /opt/cni ${shipped}
        cp -r ${host.name}/* /etc; cp bin/* /usr/local/bin; cp -r cni /opt/cni/bin; cp -r lib ${shipped}; cp -r pki/* ${pki}
        sed -i 's|server: .*|server: https://${server}:6443|' ${pki}/super-admin.conf
        systemctl daemon-reload
        systemctl enable --now $(ls ${host.name}/systemd/system)
        ctr -n k8s.io images import --label io.cri-containerd.pinned=pinned pause.tar; sync`,
      );
    }
    await site.connect(servers[0]!, `${pki}/super-admin.conf`);
    const names = site.hosts.map(({ name }) => name).join(' ');
    await eventuallySucceeds('the nodes have registered', () => site.kubectl(`get nodes ${names}`), 300_000);
  }

  /** Writes what k3s's local-path provisioner would. */
  async provide({ name }: Application, home: Host) {
    const path = `/var/lib/volumes/${name}`;
    await home.sh(`mkdir -p -m 777 ${path}`);
    const matchExpressions = [{ key: 'kubernetes.io/hostname', operator: 'In', values: [home.name] }];
    const spec = {
      accessModes: ['ReadWriteOnce'],
      capacity: claimSize,
      claimRef: { namespace: name, name: 'data' },
      local: { path },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
    };
    return {
      storageClassName: '',
      objects: [{ apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec }],
    };
  }

  drain(host: Host): Promise<string> {
    return this.site.kubectl(`drain ${host.name} --ignore-daemonsets --delete-emptydir-data`);
  }

  uncordon(host: Host): Promise<string> {
    return this.site.kubectl(`uncordon ${host.name}`);
  }

  /** Also deletes the pods that have ended: beside an evicted pod, a rollout with `Recreate` can stall for minutes. */
  async checkHealth(): Promise<string> {
    await this.site.kubectl('delete pods -A --wait=false --field-selector=status.phase!=Running,status.phase!=Pending');
    return this.site.kubectl('get --raw /readyz');
  }
}
