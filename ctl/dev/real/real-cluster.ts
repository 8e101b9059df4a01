import { existsSync } from 'node:fs';
import { join } from 'node:path';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { readKubeconfig, writeKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import { pollUntil } from '../../../daemon/lib/retry.ts';
import { apiOf } from '../../client/api-client.ts';
import { connect } from '../../client/connection.ts';
import type { ClusterState, Shape } from '../state.ts';
import { hasProcesses, removeCgroups } from './cgroups.ts';
import { createNetwork, hostForwards, removeNetwork } from './network.ts';
import { adminKubeconfigOf, nodeName, startNode } from './node.ts';

async function joinOptions(kubeconfig: string): Promise<NodeJS.ProcessEnv> {
  using client = connect({ kubeconfig });
  const request = { role: 'agent', ttlSeconds: 3600n, description: 'balsactl dev up' };
  const { address, token } = await client.createToken(request);
  return { BALSA_JOIN: address, BALSA_TOKEN: token };
}

/** Pods are refused until the controllers have created their ServiceAccount. */
async function waitForDefaultAccount(kubeconfig: string, signal: AbortSignal): Promise<void> {
  using client = connect({ kubeconfig });
  const hasAccount = async (): Promise<boolean> =>
    (await apiOf(client).items(resources.serviceaccounts, { namespace: 'default' })).length > 0;
  await pollUntil(hasAccount, { intervalMs: 100, signal });
}

/** One server and its agents, each a balsad with its own containerd. All their processes are in the cluster's cgroup. */
export const realCluster = {
  async start(state: ClusterState, { nodes, disable }: Shape, signal: AbortSignal): Promise<string> {
    const network = await createNetwork(state);
    await startNode(state, network, 1, { BALSA_DISABLE: disable?.join() }, signal);
    const kubeconfig = adminKubeconfigOf(state);
    const options = nodes > 1 ? await joinOptions(kubeconfig) : {};
    const failed = new AbortController();
    const either = AbortSignal.any([signal, failed.signal]);
    const agents = Array.from({ length: nodes - 1 }, (_, index) =>
      startNode(state, network, index + 2, options, either),
    );
    await Promise.all(agents).finally(() => failed.abort());
    if (!disable?.includes('controllers')) await waitForDefaultAccount(kubeconfig, signal);
    if (!hostForwards())
      process.stderr.write(
        'hint: the nodes reach only this host, since net.ipv4.ip_forward is 0; load images with balsactl image import\n',
      );
    const name = `balsa-${state.name}`;
    return writeKubeconfig(name, `${name}-admin`, readKubeconfig(kubeconfig));
  },
  isRunning: (state: ClusterState): boolean => hasProcesses(join(state.id, nodeName(1))),
  /** Mounts, namespaces and the nodes' links end with their processes. */
  async stop(state: ClusterState): Promise<void> {
    try {
      // A simulated cluster's host may have no iptables.
      if (existsSync(join(state.directory, 'switch.log')) || hasProcesses(state.id)) removeNetwork(state);
    } finally {
      await removeCgroups(state.id);
    }
  },
};
