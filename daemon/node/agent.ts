import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { completePod, decodePod } from '../api/resources/complete-pod.ts';
import { servingLabel } from '../apimachinery/ingress-class.ts';
import { nodes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Config } from '../config/config.ts';
import { ipv6Beside } from '../config/host-facts.ts';
import { startDns } from '../dns/dns.ts';
import { servesIngress, startIngress } from '../ingress/ingress.ts';
import type { Containerd } from '../kubelet/containerd.ts';
import { startKubelet } from '../kubelet/kubelet.ts';
import type { Logger } from '../lib/logger.ts';
import { startAnnouncer } from '../loadbalancer/announcer.ts';
import { ipamDirOf } from '../network/cni-config.ts';
import { startNetwork } from '../network/network.ts';
import { writeNetworkRecord } from '../network/network-record.ts';
import { startNetworkPolicy } from '../network/policy/network-policy.ts';
import { startProxy } from '../proxy/proxy.ts';
import { reservedBy } from '../proxy/reserved-addresses.ts';
import type { AgentAccess, Started } from './agent-access.ts';
import { supervise } from './supervisor.ts';

/** How long a node may take to become Ready before the log says, each time that long, what it waits for. */
const readyPatienceMs = 10_000;

/** Resolves when the API says this node is Ready, however long that takes: whoever waits reads why in the log. */
async function nodeReady(client: ApiClient, name: string, logger: Logger): Promise<void> {
  let complainAt = performance.now() + readyPatienceMs;
  for (;;) {
    let waitsFor: string | undefined;
    try {
      const node = await client.get(nodes, { name });
      const ready = node.status?.conditions?.find((condition) => condition.type === 'Ready');
      if (ready?.status === 'True') return;
      waitsFor = ready?.message;
    } catch (error) {
      waitsFor = error instanceof Error ? error.message : String(error);
    }
    if (performance.now() >= complainAt) {
      logger.warn({ node: name, waitsFor }, 'the node is not Ready yet');
      complainAt = performance.now() + readyPatienceMs;
    }
    await delay(50);
  }
}

/** The roles of a node that runs pods; resolves when the node is Ready. */
export async function startAgent(
  config: Config,
  access: AgentAccess,
  containerd: Promise<Containerd> | undefined,
  log: (name: string) => Logger,
  started: Started,
): Promise<void> {
  const { clients, serving } = access;
  // Whether there are two families is the cluster's to say.
  const secondNodeIp = config.podCidr.includes(',') ? (config.nodeIpv6 ?? ipv6Beside(config.nodeIp)) : undefined;
  const nodeIps = [config.nodeIp, secondNodeIp ?? []].flat();
  const runtime = containerd === undefined ? undefined : await containerd;
  if (runtime !== undefined) started('containerd', { stop: () => runtime.stop() });
  started(
    'kubelet',
    await supervise(['kubelet/'], log('kubelet'), () =>
      startKubelet({
        client: clients.kubelet,
        nodeName: config.nodeName,
        nodeIp: config.nodeIp,
        secondNodeIp,
        dataDir: config.dataDir,
        podLogsDir: config.podLogsDir,
        maxPods: config.maxPods,
        allowedUnsafeSysctls: config.allowedUnsafeSysctls,
        runtimeEndpoint: runtime?.endpoint ?? config.containerRuntimeEndpoint,
        serving,
        clusterDns: [config.clusterDns],
        clusterDomain: config.clusterDomain,
        ...(config.podManifestPath === undefined
          ? {}
          : { manifests: { directory: config.podManifestPath, decode: decodePod, complete: completePod } }),
        nodeLabels: { [servingLabel]: servesIngress(config) ? 'true' : null },
        logger: log('kubelet'),
      }),
    ),
  );
  const [network, policy, proxy, dns] = await Promise.all([
    supervise(['network/'], log('network'), () =>
      startNetwork({
        // It follows every node's addresses, which a kubelet may not read.
        client: clients['kube-proxy'],
        nodeName: config.nodeName,
        dataDir: config.dataDir,
        cniConfDir: join(config.dataDir, 'cni/net.d'),
        cniBinDir: config.cniBinDir,
        clusterPodCidr: config.podCidr,
        serviceCidr: config.serviceCidr,
        logger: log('network'),
      }),
    ),
    supervise(['network/policy/'], log('network-policy'), () =>
      startNetworkPolicy({
        client: clients['balsa-network'],
        nodeName: config.nodeName,
        logger: log('network-policy'),
      }),
    ),
    supervise(['proxy/'], log('proxy'), () =>
      startProxy({
        client: clients['kube-proxy'],
        nodeName: config.nodeName,
        nodeIps,
        clusterPodCidr: config.podCidr,
        backend: config.proxyMode,
        reserved: reservedBy(config, nodeIps),
        health: { host: config.bindAddress, port: config.proxyHealthPort },
        logger: log('proxy'),
      }),
    ),
    supervise(['dns/'], log('dns'), () =>
      startDns({
        client: clients.coredns,
        listen: { host: config.clusterDns, port: 53 },
        clusterDomain: config.clusterDomain,
        logger: log('dns'),
      }),
    ),
  ]);
  started('network', network);
  started('network-policy', policy);
  started('proxy', proxy);
  started('dns', dns);
  if (proxy.current !== undefined)
    await writeNetworkRecord(config.runDir, {
      pid: process.pid,
      podCidrs: config.podCidr.split(','),
      serviceCidrs: config.serviceCidr.split(','),
      clusterDns: config.clusterDns,
      proxyMode: proxy.current.mode,
      ipamDir: ipamDirOf(config.dataDir),
    });
  if (config.loadBalancerPool.length > 0)
    started(
      'announcer',
      await supervise(['loadbalancer/announcer.ts', 'loadbalancer/peer-health.ts'], log('announcer'), () =>
        startAnnouncer({
          client: clients['kube-proxy'],
          nodeName: config.nodeName,
          nodeIps,
          pool: config.loadBalancerPool,
          healthPort: config.proxyHealthPort,
          onSilence: (silentNodes) => proxy.current?.avoid(silentNodes),
          logger: log('announcer'),
        }),
      ),
    );
  const ingress = servesIngress(config)
    ? supervise(['ingress/'], log('ingress'), () =>
        startIngress({
          client: clients['balsa-ingress'],
          nodeName: config.nodeName,
          dataDir: config.dataDir,
          runDir: config.runDir,
          httpPort: config.ingressHttpPort,
          httpsPort: config.ingressHttpsPort,
          metricsPort: config.ingressMetricsPort,
          logger: log('ingress'),
        }),
      ).then((role) => void started('ingress', role))
    : undefined;
  await Promise.all([ingress, nodeReady(clients.kubelet, config.nodeName, log('node'))]);
}
