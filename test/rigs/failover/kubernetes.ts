import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { checkServerIdentity, type PeerCertificate } from 'node:tls';
import { createHttpsClient } from '../../../daemon/client/https-client.ts';
import { readKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import type { Scope } from '../../bench/common/clean-up.ts';
import { ControlPlane, kubernetesVersions, startKubernetes } from '../../bench/common/control-planes.ts';
import { prepareKubernetesNode, startKubeProxy } from '../../bench/common/kubernetes-node.ts';
import { startServer } from '../../bench/common/processes.ts';
import { shieldSysctls, type Testbed } from '../../bench/common/testbed.ts';
import { startKubelet, startRuntime } from '../../bench/node/kubelet.ts';
import { makeCgroups } from '../../harness/own-cgroups.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { programPath } from '../differential/programs.ts';
import { writeImage } from './application.ts';
import { type Cluster, timeoutMs } from './cluster.ts';
import { startTraefik } from './traefik.ts';

export const timers = {
  default: { apiserver: [], controllerManager: [], kubelet: {} },
  /** A node is NotReady after five missed heartbeats of 4 s, and its pods are evicted 10 s later. */
  tuned: {
    apiserver: ['--default-not-ready-toleration-seconds=10', '--default-unreachable-toleration-seconds=10'],
    controllerManager: ['--node-monitor-period=2s', '--node-monitor-grace-period=20s'],
    kubelet: { nodeLeaseDurationSeconds: 16, nodeStatusUpdateFrequency: '4s' },
  },
};

/** Call it while the host's network is in reach. */
export function fetchKubernetes(): void {
  kubernetesVersions();
  prepareKubernetesNode();
}

/** Runs in the network of a node, so that it shares the faults of that node's link. It ends with the node. */
class ControlPlaneOnNode extends ControlPlane {
  readonly #node: TestNode;

  constructor(node: TestNode) {
    super(node.dataDir);
    this.#node = node;
  }

  override async start(program: string, args: readonly string[]): Promise<void> {
    await startServer(...this.#node.namespace.enter([program, ...args]), this.#node.directory, basename(program));
  }

  override kubectl(command: string): Promise<string> {
    return this.#node.kubectl(command.split(' '), { program: programPath('kubectl'), timeout: timeoutMs });
  }
}

/** Starts a control plane on the first node. Each node gets the kubelet, kube-proxy, and routes to the others' pods. */
export async function startUpstream(
  scope: Scope,
  { wires }: Testbed,
  nodes: readonly TestNode[],
  timing: keyof typeof timers,
  proxyMode = 'iptables',
): Promise<Cluster> {
  // Each program waits for the exit of this process.
  process.setMaxListeners(30);
  shieldSysctls(scope);
  const plane = new ControlPlaneOnNode(nodes[0]!);
  await startKubernetes(plane, timers[timing]);
  const apiUrl = `https://${nodes[0]!.namespace.address}:6443`;
  const tls = {
    ...readKubeconfig(plane.kubeconfig),
    checkServerIdentity: (_: string, certificate: PeerCertificate) => checkServerIdentity('127.0.0.1', certificate),
  };
  const connect = () => createHttpsClient({ servers: [apiUrl], tls });

  const config = JSON.parse(readFileSync(plane.kubeconfig, 'utf8'));
  const fromNodes = { server: apiUrl, 'tls-server-name': '127.0.0.1' };
  Object.assign(config.clusters[0].cluster, fromNodes);
  const server = { client: connect(), kubeconfig: plane.file('nodes.kubeconfig', JSON.stringify(config)) };
  scope.teardown(() => server.client.close());

  const layoutOf = (node: TestNode) => ({
    root: join(node.dataDir, 'containerd'),
    state: join(node.runDir, 'containerd'),
    socket: join(node.runDir, 'containerd.sock'),
    ipamDir: join(node.runDir, 'ipam'),
    podCidr: `10.244.${nodes.indexOf(node)}.0/24`,
  });
  const kubeletPids = new Map<TestNode, number>();

  async function startDaemon(node: TestNode): Promise<void> {
    // A kubelet removes the cgroups and logs of pods that it does not know.
    const own = { cgroupRoot: `/${node.name}`, podLogsDir: join(node.dataDir, 'logs') };
    const settings = { ...own, ...timers[timing].kubelet, localStorageCapacityIsolation: false };
    const { pid } = await startKubelet(node, server, layoutOf(node).socket, settings, ['--housekeeping-interval=1m']);
    kubeletPids.set(node, pid);
  }

  async function boot(node: TestNode): Promise<void> {
    await node.namespace.exec(['sysctl', '--write', 'net.ipv4.ip_forward=1']);
    for (const other of nodes.filter((other) => other !== node))
      await node.namespace.exec(['ip', 'route', 'add', layoutOf(other).podCidr, 'via', other.namespace.address]);
    const socket = await startRuntime(node, [], 'runc', layoutOf(node));
    const images = dirname(await writeImage(node));
    for (const archive of readdirSync(images))
      await node.namespace.exec(['ctr', '-n=k8s.io', `--address=${socket}`, 'images', 'import', join(images, archive)]);
    await startDaemon(node);
    await startKubeProxy(node, server, { mode: proxyMode, nftables: {} });
  }

  for (const { name } of nodes) makeCgroups(name);
  await Promise.all(nodes.map(boot));
  await startTraefik(nodes[0]!, 80);
  return {
    wires,
    nodes,
    entries: nodes.slice(0, 1),
    poolAddresses: [],
    hasDns: false,
    nodesWith: (role) => (role === 'agent' ? nodes.slice(1) : []),
    connect,
    boot,
    startDaemon,
    daemonPid: (node) => kubeletPids.get(node)!,
    drain: (node) => plane.kubectl(`drain ${node.name} --ignore-daemonsets`),
  };
}
