// Commands that people type from habit, mostly kubectl's and k3s's, and the way to do the same with Balsa.

/** The kubectl commands that balsactl does not have. A user who types one is told to use kubectl. */
export const kubectlOnly: readonly string[] = [
  ...['alpha', 'api-resources', 'api-versions', 'auth', 'autoscale', 'cp', 'create', 'debug', 'diff', 'expose'],
  ...['kuberc', 'kustomize', 'patch', 'proxy', 'replace', 'set', 'taint', 'wait'],
  ...['certificate approve', 'certificate deny', 'config view', 'config current-context', 'config use'],
  ...['config use-context', 'config rename-context', 'config get-clusters', 'config get-contexts', 'config get-users'],
  ...['config set-cluster', 'config set-context', 'config set-credentials'],
  ...['config delete-cluster', 'config delete-context', 'config delete-user'],
];

const habits: readonly (readonly [typed: RegExp, hint: string])[] = [
  [/^(drain|cordon|uncordon) /, 'use balsactl node $1 <node>, or kubectl $1'],
  [/^(node (list|ls|get|status)|nodes) /, 'use balsactl get nodes'],
  [/^node (delete|rm) /, 'use balsactl node remove <node>'],
  [/^node (describe|label|annotate|edit|top) /, 'use balsactl $1 node'],
  [/^node taint /, 'use kubectl taint node <node>'],
  [/^((node|member) (add|join|create)|join) /, 'run balsactl token create, which prints the command for the new node'],
  [/^(pods?|deployments?|services?|svc|namespaces?|ns) /, 'use balsactl get $1'],
  [/^(list|ls|ps) /, 'use balsactl get <resource>, as in balsactl get pods'],
  [/^(cluster-info dump|inspect) /, 'use balsactl support-bundle'],
  [/^(cluster-info|info|health) /, 'use balsactl status'],
  [/^version /, "use balsactl --version for this program's version, and balsactl status -o json for the cluster's"],
  [/^options /, 'balsactl --help lists the options that all commands take'],
  [/^(dashboard|ui) /, 'use balsactl console'],
  [
    /^backups? /,
    "use balsactl snapshot save <file> for the cluster's objects and keys, and balsactl volume backup --all for the files of volumes",
  ],
  [
    /^(etcd-snapshot )?restore /,
    'use balsactl snapshot restore for the cluster, and balsactl volume restore <claim> for the files of a volume',
  ],
  [/^etcd-snapshot (list|ls) /, 'use balsactl snapshot list'],
  [
    /^(etcd-)?snapshot (delete|prune) /,
    'delete the file that balsactl snapshot list shows, or keep fewer with balsactl snapshot schedule --every 6h --keep 3',
  ],
  [/^etcd-snapshot /, 'use balsactl snapshot save <file>; balsactl snapshot --help has the rest'],
  [/^etcd /, 'use balsactl member list, or balsactl snapshot save <file>'],
  [
    /^cert(ificate|s)? (rotate|rotate-ca|renew) /,
    'certificates are renewed automatically; to replace them and the CAs now, use balsactl ca rotate',
  ],
  [
    /^(certificate|certs|cert check) /,
    "use balsactl cert list for the server's certificates, and kubectl certificate for signing requests",
  ],
  [
    /^secrets-encrypt (enable|prepare|reencrypt|rotate-keys) /,
    'use balsactl secrets-encrypt rotate, which does all the steps',
  ],
  [/^secrets-encrypt disable /, 'no command turns the encryption off; balsactl secrets-encrypt status shows its state'],
  [/^token generate /, 'use balsactl token create'],
  [/^token rotate /, 'use balsactl token create, and then balsactl token delete <id> for the old token'],
  [/^(check-config|sysinfo) /, 'use balsactl doctor'],
  [/^kubectl /, 'run kubectl itself; sudo balsactl kubeconfig gives it access to this cluster'],
  [/^(crictl|ctr) /, 'run $1 itself; for images, use balsactl image list or balsactl image import <file>'],
  [/^(server|agent) /, 'use balsactl install $1 for a service, or balsad $1 in the foreground'],
  [/^(leave|rejoin|crio-config) /, 'run balsad $1 on that node'],
  [/^(init|start|up) /, 'use balsactl install to start this node as a service, or balsad without a command'],
  [/^restart /, 'use systemctl restart balsad for this node, or balsactl rollout restart for a workload'],
  [/^(stop|killall) /, 'use systemctl stop balsad, which leaves the pods running, or balsad --stop-all'],
  [/^reset /, "use balsad --clean, which deletes this node's data and volumes"],
];

/**
 * Returns what to run instead of a command that does not exist. The hint does not quote the user's
 * arguments, because they may be secrets.
 */
export function habitHint(words: readonly string[]): string | undefined {
  const line = `${words.join(' ')} `;
  const ofKubectl = kubectlOnly.find((command) => line.startsWith(`${command} `));
  if (ofKubectl !== undefined) return `use kubectl ${ofKubectl}, with the same arguments`;
  for (const [typed, hint] of habits) {
    const match = typed.exec(line);
    if (match !== null) return hint.replaceAll('$1', match[1] ?? '');
  }
  return undefined;
}
