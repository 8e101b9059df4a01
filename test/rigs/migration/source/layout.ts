// k3s's paths, ports and address ranges: its defaults, unless this process is a host's `k3s` and has a flag.
import { ownFlag } from './flags.ts';

export const dataDir = ownFlag('data-dir') ?? '/var/lib/rancher/k3s';
export const storageDir = ownFlag('default-local-storage-path') ?? `${dataDir}/storage`;
export const manifestsDir = `${dataDir}/server/manifests`;
export const staticDir = `${dataDir}/server/static`;
export const tlsDir = `${dataDir}/server/tls`;
export const imagesDir = `${dataDir}/agent/images`;
export const kubeletDir = '/var/lib/kubelet';
export const runDir = '/run/k3s';
export const configDir = '/etc/rancher/k3s';
export const adminKubeconfig = `${configDir}/k3s.yaml`;
/** Leads past the supervisor, from any host. */
export const directKubeconfig = `${dataDir}/agent/kubelet.kubeconfig`;
export const containerdSocket = `${runDir}/containerd/containerd.sock`;

export const supervisorPort = Number(ownFlag('https-listen-port') ?? 6443);
export const apiserverPort = 6444;

export const podCidr = ownFlag('cluster-cidr') ?? '10.42.0.0/16';
export const nodePodCidr = '10.42.0.0/24';
export const serviceCidr = ownFlag('service-cidr') ?? '10.43.0.0/16';
export const clusterDns = ownFlag('cluster-dns') ?? serviceCidr.replace(/\d+\/.*/, '10');
export const clusterDomain = ownFlag('cluster-domain') ?? 'cluster.local';
