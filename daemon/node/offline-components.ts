import { once } from 'node:events';
import type { Config } from '../config/config.ts';
import { isDisabled, type Part } from '../config/parts.ts';
import type { Router } from '../haproxy/router.ts';
import { startKubelet } from '../kubelet/kubelet.ts';
import type { Containerd } from '../kubelet/runtime/containerd/containerd.ts';
import { type ComponentTable, componentsOf } from '../lib/components/component.ts';
import { withNextAddresses } from '../network/address-request.ts';
import { ipamDirOf } from '../network/cni-config.ts';
import type { NetworkPolicyEnforcer } from '../network/policy/network-policy.ts';
import type { PathJudge } from '../node-loss/rules/reachability.ts';
import type { CheckpointClient } from '../offline/checkpoint-client.ts';
import * as agent from './agent.ts';
import * as routes from './routes.ts';

export interface OfflineEnv {
  readonly servers: string[];
  readonly config: Config;
  readonly client: CheckpointClient;
  readonly containerd: Containerd | undefined;
}

interface OfflineParts {
  access: agent.Clients;
  addresses: string[];
  'network-policy': NetworkPolicyEnforcer | undefined;
  reachability: PathJudge;
  proxy: agent.Proxy;
  haproxy: Router;
}

const row = componentsOf<OfflineParts, OfflineEnv>();
const has =
  (part: Part) =>
  ({ config }: OfflineEnv): boolean =>
    !isDisabled(config, part);

/**
 * The components that run from the checkpoint. Left out are the kubelet's HTTPS server, which cannot authorize anyone,
 * and load balancer addresses, which the cluster may have moved to another node.
 */
export const offlineComponents: ComponentTable<OfflineParts, OfflineEnv> = {
  access: row({
    start: (_, { client }) => ({
      clients: {
        kubelet: client,
        'kube-proxy': client,
        coredns: client,
        'balsa-network': client,
        'balsa-ingress': client,
      },
    }),
  }),
  addresses: row({ start: (_, { config }) => agent.nodeIpsOf(config) }),
  reachability: row({ needs: ['access'], start: agent.startReachabilityJudge }),
  network: row({
    enabled: has('network'),
    needs: ['access', 'reachability'],
    start: (needs, context) => agent.startPodNetwork(needs, context, true),
  }),
  'network-policy': row({ enabled: has('network-policy'), needs: ['access'], start: agent.startPolicyEnforcement }),
  proxy: row({ enabled: has('proxy'), needs: ['access', 'addresses', 'reachability'], start: agent.startServiceProxy }),
  'network-record': row({ needs: ['proxy'], start: agent.recordNetwork }),
  dns: row({ enabled: has('dns'), needs: ['access', 'reachability'], start: agent.startClusterDns }),
  haproxy: row({
    enabled: ({ config }) => routes.runsHaproxy(config),
    needs: ['access', 'reachability'],
    start: routes.startRouter,
  }),
  ingress: row({
    enabled: ({ config }) => routes.servesIngress(config),
    needs: ['access', 'haproxy'],
    start: routes.startIngressRoutes,
  }),
  gateway: row({
    enabled: ({ config }) => routes.servesGateway(config),
    needs: ['access', 'haproxy'],
    start: routes.startGatewayRoutes,
  }),
  kubelet: row({
    needs: ['access', 'addresses', 'network-policy'],
    async start({ 'network-policy': policies, ...needs }, context) {
      const { config, client, containerd, signal } = context;
      // No pod starts before the policies are in the kernel.
      if (client.hasPolicies) await Promise.race([policies?.synced, once(signal, 'abort')]);
      return startKubelet({
        ...(await agent.kubeletOptions({ ...needs, containerd }, context)),
        offline: {
          pods: client.ownPods,
          withAddresses: (addresses, create) => withNextAddresses(ipamDirOf(config.dataDir), addresses, create),
        },
      });
    },
  }),
};
