/** k3s's default paths, ports and address ranges. */
export const dataDir = '/var/lib/rancher/k3s';
export const storageDir = `${dataDir}/storage`;
export const manifestsDir = `${dataDir}/server/manifests`;
export const staticDir = `${dataDir}/server/static`;
export const tlsDir = `${dataDir}/server/tls`;
export const imagesDir = `${dataDir}/agent/images`;
export const kubeletDir = '/var/lib/kubelet';
export const runDir = '/run/k3s';
export const configDir = '/etc/rancher/k3s';
export const adminKubeconfig = `${configDir}/k3s.yaml`;

export const supervisorPort = 6443;
export const apiserverPort = 6444;

export const podCidr = '10.42.0.0/16';
export const nodePodCidr = '10.42.0.0/24';
export const serviceCidr = '10.43.0.0/16';
export const clusterDns = '10.43.0.10';
export const clusterDomain = 'cluster.local';
