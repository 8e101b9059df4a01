// Lists the commands that migrate a k3s cluster to Balsa on the same machines, node by node.
import { isNodeReady } from '../../../daemon/apimachinery/conditions.ts';
import { keyOf } from '../../../daemon/apimachinery/object-key.ts';
import type { Node } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes, pods, services } from '../../../daemon/apimachinery/types/resources.ts';
import { httpsUrl } from '../../../daemon/lib/host-port.ts';
import { parseIp } from '../../../daemon/lib/ip.ts';
import { isServer, k3sArgsOf, k3sValuesOf } from '../export/settings.ts';
import { type ClusterExport, objectsOf } from '../export-file.ts';
import { tlsSanFlags } from './certificate-names.ts';

export interface PlanStep {
  readonly what: string;
  /** The commands are run on each of these nodes, one after the other. */
  readonly nodes: readonly string[];
  /** Shell commands. The user fills in the placeholders in angle brackets. */
  readonly commands: readonly string[];
}

/** A shell expression that lists k3s's units. The name is not fixed, because Ansible roles use their own, such as k3s-node. */
const k3sUnits = "$(systemctl list-unit-files --no-legend 'k3s*.service' | cut -d' ' -f1)";
const importCommand = 'sudo balsactl migrate import cluster.export';

/**
 * Returns the node's `--server` URL. The node reports its flags itself and could inject shell code into the printed
 * commands, so only a plain URL is accepted.
 */
const serverUrlOf = (node: Node): string | undefined =>
  /^(https:\/\/([\w.-]+|\[[\da-f:]+\])(:\d+)?)\/?$/i.exec(k3sValuesOf(node, 'server', 's').at(-1) ?? '')?.[1];

function apiUrlOf(server: Node): string {
  const found = server.status?.addresses?.find(({ type, address }) => type === 'InternalIP' && parseIp(address));
  const port = Number(k3sValuesOf(server, 'https-listen-port').at(-1)) || 6443;
  return httpsUrl(found?.address ?? "<the first server's address>", port);
}

/**
 * Whether pods, such as kube-vip's, may provide the API server's address. Agents cannot join through such an address:
 * those pods run only after the import, and the import needs the nodes to have joined.
 */
function mayPodsHoldAddress(exported: ClusterExport): boolean {
  const isApi = ({ port, targetPort }: { port: number; targetPort?: unknown }): boolean =>
    [port, targetPort].includes(6443);
  return (
    objectsOf(exported, pods).some(
      ({ spec }) =>
        spec.hostNetwork &&
        spec.containers.some(({ image = '' }) => /kube-vip|keepalived|kube-karp|haproxy/.test(image)),
    ) || objectsOf(exported, services).some(({ spec }) => spec.type === 'LoadBalancer' && spec.ports?.some(isApi))
  );
}

/** Sorts the servers so that the first is Ready and, if possible, the one that created the old cluster. */
function inOrder(servers: readonly Node[]): Node[] {
  const rank = (node: Node): string =>
    [
      !isNodeReady(node),
      serverUrlOf(node) !== undefined,
      !k3sArgsOf(node).includes('--cluster-init'),
      node.metadata.creationTimestamp,
    ].join();
  return servers.toSorted((one, other) => rank(one).localeCompare(rank(other)));
}

/** Returns an empty datastore flag, which overrides k3s's value, so that the servers use the built-in store. */
const withoutDatastore = (server: Node): string =>
  k3sValuesOf(server, 'datastore-endpoint').length > 0 ? ' --datastore-endpoint=' : '';

function joinSteps(
  role: string,
  first: Node,
  joining: readonly Node[],
  destinationOf: (node: Node) => string,
): PlanStep[] {
  if (joining.length === 0) return [];
  const commandFor = (node: Node): string =>
    `sudo balsactl install ${role} --server ${destinationOf(node)} --token <${role} token>${withoutDatastore(node)}`;
  return [
    {
      what: `Print the <${role} token>`,
      nodes: [keyOf(first)],
      commands: [`sudo balsactl token create --role ${role}`],
    },
    ...[...Map.groupBy(joining, commandFor)].map(([command, alike]) => ({
      what: `Join as ${role}`,
      nodes: alike.map(keyOf),
      commands: [command],
    })),
  ];
}

/** A placeholder for the servers that run with disable-agent, which have no Node object. */
const unlistedServer: Node = { metadata: { name: '<a server>' } } as Node;

/** Returns the steps that migrate the nodes. Empty unless the old cluster is k3s. */
export function nodePlanOf(exported: ClusterExport): PlanStep[] {
  if (exported.source.distribution !== 'k3s') return [];
  const all = objectsOf(exported, nodes);
  const [first = unlistedServer, ...listed] = inOrder(all.filter(isServer));
  const servers = first === unlistedServer ? [{ ...first, metadata: { name: '<each other server>' } }] : listed;
  const agents = all.filter((node) => !isServer(node));
  const others = [...servers, ...agents].map(keyOf);
  const onFirst = (what: string, ...commands: string[]): PlanStep => ({ what, nodes: [keyOf(first)], commands });
  const isHeld = mayPodsHoldAddress(exported);
  return [
    onFirst('Export', 'sudo balsactl migrate export cluster.export'),
    {
      what: 'Stop k3s and its pods. Where k3s-killall.sh is missing, reboot instead',
      nodes: [keyOf(first), ...others],
      commands: [`sudo systemctl disable --now ${k3sUnits}`, 'sudo k3s-killall.sh'],
    },
    onFirst(
      'Start the first server, which joins no other',
      `sudo balsactl install server --server=${withoutDatastore(first)}${tlsSanFlags(first, true, all)}`,
    ),
    ...joinSteps('server', first, servers, (server) => apiUrlOf(first) + tlsSanFlags(server, false, all)),
    ...joinSteps('agent', first, agents, (agent) => (isHeld ? undefined : serverUrlOf(agent)) ?? apiUrlOf(first)),
    ...(others.length === 0
      ? [onFirst('Import, and compare the clusters', `${importCommand} --wait`, 'sudo balsactl status')]
      : [
          onFirst(
            'Import. It exits with 1 while volumes or webhooks wait for the next step',
            `${importCommand} --timeout 1s`,
          ),
          {
            what: `Copy volumes and images. It exits with 1 while a later node's volume waits. <admin.kubeconfig> is a copy of /var/lib/balsa/admin.kubeconfig of ${keyOf(first)}; delete the copy afterwards`,
            nodes: others,
            commands: ['sudo balsactl --kubeconfig <admin.kubeconfig> migrate volumes'],
          },
          onFirst('Wait for the pods, and compare the clusters', `${importCommand} --wait`, 'sudo balsactl status'),
        ]),
  ];
}
