import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { defaultCniBinDir } from '../../../daemon/config/cni-bin-dir.ts';
import { cgroupMount } from '../../../daemon/host/cgroup-names.ts';
import {
  imagesDirectory,
  importLocalImages,
  type LocalImage,
  localImages,
  pauseImage,
} from '../../../daemon/kubelet/images/local-images.ts';
import {
  hasCgroup2,
  lacksCapSysResource,
  renderContainerdConfig,
  usesSystemdCgroups,
} from '../../../daemon/kubelet/runtime/containerd/config.ts';
import { chooseRuntimes } from '../../../daemon/kubelet/runtime/containerd/default-runtime.ts';
import { connectRuntime } from '../../../daemon/kubelet/runtime/cri.ts';
import { eventually } from '../../../daemon/lib/testing/eventually.ts';
import { writeCniConfig } from '../../../daemon/network/cni-config.ts';
import { otherRuntime } from '../../harness/other-runtime.ts';
import { destroyCgroups } from '../../harness/own-cgroups.ts';
import type { TestNode } from '../../harness/test-node.ts';
import { programPath } from '../../rigs/differential/programs.ts';
import type { Scope } from '../common/clean-up.ts';
import { noRateLimit, startKubeProxy, startOn } from '../common/kubernetes-node.ts';
import type { ServerProcess } from '../common/processes.ts';
import type { Server } from '../common/testbed.ts';

const cgroupRoot = `/balsa-bench-${randomUUID().slice(0, 8)}`;

const subdirectories = (path: string): string[] =>
  readdirSync(path, { withFileTypes: true })
    .filter((entry) => entry.isDirectory())
    .map((entry) => join(path, entry.name));

/** Makes the cgroup that the kubelet keeps its pods in. Call it before the host is made, so that it is removed after it. */
export function createCgroupRoot(scope: Scope): void {
  for (const hierarchy of hasCgroup2() ? [cgroupMount] : subdirectories(cgroupMount)) {
    const path = join(hierarchy, cgroupRoot);
    mkdirSync(path);
    // A killed process leaves its cgroup a moment later.
    scope.teardown(() => destroyCgroups([path].filter(existsSync)));
  }
}

interface RuntimeLayout {
  readonly root: string;
  readonly state: string;
  readonly socket: string;
  readonly ipamDir: string;
  readonly podCidr: string;
}

export const ownLayout = (host: TestNode): RuntimeLayout => ({
  root: join(host.directory, 'containerd'),
  state: join(host.runDir, 'containerd'),
  socket: join(host.runDir, 'containerd.sock'),
  ipamDir: join(host.directory, 'ipam'),
  podCidr: '10.244.0.0/24',
});

/** Starts containerd with the OCI runtime `wanted`, or `otherRuntime`, with the stock CNI plugins, Balsa's images and `moreImages`. Returns its socket. */
export async function startRuntime(
  host: TestNode,
  moreImages: readonly LocalImage[] = [],
  wanted = 'runc',
  { root, state, socket, ipamDir, podCidr } = ownLayout(host),
): Promise<string> {
  const cniConfDir = join(host.directory, 'cni');
  await writeCniConfig({ confDir: cniConfDir, ipamDir, podCidrs: [podCidr], mtu: 1450 });
  const cniBinDir = process.env['BALSA_CNI_BIN_DIR'] ?? defaultCniBinDir();
  const images = [...localImages(imagesDirectory()), ...moreImages];
  if (otherRuntime !== undefined) {
    const other = await host.startOtherRuntime({ cniConfDir, cniBinDir });
    await other.importImages(images);
    return other.socket;
  }
  const logger = pino({ level: 'silent' });
  const places = { path: process.env['PATH'] ?? '', directory: host.directory, stateDir: host.runDir };
  const runtimes = await chooseRuntimes({ wanted, dropIns: {}, ...places, logger });
  const config = renderContainerdConfig({
    root,
    state,
    socket,
    sandboxImage: pauseImage,
    cniConfDir,
    cniBinDir,
    snapshotter: 'overlayfs',
    systemdCgroup: false,
    restrictOomScoreAdj: lacksCapSysResource(),
    registryConfigDirs: [],
    ...runtimes,
  });
  await startOn(host, 'containerd', config);
  using runtime = connectRuntime(`unix://${socket}`);
  await eventually('containerd answers', () => runtime.status());
  await importLocalImages({ runtime, socket, images, logger });
  return socket;
}

/** Starts the kubelet on the containerd at `socket`, and resolves when its node is Ready. `settings` go into its configuration, and `flags` win over the others. */
export async function startKubelet(
  host: TestNode,
  server: Pick<Server, 'client' | 'kubeconfig'>,
  socket: string,
  settings: object = {},
  flags: readonly string[] = [],
  program = programPath('kubelet'),
): Promise<ServerProcess> {
  const config = {
    apiVersion: 'kubelet.config.k8s.io/v1beta1',
    kind: 'KubeletConfiguration',
    containerRuntimeEndpoint: `unix://${socket}`,
    // It takes the cgroup driver from the runtime, and would look for a slice.
    cgroupRoot: otherRuntime !== undefined && usesSystemdCgroups() ? '/' : cgroupRoot,
    cgroupDriver: 'cgroupfs',
    clusterDNS: ['10.96.0.10'],
    clusterDomain: 'cluster.local',
    kubeAPIQPS: noRateLimit,
    kubeAPIBurst: noRateLimit,
    volumePluginDir: join(host.dataDir, 'flex'),
    oomScoreAdj: 0,
    failSwapOn: false,
    failCgroupV1: false,
    // On a full disk it would evict the pods or delete their image.
    evictionHard: { 'memory.available': '100Mi' },
    imageGCHighThresholdPercent: 100,
    ...settings,
  };
  const kubelet = await startOn(
    host,
    program,
    JSON.stringify(config),
    `--kubeconfig=${server.kubeconfig}`,
    `--hostname-override=${host.name}`,
    `--node-ip=${host.namespace.address}`,
    `--root-dir=${host.dataDir}/kubelet`,
    `--cert-dir=${host.dataDir}/pki`,
    ...(otherRuntime === undefined ? [`--containerd=${socket}`] : []),
    ...flags,
  );
  await eventually("the kubelet's node is Ready", async () => {
    const { status } = await server.client.get(nodes, { name: host.name });
    return status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True');
  }).catch((error: Error) => {
    throw new Error(`${error.message}\n${kubelet.tail()}`);
  });
  return kubelet;
}

/** Starts containerd, the kubelet and kube-proxy, and resolves when their node is Ready. */
export async function startKubernetesNode(host: TestNode, server: Server): Promise<void> {
  await startKubelet(host, server, await startRuntime(host));
  await startKubeProxy(host, server);
}
