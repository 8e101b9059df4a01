import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { nodes } from '../../../../../daemon/apimachinery/types/resources.ts';
import { imagesDirectory, localImages, pauseImage } from '../../../../../daemon/kubelet/images/local-images.ts';
import { renderContainerdConfig } from '../../../../../daemon/kubelet/runtime/containerd/config.ts';
import { eventually, eventuallySucceeds } from '../../../../../daemon/lib/testing/eventually.ts';
import { cniConfig } from '../../../../../daemon/network/cni-config.ts';
import { startKubernetes } from '../../source/control-plane.ts';
import type { Server } from '../../source/controllers.ts';
import { writeWithDirectory } from '../../source/credentials.ts';
import { listFlag, ownArgs, ownFlag } from '../../source/flags.ts';
import * as k3s from '../../source/layout.ts';
import { markNode } from '../../source/node-marks.ts';

export const timeoutMs = 600_000;
const agentDir = `${k3s.dataDir}/agent`;
const cniConfDir = `${agentDir}/etc/cni/net.d`;
/** k3s-killall.sh knows the shims by this path. */
const binDir = '/var/lib/rancher/k3s/data/current/bin';

const run = (program: string, ...args: string[]) => execFileSync(program, args, { stdio: 'pipe' });

async function startContainerd(server: Server): Promise<void> {
  const cniBinDir = process.env['BALSA_CNI_BIN_DIR'];
  const isNew = mkdirSync(binDir, { recursive: true }) !== undefined;
  if (isNew) run('cp', `${cniBinDir}/../bin/containerd-shim-runc-v2`, binDir);
  const config = renderContainerdConfig({
    root: `${agentDir}/containerd`,
    state: `${k3s.runDir}/containerd`,
    socket: k3s.containerdSocket,
    sandboxImage: pauseImage,
    cniConfDir,
    cniBinDir,
    hostNetnsDirectory: true,
    snapshotter: 'overlayfs',
    systemdCgroup: false,
    restrictOomScoreAdj: true,
    registryConfigDirs: [],
    runtimeHandlers: [],
  });
  const file = `${agentDir}/etc/containerd/config.toml`;
  writeWithDirectory(
    file,
    config.replace(/^.*runtime_type.*$/m, `$&\nruntime_path = "${binDir}/containerd-shim-runc-v2"`),
  );
  await server.start('containerd', ['containerd', `--config=${file}`]);
  await eventuallySucceeds('containerd answers', () => run('k3s', 'ctr', 'version'), timeoutMs);
  const ofUsers = existsSync(k3s.imagesDir) ? readdirSync(k3s.imagesDir).filter((name) => name.endsWith('.tar')) : [];
  const archives = [
    ...localImages(imagesDirectory()).map(({ archive }) => archive),
    ...ofUsers.map((name) => `${k3s.imagesDir}/${name}`),
  ];
  if (isNew) for (const archive of archives) run('k3s', 'ctr', 'images', 'import', archive);
}

/** Starts containerd, the kubelet and kube-proxy. Resolves when the Node has k3s's marks, and a pod network. */
export async function startAgent(server: Server): Promise<void> {
  const { client, name, address, directory } = server;
  await startContainerd(server);
  const common = { kubeconfig: k3s.directKubeconfig, 'hostname-override': name, 'oom-score-adj': 0 };
  const taints = listFlag(ownArgs, 'node-taint');
  mkdirSync(`${agentDir}/pod-manifests`, { recursive: true });
  await startKubernetes(server, 'kubelet', {
    ...common,
    ...(taints.length > 0 && { 'register-with-taints': taints }),
    'node-labels': listFlag(ownArgs, 'node-label'),
    'node-ip': ownFlag('node-ip') ?? address,
    'provider-id': `k3s://${name}`,
    'container-runtime-endpoint': `unix://${k3s.containerdSocket}`,
    'pod-manifest-path': `${agentDir}/pod-manifests`,
    'cluster-dns': k3s.clusterDns,
    'cert-dir': directory,
    'fail-swap-on': false,
    'eviction-hard': 'memory.available<100Mi',
    'image-gc-high-threshold': 100,
    'housekeeping-interval': '1m',
    'local-storage-capacity-isolation': false,
  });
  await startKubernetes(server, 'kube-proxy', { ...common, 'cluster-cidr': k3s.podCidr, 'conntrack-max-per-core': 0 });
  const podCidrs = await eventually(
    'the Node has a range',
    async () => (await client.get(nodes, { name })).spec.podCIDRs,
    timeoutMs,
  );
  await markNode(server, ownArgs, process.env);
  writeFileSync('/proc/sys/net/ipv4/ip_forward', '1');
  const network = cniConfig({ confDir: cniConfDir, ipamDir: '/var/lib/cni/networks', podCidrs, mtu: 1450 });
  writeWithDirectory(`${cniConfDir}/10-flannel.conflist`, JSON.stringify({ ...network, name: 'cbr0' }));
}

/** Routes to the other nodes' pods, in place of flannel. k3s-killall.sh knows the routes by their protocol. */
export async function routeToNodes({ client, name, applied }: Server): Promise<void> {
  for (const { metadata, spec } of (await client.list(nodes, { resourceVersion: '0' })).items) {
    const address = metadata.annotations?.['k3s.io/internal-ip'];
    if (metadata.name === name || applied.get(spec.podCIDR) === address) continue;
    run('ip', 'route', 'replace', spec.podCIDR, 'via', address, 'proto', '99');
    applied.set(spec.podCIDR, address);
  }
}
