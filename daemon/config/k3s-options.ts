// What the error for an unknown option says if k3s has that option. docs/guide/k3s.md has the same table.
import type { Command } from 'commander';

const unwrapped = "give the option itself, under upstream's name, if balsad --help lists it";

/** By the name of k3s's flag, which is also its key in config.yaml. */
export const k3sOptions: ReadonlyMap<string, string> = new Map([
  ['server', 'run the command that balsactl token create prints'],
  ['agent-token', 'use --token-file for agents, and --server-token-file for servers'],
  ['agent-token-file', 'use --token-file for agents, and --server-token-file for servers'],
  ['disable-agent', 'use --role server'],
  ['cluster-init', 'leave it out: any cluster can get more servers'],
  ['cluster-cidr', 'use --pod-cidr'],
  ['service-node-port-range', 'use --node-port-range'],
  ['https-listen-port', 'use --api-port'],
  [
    'default-local-storage-path',
    'create a default StorageClass with the provisioner balsa.io/local-path and the parameter "path"',
  ],
  ['datastore-endpoint', 'use --store-endpoints, for etcd only'],
  ['disable-cloud-controller', "use --cloud-provider external to run a cloud's own controller"],
  ['disable-kube-proxy', 'use --disable proxy'],
  ['disable-network-policy', 'use --disable network-policy'],
  ['flannel-backend', 'use --disable network for "none", or --network-encryption wireguard for "wireguard-native"'],
  ['secrets-encryption', 'leave it out: a new cluster encrypts Secrets'],
  ['write-kubeconfig', 'run sudo balsactl kubeconfig'],
  ['write-kubeconfig-mode', 'run sudo balsactl kubeconfig'],
  ['etcd-snapshot-schedule-cron', 'run balsactl snapshot schedule with --every'],
  ['etcd-snapshot-retention', 'run balsactl snapshot schedule with --keep'],
  ['etcd-snapshot-dir', 'run balsactl snapshot schedule with --directory'],
  ['etcd-s3', 'leave it out, and set --etcd-s3-endpoint and --etcd-s3-bucket'],
  ['etcd-s3-access-key', 'use --etcd-s3-credentials-file'],
  ['etcd-s3-secret-key', 'use --etcd-s3-credentials-file'],
  ['etcd-s3-insecure', 'give --etcd-s3-endpoint an http:// URL'],
  ['kubelet-arg', unwrapped],
  ['kube-apiserver-arg', unwrapped],
  ['kube-controller-manager-arg', unwrapped],
]);

/** Returns the text to append to "unknown option", or '' if the table lacks `name`. */
export function k3sAdvice(name: string): string {
  const advice = k3sOptions.get(name);
  return advice === undefined ? '' : `: it is an option of k3s. In Balsa, ${advice}`;
}

/** Replaces commander's guess at a similar flag. The flag's value is left out, since it may be a secret. */
export function explainK3sFlags(command: Command): Command {
  return command.configureOutput({
    outputError(message, write) {
      const [, name = ''] = /^error: unknown option '--([\w-]+)['=]/.exec(message) ?? [];
      const advice = k3sAdvice(name);
      write(advice === '' ? message : `error: unknown option '--${name}'${advice}\n`);
    },
  });
}
