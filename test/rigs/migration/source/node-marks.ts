import { configmaps, nodes } from '../../../../daemon/apimachinery/types/resources.ts';
import type { Server } from './controllers.ts';
import { splitFlags } from './flags.ts';
import { applyObjects } from './object-set.ts';

const secretName = /^(-t|(--|K3S_)((agent.)?token|cluster.secret|datastore.endpoint|etcd-s3-(access|secret)-key))$/i;
const redacted = (name: string, value: string): string => (secretName.test(name) ? '********' : value);

/** Marks the Node as k3s, its flannel and its cloud controller do. `args` begin with the role. */
export async function markNode(
  { client, name, address }: Server,
  args: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<void> {
  const words = splitFlags(args);
  const variables = Object.keys(env).filter((key) => key.startsWith('K3S_'));
  const mark = (fieldManager: string, metadata: object) =>
    client.patch(nodes, { name }, { metadata }, { type: 'strategic', fieldManager });
  await mark('k3s', {
    labels: { 'beta.kubernetes.io/instance-type': 'k3s', 'node.kubernetes.io/instance-type': 'k3s' },
    annotations: {
      'alpha.kubernetes.io/provided-node-ip': address,
      'flannel.alpha.coreos.com/backend-data': '{"VNI":1,"VtepMAC":"02:00:00:00:00:01"}',
      'flannel.alpha.coreos.com/backend-type': 'vxlan',
      'flannel.alpha.coreos.com/kube-subnet-manager': 'true',
      'flannel.alpha.coreos.com/public-ip': address,
      'k3s.io/hostname': name,
      'k3s.io/internal-ip': address,
      'k3s.io/node-args': JSON.stringify(words.map((word, index) => redacted(words[index - 1] ?? '', word))),
      'k3s.io/node-config-hash': `${'A'.repeat(52)}====`,
      'k3s.io/node-env': JSON.stringify(Object.fromEntries(variables.map((key) => [key, redacted(key, env[key])]))),
    },
  });
  const supervisor = `k3s-supervisor@${name}`;
  await mark(supervisor, { finalizers: ['wrangler.cattle.io/node'] });
  await applyObjects(client, supervisor, [
    {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: `${name}.node-password.k3s`, namespace: 'kube-system' },
      type: 'k3s.cattle.io/node-password',
      immutable: true,
      stringData: { hash: 'stand-in' },
    },
  ]);
  if (args[0] !== 'server') return;
  await mark(supervisor, { labels: { 'node-role.kubernetes.io/control-plane': 'true' } });
  if ([...words, ...variables].some((word) => /^(--cluster-init|--server|K3S_CLUSTER_INIT|K3S_URL)$/.test(word)))
    await mark(supervisor, {
      finalizers: ['wrangler.cattle.io/managed-etcd-controller'],
      labels: { 'node-role.kubernetes.io/etcd': 'true' },
      annotations: { 'etcd.k3s.cattle.io/node-address': address, 'etcd.k3s.cattle.io/node-name': `${name}-0a1b2c3d` },
    });
}

/** Lists the nodes in CoreDNS's ConfigMap. */
export async function writeNodeHosts({ client, name, disabled, applied }: Server): Promise<void> {
  const NodeHosts = (await client.list(nodes, { labelSelector: 'node.kubernetes.io/instance-type' })).items
    .map(({ metadata }) => `${metadata.annotations['k3s.io/internal-ip']} ${metadata.name}\n`)
    .join('');
  if (disabled.includes('coredns') || applied.get('NodeHosts') === NodeHosts) return;
  const options = { type: 'merge', fieldManager: `k3s-supervisor@${name}` } as const;
  await client.patch(configmaps, { namespace: 'kube-system', name: 'coredns' }, { data: { NodeHosts } }, options);
  applied.set('NodeHosts', NodeHosts);
}
