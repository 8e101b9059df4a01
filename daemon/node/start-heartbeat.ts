// Connects the kubelet's restart heartbeat to the other servers, the pod network and the load balancer.
import { join } from 'node:path';
import { readKubeconfig } from '../client/kubeconfig.ts';
import type { Config } from '../config/config.ts';
import { isDisabled } from '../config/parts.ts';
import { readMembership, withMembership } from '../data-directory/membership-file.ts';
import { RestartHeartbeat, type RestartHeartbeatOptions } from '../kubelet/node/restart-heartbeat.ts';
import { systemClock } from '../lib/clock.ts';
import { hostOf, httpsUrl } from '../lib/host-port.ts';
import type { Logger } from '../lib/logger.ts';
import { prolongAddresses } from '../loadbalancer/address-holder.ts';
import { readNetworkRecord } from '../network/network-record.ts';
import { connectAsKubelet } from '../offline/bound-pods.ts';
import { NodeSettings } from '../settings/node-settings.ts';
import { nodeIpsOf } from './agent.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';

const slowLoadMs = 5000;

function heartbeatOf(config: Config, servers: RestartHeartbeatOptions['servers'], logger: Logger): RestartHeartbeat {
  return new RestartHeartbeat({
    config,
    runId: `${process.pid} ${performance.timeOrigin}`,
    hasPodNetwork: async () => (await readNetworkRecord(config.runDir)) !== undefined,
    servers,
    connect: (server, signal) => connectAsKubelet(config, server, signal),
    async prolongAddresses() {
      if (!isDisabled(config, 'load-balancer')) await prolongAddresses(config.loadBalancerPool, nodeIpsOf(config));
    },
    clock: systemClock,
    logger,
  });
}

/**
 * On saturated CPUs, loading the program uses up much of the grace period, and reaching the first components as much again.
 * Such a start waits for one renewal in between, because the work that follows would keep the thread from it.
 */
export async function renewLeaseAfterSlowLoad(given: Config, logger: Logger): Promise<void> {
  if (performance.now() < slowLoadMs) return;

  try {
    const membership = readMembership(given.dataDir);
    const { config } = new NodeSettings(withMembership(given, membership), membership !== undefined, logger);
    if (!config.role.includes('agent')) return;

    // The first server has no membership file.
    const known = membership?.apiServers ?? readKubeconfig(join(config.dataDir, 'admin.kubeconfig')).servers ?? [];
    const others = known.filter((server) => hostOf(server) !== config.nodeIp);
    await heartbeatOf(config, async () => others, logger).renewOnce();
  } catch (err) {
    // The start itself reports damaged files and absent servers.
    logger.debug({ err }, "cannot renew the node's Lease");
  }
}

export async function startRestartHeartbeat(
  { store }: NodeNeeds<'store'>,
  { config, servers, logger }: NodeContext,
): Promise<RestartHeartbeat> {
  // Until its own API runs, a server's list has only itself.
  const otherMembers = async (): Promise<string[]> =>
    (await store.running.store.members())
      .filter(({ id }) => id !== store.running.memberId)
      .flatMap(({ peerUrls }) => peerUrls.slice(0, 1))
      .map((url) => httpsUrl(hostOf(url), config.apiPort));
  const heartbeat = heartbeatOf(config, config.role.includes('server') ? otherMembers : async () => servers, logger);
  await heartbeat
    .onStarting()
    .catch((err: unknown) => logger.warn({ err }, "the node's Lease is not renewed until the kubelet runs"));
  return heartbeat;
}
