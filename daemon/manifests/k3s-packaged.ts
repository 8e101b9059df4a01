// k3s writes its own add-ons into its manifests directory, beside the user's files. Balsa has those parts built in.
import { readFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { FoundFile } from '../lib/watched-directory.ts';

/** A file of one of these names that has this text shows that its directory is k3s's. */
const signatures: ReadonlyMap<string, string> = new Map([
  ['ccm.yaml', 'name: k3s-cloud-controller-manager'],
  ['rolebindings.yaml', 'name: kube-apiserver-kubelet-admin'],
]);

/** k3s overwrites these at each start, so none is a user's. Its runtimes.yaml can be applied as it is. */
const packaged = [
  ...signatures.keys(),
  'coredns.yaml',
  'gateway-api-crd.yaml',
  'local-storage.yaml',
  'traefik.yaml',
  ...[
    'aggregated-metrics-reader',
    'auth-delegator',
    'auth-reader',
    'metrics-apiservice',
    'metrics-server-deployment',
    'metrics-server-service',
    'resource-reader',
  ].map((name) => `metrics-server/${name}.yaml`),
];

/** Returns the names of those files that k3s has written. Rejects if it cannot tell. */
export async function k3sPackagedFiles(files: readonly FoundFile[]): Promise<string[]> {
  const names = new Set<string>();
  for (const { name, path } of files) {
    const signature = signatures.get(basename(name));
    if (signature !== undefined && (await readFile(path, 'utf8')).includes(signature))
      for (const file of packaged) names.add(join(dirname(name), file));
  }
  return files.map(({ name }) => name).filter((name) => names.has(name));
}
