import { existsSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ApiClient } from '../../../../daemon/client/api-client.ts';
import { startKubeProxy } from '../../../bench/common/kubernetes-node.ts';
import { procFile } from '../../../bench/common/processes.ts';
import { startKubelet, startRuntime } from '../../../bench/node/kubelet.ts';
import { killProcesses } from '../../../harness/commands.ts';
import { unmountBelow } from '../../../harness/namespace.ts';
import { allProcesses, withDescendants } from '../../../harness/processes.ts';
import { eventually, type TestNode } from '../../../harness/test-node.ts';
import { programOfAnyRelease } from '../../differential/programs.ts';
import * as k3s from './layout.ts';

const socket = k3s.containerdSocket;

/** Starts containerd, with Balsa's images and those of k3s's directory for them. */
export async function startContainerd(host: TestNode): Promise<void> {
  await startRuntime(host, [], 'runc', {
    root: `${k3s.dataDir}/agent/containerd`,
    state: `${k3s.runDir}/containerd`,
    socket,
    ipamDir: '/var/lib/cni/networks',
    podCidr: k3s.nodePodCidr,
  });
  for (const name of existsSync(k3s.imagesDir) ? readdirSync(k3s.imagesDir) : []) {
    const command = ['ctr', '--namespace=k8s.io', `--address=${socket}`, 'images', 'import', join(k3s.imagesDir, name)];
    await host.namespace.exec(command, { timeout: 600_000 });
  }
}

/** Starts the kubelet and kube-proxy. */
export async function startAgent(host: TestNode, client: ApiClient): Promise<void> {
  const server = { client, kubeconfig: k3s.directKubeconfig };
  const { name } = host.namespace;
  const masquerade = `-t nat -A POSTROUTING -s ${k3s.podCidr} ! -d ${k3s.podCidr} -m comment --comment flanneld -j MASQUERADE`;
  await host.namespace.exec(['iptables', ...masquerade.split(' ')]);
  await startKubeProxy(host, server, { mode: 'iptables', clusterCIDR: k3s.podCidr }, programOfAnyRelease('kube-proxy'));
  const settings = {
    clusterDNS: [k3s.clusterDns],
    authentication: { x509: { clientCAFile: `${k3s.tlsDir}/server-ca.crt` } },
  };
  const flags = [`--root-dir=${k3s.kubeletDir}`, `--provider-id=k3s://${name}`];
  await startKubelet(host, server, socket, settings, flags, programOfAnyRelease('kubelet'));
}

/** Does to the node what `k3s-killall.sh` does: its pods get no time to end. */
export async function killNode(host: TestNode): Promise<void> {
  const isShim = (pid: number) => /containerd-shim.*\0\/run\/k3s\//.test(procFile(pid, 'cmdline') ?? '');
  await eventually("the node's processes have ended", () => {
    const running = withDescendants([...host.ownProcesses(), ...allProcesses().filter(isShim)]);
    killProcesses(running);
    return running.length === 0;
  });
  for (const directory of [k3s.runDir, `${k3s.kubeletDir}/pods`, `${k3s.kubeletDir}/plugins`]) unmountBelow(directory);
  for (const name of readdirSync('/run/netns'))
    if (name.startsWith('cni-')) await host.namespace.exec(['ip', 'netns', 'delete', name]);
  rmSync('/var/lib/cni', { recursive: true, force: true });
  await host.namespace.exec(['sh', '-ec', 'iptables-save | grep -v -e KUBE- -e CNI- -e flannel | iptables-restore']);
}
