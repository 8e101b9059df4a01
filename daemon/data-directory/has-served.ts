import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** Whether a server has served a cluster from this directory. If so, a missing store or key was lost, and must not be created. */
export const hasServed = (dataDir: string): boolean => existsSync(join(dataDir, 'admin.kubeconfig'));

/**
 * What a data directory gets only after its cluster has a store, and loses with `--clean --keep-volumes`. A directory
 * counts if it has an entry. CAs, certificates, manifests and images are no traces: an administrator may supply them,
 * and an interrupted first start leaves some. Nor are volumes, which may be kept for the next cluster.
 */
const traces = [
  'admin.kubeconfig',
  'node.kubeconfig',
  'store-position',
  'cluster.json',
  'settings.json',
  'settings-files',
  'audit.log',
  'pki/secrets-keys.json',
  'pki/checkpoint.key',
  'pki/ca-retired.pub',
  'checkpoint',
  'history',
  'restic-cache',
  'kubelet/pods',
  'kubelet/local-path-volumes',
  'cni/networks',
  'logs/pods',
];

function hasContent(path: string): boolean {
  const status = statSync(path, { throwIfNoEntry: false });
  if (status === undefined) return false;
  return !status.isDirectory() || readdirSync(path).some((name) => name !== 'lost+found');
}

/** The entries of a data directory which show that a cluster has run from it. */
export const clusterTracesIn = (dataDir: string): string[] => traces.filter((name) => hasContent(join(dataDir, name)));
