import { join } from 'node:path';
import { servingLabel } from '../apimachinery/ingress-class.ts';
import { nodes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { SharedInformers } from '../client/informer.ts';
import type { Config } from '../config/config.ts';
import { ipv6Beside } from '../config/host-facts.ts';
import { kubeletSettings } from '../config/kubelet-settings.ts';
import { nodeExternalIpsOf, nodeLabelsOf, nodeTaintsOf } from '../config/node-options.ts';
import { nodePortRanges } from '../config/node-port-ranges.ts';
import { tcpPortsToOpen } from '../config/open-ports.ts';
import { isDisabled } from '../config/parts.ts';
import { dockerSocketOf } from '../config/runtime-options.ts';
import { type Dns, startDns } from '../dns/dns.ts';
import { refuseLostRootUnderPods } from '../kubelet/copied-data.ts';
import { linuxHost } from '../kubelet/host.ts';
import { pauseImage } from '../kubelet/images/local-images.ts';
import { connectImageRelay } from '../kubelet/images/sharing/relay-client.ts';
import type { Kubelet, KubeletOptions } from '../kubelet/kubelet.ts';
import { startKubelet } from '../kubelet/kubelet.ts';
import type { CloudOptions } from '../kubelet/node/cloud-provider.ts';
import { hostChecker } from '../kubelet/node/host-checks.ts';
import { loneRenewMs } from '../kubelet/node/node-lease.ts';
import { stopReplacedPods } from '../kubelet/pods/replaced-pods.ts';
import { readPrivateRegistry } from '../kubelet/registries/private-registry.ts';
import { type Containerd, startContainerd } from '../kubelet/runtime/containerd/containerd.ts';
import { type CriDockerd, criDockerdEndpoint, startCriDockerd } from '../kubelet/runtime/docker/cri-dockerd.ts';
import type { Stoppable } from '../lib/components/component.ts';
import { errorMessage } from '../lib/errors.ts';
import { pollUntil } from '../lib/retry.ts';
import { unprivilegedUser } from '../lib/supervisor/unprivileged-user.ts';
import { startAnnouncer } from '../loadbalancer/announcer.ts';
import { NodeBalancer } from '../loadbalancer/node-balancer.ts';
import { startApiRelay } from '../membership/join/api-relay.ts';
import { memorySettings, replaceKernelDefaults } from '../netlink/kernel-defaults.ts';
import { ignoredLinkName } from '../netlink/service-address.ts';
import { limitPodBandwidth } from '../network/bandwidth.ts';
import { type CniAddOns, startCniAddOns } from '../network/cni-add-ons.ts';
import { configuredPodCidrs, ipamDirOf, ownCniConfDir } from '../network/cni-config.ts';
import { type Network, startNetwork } from '../network/network.ts';
import { networkAnnotations } from '../network/network-annotations.ts';
import { writeNetworkRecord } from '../network/network-record.ts';
import { releaseLeakedAddresses } from '../network/pod-attachments.ts';
import { type NetworkPolicyEnforcer, startNetworkPolicy } from '../network/policy/network-policy.ts';
import { gatewayProbe } from '../node-loss/reachability/gateway-probe.ts';
import { ReachabilityJudge } from '../node-loss/reachability/judge.ts';
import { witnessRoute } from '../node-loss/verdicts/witness.ts';
import { fallbackClient } from '../offline/fallback-client.ts';
import { startProxy } from '../proxy/proxy.ts';
import { reservedBy } from '../proxy/reserved-addresses.ts';
import { NodeUpgrader, upgradeRoute } from '../upgrade/node-upgrader.ts';
import type { AgentAccess } from './agent-access.ts';
import { keptLogsRoute } from './kept-logs-route.ts';
import type { NodeContext, NodeNeeds, NodeParts } from './node-env.ts';
import { runsHaproxy, servesIngress } from './routes.ts';
import { reportRoute } from './support/report.ts';

/* No more than this is asked for, because the same components also start from the checkpoint. */
export type Clients = Pick<AgentAccess, 'clients'>;
type Needs<Name extends keyof NodeParts = never> = NodeNeeds<Name> & { readonly access: Clients };
type Context = Pick<NodeContext, 'config' | 'logger' | 'signal'>;

/** Undefined if it is disabled. */
export type Proxy = Awaited<ReturnType<typeof startProxy>> | undefined;

/** The node's address, and in a dual-stack cluster that of the other family. */
export function nodeIpsOf(config: Config): string[] {
  const second = config.podCidr.includes(',') ? (config.nodeIpv6 ?? ipv6Beside(config.nodeIp)) : undefined;
  return [config.nodeIp, second ?? []].flat();
}

/** Where the runtime finds the CNI configuration and plugins: ours, or those that another network has installed. */
export const cniDirectoriesOf = (config: Config, isExternal: boolean): { cniConfDir: string; cniBinDir: string } =>
  isExternal
    ? { cniConfDir: config.externalCniConfDir, cniBinDir: config.externalCniBinDir }
    : { cniConfDir: ownCniConfDir(config.dataDir), cniBinDir: config.cniBinDir };

export function startOwnContainerd(_: unknown, { config, logger }: Context): Promise<Containerd> {
  const { dataDir, runDir, snapshotter, defaultRuntime } = config;
  // For every call of ctr: imports, image volumes and containers' layers.
  process.env['CONTAINERD_SNAPSHOTTER'] = snapshotter;
  const cni = cniDirectoriesOf(config, isDisabled(config, 'network'));
  const registrySettings =
    config.privateRegistry === ''
      ? undefined
      : {
          registries: readPrivateRegistry(config.privateRegistry),
          withoutDefaultEndpoint: config.disableDefaultRegistryEndpoint,
        };
  return startContainerd({
    dataDir,
    runDir,
    ...cni,
    snapshotter,
    defaultRuntime,
    selinux: config.selinux,
    registrySettings,
    hasKubelet: true,
    beforeStart: () => refuseLostRootUnderPods(config),
    pauseImage,
    logger,
  });
}

export function startOwnCriDockerd(_: unknown, { config, logger }: Context): Promise<CriDockerd> {
  const cni = cniDirectoriesOf(config, isDisabled(config, 'network'));
  return startCriDockerd({
    dataDir: config.dataDir,
    runDir: config.runDir,
    ...cni,
    dockerSocket: dockerSocketOf(config),
    logger,
  });
}

function cloudOptions(config: Config, nodeIps: readonly string[]): CloudOptions {
  const providedIps = config.nodeIpIsDetected
    ? []
    : nodeIps.filter((ip) => [config.nodeIp, config.nodeIpv6].includes(ip));
  return {
    providerId: config.providerId,
    external: config.cloudProvider === 'external' ? { nodeIps, providedIps } : undefined,
  };
}

/** Static pods need the API's schemas and validation, which an agent loads for nothing else. */
async function staticPodOptions(directory: string): Promise<NonNullable<KubeletOptions['manifests']>> {
  const { completePod, decodePod } = await import('../api/resources/complete-pod.ts');
  return { directory, decode: decodePod, complete: completePod };
}

const runtimeEndpointOf = (config: Config, containerd: Containerd | undefined): string =>
  containerd?.endpoint ?? (config.docker ? criDockerdEndpoint(config.runDir) : config.containerRuntimeEndpoint);

export async function kubeletOptions(
  { access, addresses, containerd }: Needs<'addresses' | 'containerd'>,
  { config, logger, signal, restart }: Context & Pick<NodeContext, 'restart'>,
): Promise<KubeletOptions> {
  return {
    client: access.clients.kubelet,
    networkClient: access.clients['kube-proxy'],
    nodeName: config.nodeName,
    nodeIp: config.nodeIp,
    secondNodeIp: addresses[1],
    dataDir: config.dataDir,
    podLogsDir: config.podLogsDir,
    privateNetnsDir: containerd?.privateNetnsDir,
    sharesShims: config.sharedShims,
    keptLogsRetentionMs: () => config.historyRetention,
    maxPods: config.maxPods,
    settings: kubeletSettings(config),
    allowedUnsafeSysctls: config.allowedUnsafeSysctls,
    host: linuxHost(runtimeEndpointOf(config, containerd), dockerSocketOf(config)),
    bandwidthLimiter: isDisabled(config, 'network')
      ? undefined
      : (sandboxId, rates) =>
          limitPodBandwidth({ ipamDir: ipamDirOf(config.dataDir), cniBinDir: config.cniBinDir }, sandboxId, rates),
    releaseLeakedAddresses: (sandboxIds) => releaseLeakedAddresses(ipamDirOf(config.dataDir), sandboxIds),
    clusterDns: [config.clusterDns],
    resolvConf: config.resolvConf || undefined,
    clusterDomain: config.clusterDomain,
    ...(config.podManifestPath === undefined ? {} : { manifests: await staticPodOptions(config.podManifestPath) }),
    imageDirectory: { directory: config.imagesDir || join(config.dataDir, 'images'), create: !config.imagesDir },
    externalIps: nodeExternalIpsOf(config),
    cloud: cloudOptions(config, addresses),
    taints: nodeTaintsOf(config),
    nodeLabels: { ...nodeLabelsOf(config), [servingLabel]: runsHaproxy(config) ? 'true' : null },
    restart,
    signal,
    logger,
  };
}

export async function startNodeKubelet(
  needs: NodeNeeds<'access' | 'addresses' | 'containerd' | 'cri-dockerd' | 'checkpoint' | 'disks'>,
  context: Context & Pick<NodeContext<'isOnlyServer'>, 'later' | 'node' | 'settings' | 'restart' | 'state'>,
): Promise<Kubelet> {
  // Looked up at each use: a restart of the policies is no reason to restart the kubelet.
  const policies = context.later('network-policy');
  const { access, checkpoint } = needs;
  const { config, node, logger } = context;
  const checkHost = hostChecker(config, { logger });
  const hostProblems = async (): Promise<string[]> => [await checkHost(), needs['cri-dockerd']?.problem ?? []].flat();
  // First, so that the log has the remedy even if the same problem fails the start.
  await hostProblems();
  replaceKernelDefaults(memorySettings, logger);
  if (node.offline.run !== undefined) {
    const runtimeEndpoint = runtimeEndpointOf(config, needs.containerd);
    const { nodeName } = config;
    await stopReplacedPods(node.offline.run, {
      client: access.clients.kubelet,
      runtimeEndpoint,
      nodeName,
      signal: context.signal,
      logger,
    });
    node.offline.run = undefined;
  }
  return startKubelet({
    ...(await kubeletOptions(needs, context)),
    nodeAnnotations: await networkAnnotations(context.config),
    settingOverrides: () => context.settings.overrides(),
    componentReport: node.componentReport,
    hostProblems,
    containerdRoot: needs.containerd && join(config.dataDir, 'containerd/root'),
    diskProblem: needs.disks.podProblem,
    async isLoneNode() {
      const hasMargin = config.nodeMonitorGracePeriod >= loneRenewMs + 20_000 && !isDisabled(config, 'controllers');
      if (!hasMargin || !(await context.state.isOnlyServer?.())) return false;
      return (await access.clients['kube-proxy'].list(nodes, { limit: 2 })).items.length === 1;
    },
    serving: access.serving,
    proxyClient: config.fastFailover ? access.clients['kube-proxy'] : undefined,
    nodesClient: access.clients['kube-proxy'],
    openApiRelay: () => startApiRelay({ choice: access.choice, port: 0, logger }),
    ...(config.copyImages && {
      imageRelay: connectImageRelay(access, config.role.includes('server') ? access.clients['kube-proxy'] : undefined),
    }),
    administratorRoutes: {
      'kept-logs': keptLogsRoute(config),
      witness: witnessRoute(context.later('reachability')),
      // A server takes these requests through its control API.
      ...(!config.role.includes('server') && {
        upgrade: upgradeRoute(new NodeUpgrader({ config, components: node.components, logger })),
        'support-report': reportRoute({ config, env: process.env, components: node.components }),
      }),
    },
    podObjects: checkpoint && ((client) => fallbackClient(client, checkpoint)),
    podCidrs: () => configuredPodCidrs(context.config.dataDir),
    isolate: isDisabled(context.config, 'network-policy') ? undefined : (pod, ips) => policies().isolate(pod, ips),
    mayHaveNetworkPolicies() {
      try {
        return policies().mayHavePolicies();
      } catch {
        return true; // The component is disabled, or down, which `isolate` reports.
      }
    },
  });
}

export const startReachabilityJudge = ({ access }: Needs, context: Context): ReachabilityJudge =>
  createReachabilityJudge(access.clients['kube-proxy'], context);

export function createReachabilityJudge(
  client: ApiClient,
  { config, logger }: Pick<Context, 'config' | 'logger'>,
): ReachabilityJudge {
  return new ReachabilityJudge({
    client,
    nodeName: config.nodeName,
    daemonPorts: [config.proxyHealthPort, config.kubeletPort],
    clusterPodCidrs: config.podCidr.split(','),
    probeGateway: gatewayProbe(config.nodeIp),
    logger,
  });
}

export function startPodNetwork(
  { access, reachability }: Needs<'reachability'>,
  { config, logger }: Context,
  isOffline = false,
): Promise<Network> {
  return startNetwork({
    // This component uses kube-proxy's client to watch every node's addresses, which a kubelet may not read.
    client: access.clients['kube-proxy'],
    settingClient: access.clients['balsa-network'],
    nodeClient: isOffline ? undefined : access.clients.kubelet,
    nodeName: config.nodeName,
    dataDir: config.dataDir,
    cniConfDir: ownCniConfDir(config.dataDir),
    cniBinDir: config.cniBinDir,
    clusterPodCidr: config.podCidr,
    serviceCidr: config.serviceCidr,
    clusterDns: isDisabled(config, 'dns') ? undefined : config.clusterDns,
    trustedCidrs: config.trustedCidrs,
    routing: config.podRouting,
    reachability,
    ingressUid: runsHaproxy(config) ? () => unprivilegedUser('haproxy').uid : undefined,
    logger,
  });
}

export const startNetworkAddOns = (
  { kubelet }: NodeNeeds<'kubelet'>,
  { config, logger }: Context,
): Promise<CniAddOns> => startCniAddOns({ directories: config, pods: kubelet.pods, logger });

export function startPolicyEnforcement({ access }: Needs, { config, logger }: Context): Promise<NetworkPolicyEnforcer> {
  return startNetworkPolicy({
    withoutIpvs: config.proxyMode !== 'ipvs' && !isDisabled(config, 'proxy'),
    client: access.clients['balsa-network'],
    nodesClient: isDisabled(config, 'network') ? undefined : access.clients['kube-proxy'],
    nodeName: config.nodeName,
    logger,
  });
}

/** Without a pool, LoadBalancer Services get the nodes' own addresses. */
export const balancesOnNodes = (config: Config): boolean =>
  config.loadBalancerPool.length === 0 && !isDisabled(config, 'load-balancer');

export function startServiceProxy(
  { access, addresses: nodeIps, reachability }: Needs<'addresses' | 'reachability'>,
  { config, servers, logger }: Context & Pick<NodeContext, 'servers'>,
): Promise<Proxy> {
  const reserved = reservedBy(config, nodeIps);
  const nodeBalancer = (informers: SharedInformers, onChange: () => void): NodeBalancer =>
    new NodeBalancer({
      informers,
      onChange,
      client: access.clients.kubelet,
      nodeName: config.nodeName,
      addresses: [...nodeIps, ...config.nodeExternalIp, ...config.loadBalancerExtraIp],
      clusterPorts: [...reserved.nodePorts, ...reserved.serverPorts],
      ingressPorts: servesIngress(config) ? [`${config.ingressHttpPort}/TCP`, `${config.ingressHttpsPort}/TCP`] : [],
      logger,
    });
  return startProxy({
    client: access.clients['kube-proxy'],
    nodeBalancer: balancesOnNodes(config) ? nodeBalancer : undefined,
    nodeName: config.nodeName,
    nodeIps,
    clusterPodCidr: config.podCidr,
    backend: config.proxyMode,
    nodePortCidrs: nodePortRanges(config.nodeportAddresses, nodeIps),
    reserved,
    trustedCidrs: config.trustedCidrs,
    reachability,
    keepsConnections: !config.fastFailover,
    dialledServers: () => servers,
    health: { host: config.bindAddress, port: config.proxyHealthPort },
    logger,
  });
}

export function startClusterDns(
  { access, reachability }: Needs<'reachability'>,
  { config, logger }: Context,
): Promise<Dns> {
  return startDns({
    client: access.clients.coredns,
    reachability,
    nodesClient: access.clients['kube-proxy'],
    runDir: config.runDir,
    listen: { host: config.clusterDns, port: 53 },
    linkName: isDisabled(config, 'network') ? ignoredLinkName : undefined,
    podRanges: { cluster: config.podCidr.split(','), node: () => configuredPodCidrs(config.dataDir) },
    clusterDomain: config.clusterDomain,
    resolvConf: config.resolvConf || undefined,
    logger,
  });
}

/** Tells `balsactl doctor` what this node's network should look like. */
export function recordNetwork({ proxy }: NodeNeeds<'proxy'>, { config }: Context): Promise<void> {
  return writeNetworkRecord(config.runDir, {
    pid: process.pid,
    podCidrs: config.podCidr.split(','),
    serviceCidrs: config.serviceCidr.split(','),
    clusterDns: config.clusterDns,
    nodeIp: config.nodeIp,
    resolvConf: config.resolvConf || undefined,
    proxyMode: proxy?.mode,
    disable: config.disable,
    ipamDir: ipamDirOf(config.dataDir),
    tcpPorts: tcpPortsToOpen(config.role, config),
  });
}

export function startAddressAnnouncer(
  {
    access,
    addresses: nodeIps,
    network,
    proxy,
    reachability,
  }: Needs<'addresses' | 'network' | 'proxy' | 'reachability'>,
  { config, logger }: Context,
): Promise<Stoppable> {
  return startAnnouncer({
    client: access.clients['kube-proxy'],
    nodeName: config.nodeName,
    nodeIps,
    pool: config.loadBalancerPool,
    reachability,
    healthPort: config.proxyHealthPort,
    forwarding: Promise.all([network?.ready, proxy?.synced]),
    serveReport: proxy?.servePoolReport.bind(proxy),
    logger,
  });
}

/** How long a node may take to become Ready before the log says, each time that long, what it waits for. */
const warnEveryMs = 10_000;

/** Resolves when the API says that this node is Ready, however long that takes. */
export async function waitUntilReady(
  { access }: Needs,
  { config, logger, signal, startup }: NodeContext,
): Promise<void> {
  const [client, name] = [access.clients.kubelet, config.nodeName];
  let warnAt = performance.now() + warnEveryMs;
  let pollIntervalMs = 50;
  const isDone = async (): Promise<boolean> => {
    let waitsFor: string | undefined;
    try {
      const node = await client.get(nodes, { name });
      const ready = node.status?.conditions?.find((condition) => condition.type === 'Ready');
      if (ready?.status === 'True') return true;
      if (ready !== undefined && isDisabled(config, 'network')) {
        // The start does not wait, because the CNI network is installed through this cluster's API.
        logger.info({ waitsFor: ready.message }, 'the node will be Ready once a CNI network is installed');
        return true;
      }
      if (ready !== undefined && node.spec?.podCIDR === undefined && isDisabled(config, 'controllers')) {
        logger.warn('--disable controllers: the node will be Ready once your controller manager gives it a pod CIDR');
        return true;
      }
      waitsFor = ready?.message;
    } catch (error) {
      waitsFor = errorMessage(error);
    }
    if (performance.now() >= warnAt) {
      logger.warn({ node: name, waitsFor }, 'the node is not Ready yet');
      if (waitsFor !== undefined) startup.onWaiting?.(`node ${name} is NotReady: ${waitsFor}`);
      pollIntervalMs = 1000;
      warnAt = performance.now() + warnEveryMs;
    }
    return false;
  };
  await pollUntil(isDone, { intervalMs: () => pollIntervalMs, signal });
}
