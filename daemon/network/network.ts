import { isNodeReady } from '../apimachinery/conditions.ts';
import { internalIpsOf, podCidrsOf } from '../apimachinery/node-addresses.ts';
import type { Node, Service } from '../apimachinery/types/core-v1.ts';
import { nodes, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Informer, SharedInformers } from '../client/informer.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { errorMessage } from '../lib/errors.ts';
import { canonicalIp, cidrCovers, isIpv6, type Prefix, parseIp, parsePrefix, prefixContains } from '../lib/ip.ts';
import type { Logger } from '../lib/logger.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { type KernelWatch, watchKernel } from '../netlink/kernel-watch.ts';
import { type KernelEvent, loadNetlink, type Netlink } from '../netlink/netlink.ts';
import { tunnels } from '../netlink/pod-tunnels.ts';
import { removeServiceLinks } from '../netlink/service-address.ts';
import { applySysctls, differingSysctls, forwardingSysctls, type Sysctls } from '../netlink/sysctls.ts';
import { isOnLink, subnetsOf, type Uplink, uplinkNames, uplinkOf } from '../netlink/uplink.ts';
import { wayOutMtu } from '../netlink/way-out.ts';
import { nodeLossOf } from '../node-loss/rules/node-loss.ts';
import type { PathJudge } from '../node-loss/rules/reachability.ts';
import { removeUnusedShapers, shaperPrefix } from './bandwidth.ts';
import { ipamDirOf, type PortmapBackend, writeCniConfig } from './cni-config.ts';
import { type Firewall, removeFirewallRules, startFirewall } from './firewall/firewall.ts';
import { guardOf } from './guard/guard.ts';
import { removeUnusedHostPortChains } from './host-port-chains.ts';
import { detectPortmapBackend, keepHostPorts } from './host-ports.ts';
import type { ClientSource, IngressSource, NodeSource } from './masquerade.ts';
import { NetworkTable, removeNetworkTable } from './network-table.ts';
import { describeOverlaps, findOverlaps, rangesOfPods } from './overlap.ts';
import { findingsOn } from './paths/node-writer.ts';
import { PathMonitor } from './paths/path-monitor.ts';
import { gatewayAddress, type Peer, peersOf } from './paths/peers.ts';
import { readPodAttachments } from './pod-attachments.ts';
import { restorePodLinks } from './pod-links.ts';
import { removeNetworkPolicy } from './policy/network-policy.ts';
import { syncThrowRoutes } from './policy-routing.ts';
import { advertisementSysctls } from './router-advertisements.ts';
import { removeRoutes, syncRoutes, syncUnreachableRoutes } from './routes.ts';
import { createEncryption, type Encryption } from './wireguard/encryption.ts';
import { wireguardInputsOf } from './wireguard/node-report.ts';
import { removeWireguard } from './wireguard/wireguard.ts';

export interface NetworkOptions {
  readonly client: ApiClient;
  /** May read the cluster's setting for encryption; absent: `client`. */
  readonly settingClient?: ApiClient;
  /** May write this node's Node; absent: its WireGuard key and the results of its probes are not published. */
  readonly nodeClient?: ApiClient | undefined;
  /** Shared with the other parts of this process; absent: informers of its own. */
  readonly informers?: SharedInformers;
  readonly nodeName: string;
  readonly dataDir: string;
  /** Directory that the container runtime reads CNI configurations from. */
  readonly cniConfDir: string;
  readonly cniBinDir: string;
  /** One CIDR, or two separated by a comma in a dual-stack cluster. */
  readonly clusterPodCidr: string;
  /** The Service range, in the same form. It is checked against the host's routes. */
  readonly serviceCidr?: string;
  /** The cluster's DNS address, if this node answers it. */
  readonly clusterDns?: string | undefined;
  /** `--trusted-cidrs` */
  readonly trustedCidrs?: readonly string[];
  /** `--pod-routing`. Default: `auto`. */
  readonly routing?: string;
  /** The user of the Ingress proxy, if this node runs one. */
  readonly ingressUid?: (() => number) | undefined;
  readonly reachability?: PathJudge | undefined;
  readonly netlink?: Netlink;
  readonly logger: Logger;
}

export interface Network {
  /** Resolves once pods of this node can have a network. */
  readonly ready: Promise<void>;
  /** Why encrypted pod traffic does not reach all nodes. */
  problem(): string | undefined;
  stop(): Promise<void>;
}

/** The kernel takes IPv6 off a link with less. A tunnel over a smaller uplink fragments its packets. */
const minIpv6Mtu = 1280;
const rounds = { minInterval: 50, maxInterval: 60_000, failure: 'cannot set up the pod network' };

/**
 * The pod network of this node, in the network namespace of this process: once the node has its pod CIDR, the CNI
 * configuration, forwarding, masquerading, the guard, firewall rules and the routes to pods. What another program removes is restored.
 * All of it stays when it stops.
 */
export async function startNetwork(options: NetworkOptions): Promise<Network> {
  const netlink = options.netlink ?? loadNetlink();
  const informers = options.informers ?? createSharedInformers(options.client, options.logger);
  const nodeInformer = informers.informer(nodes);
  const serviceInformer = informers.informer(services);
  const hostNetworks = await reportOverlaps(netlink, options);
  return new PodNetwork(options, { netlink, informers, nodeInformer, serviceInformer, hostNetworks });
}

/** Warns of the host's networks that overlap the cluster's ranges. Returns those in the pods' range. */
async function reportOverlaps(
  netlink: Netlink,
  { clusterPodCidr, serviceCidr, logger }: NetworkOptions,
): Promise<string[]> {
  const ranges = { podCidrs: clusterPodCidr.split(','), serviceCidrs: serviceCidr?.split(',') ?? [] };
  const overlaps = findOverlaps(ranges, await netlink.routes(), await netlink.links());
  if (overlaps.length > 0) {
    const { found, advice } = describeOverlaps(overlaps);
    logger.warn(`${found}: ${advice}`);
  }
  return overlaps.filter(({ option }) => option === '--pod-cidr').map(({ network }) => network);
}

interface Sources {
  readonly netlink: Netlink;
  readonly informers: SharedInformers;
  readonly nodeInformer: Informer<Node>;
  readonly serviceInformer: Informer<Service>;
  /** The host's own networks inside the pods' range. */
  readonly hostNetworks: readonly string[];
}

class PodNetwork implements Network {
  readonly ready: Promise<void>;
  readonly #options: NetworkOptions;
  readonly #sources: Sources;
  readonly #clusterPodCidrs: string[];
  readonly #podRanges: readonly Prefix[];
  readonly #ipamDir: string;
  readonly #table: NetworkTable;
  readonly #clusterIpLoop: SyncLoop;
  readonly #firewall: Firewall;
  readonly #portmapBackend: Promise<PortmapBackend | undefined>;
  readonly #hostPorts: { stop(): Promise<void> };
  readonly #encryption: Encryption;
  readonly #paths: PathMonitor;
  readonly #loop: SyncLoop;
  readonly #watch: KernelWatch;
  readonly #unsubscribe: readonly (() => void)[];
  readonly #started: Promise<void>;
  #markReady: () => void = () => {};
  #wireguardPeers: readonly string[] = [];
  #sysctls: Sysctls = {};
  #tunnelIndex: number | undefined;
  #hasSynced = false;
  /** Whether a pod may have a bandwidth limit. */
  #hasShapers = true;

  constructor(options: NetworkOptions, sources: Sources) {
    const { client, nodeClient, dataDir, cniBinDir, routing = 'auto', logger } = options;
    const { netlink, informers, nodeInformer, serviceInformer } = sources;
    const clusterPodCidrs = options.clusterPodCidr.split(',');
    const request = (): void => this.#loop.request();
    this.ready = new Promise((resolve) => {
      this.#markReady = resolve;
    });
    this.#options = options;
    this.#sources = sources;
    this.#clusterPodCidrs = clusterPodCidrs;
    this.#podRanges = clusterPodCidrs.flatMap((cidr) => parsePrefix(cidr) ?? []);
    this.#ipamDir = ipamDirOf(dataDir);
    const clusterIps = (): Set<string> => new Set(serviceInformer.lister.list().flatMap(clusterIpsOf));
    this.#table = new NetworkTable(netlink, clusterPodCidrs, clusterIps);
    this.#clusterIpLoop = new SyncLoop({ sync: () => this.#table.syncClusterIps(), ...rounds, logger });
    this.#firewall = startFirewall({ netlink, clusterPodCidrs, onProblem: request, logger });
    this.#portmapBackend = detectPortmapBackend();
    this.#hostPorts = keepHostPorts({ netlink, ipamDir: this.#ipamDir, cniBinDir, logger });
    this.#encryption = createEncryption({
      settingClient: options.settingClient ?? client,
      nodeClient,
      netlink,
      dataDir,
      clusterPodCidrs,
      onChange: request,
      logger,
    });
    this.#paths = new PathMonitor({ nodeClient, mode: routing, reachability: options.reachability, logger });
    this.#loop = new SyncLoop({ sync: () => this.#sync(), ...rounds, logger });
    this.#watch = watchKernel({
      netlink,
      concerns: (event) => this.#notice(event),
      poll: async () => differingSysctls(this.#sysctls).join(),
      onChange: request,
      logger,
    });
    const stopFollowingNodes = nodeInformer.addHandler({
      onAdd: request,
      onUpdate: (node, old) => {
        if (identity(node) !== identity(old) || pathIdentity(node) !== pathIdentity(old)) request();
      },
      onDelete: request,
    });
    // A deleted Service's address stays closed until a later round, because the proxy may still lead it to a pod.
    const stopFollowingServices = serviceInformer.addHandler({
      onAdd: () => this.#clusterIpLoop.request(),
      onUpdate: (service, old) => {
        if (clusterIpsOf(service).join() !== clusterIpsOf(old).join()) this.#clusterIpLoop.request();
      },
    });
    this.#unsubscribe = [stopFollowingNodes, stopFollowingServices];
    this.#started = Promise.all([informers.start(), this.#encryption.start()]).then(
      () => {
        this.#hasSynced = true;
        request();
      },
      (error: unknown) => logger.error({ err: error }, 'pod networking cannot read Nodes and Services'),
    );
  }

  problem(): string | undefined {
    return this.#encryption.problem();
  }

  async stop(): Promise<void> {
    for (const stop of this.#unsubscribe) stop();
    this.#watch.stop();
    if (this.#options.informers === undefined) await this.#sources.informers.stop();
    await Promise.all([this.#loop.stop(), this.#clusterIpLoop.stop()]);
    await Promise.all([this.#encryption.stop(), this.#paths.stop()]);
    await this.#started;
    await Promise.all([this.#firewall.stop(), this.#hostPorts.stop()]);
  }

  /** Shows an event to each part. Returns whether the event calls for a sync. */
  #notice(event: KernelEvent): boolean {
    this.#hasShapers ||= event.kind === 'overflow' || event.name.startsWith(shaperPrefix);
    return [this.#table.notice(event), this.#encryption.notice(event), this.#concernsRoutes(event)].includes(true);
  }

  #concernsRoutes({ kind, name }: KernelEvent): boolean {
    return (
      // IPv4 routes vanish without an event of their own when a link goes down or loses its address.
      kind === 'link' ||
      kind === 'address' ||
      (kind === 'route' && this.#podRanges.some((range) => prefixContains(range, name))) ||
      (kind === 'policy-route' && this.#clusterPodCidrs.some((cidr) => cidrCovers(name, cidr))) ||
      (kind === 'neighbour' && Number(name) === this.#tunnelIndex)
    );
  }

  async #sync(): Promise<void> {
    if (!this.#hasSynced) return;
    const { nodeName, routing, clusterDns, trustedCidrs: trusted = [], logger } = this.#options;
    const { netlink, nodeInformer, hostNetworks } = this.#sources;
    const all = nodeInformer.lister.list();
    const own = all.find((node) => node.metadata?.name === nodeName);
    const podCidrs = own === undefined ? [] : podCidrsOf(own);
    if (own === undefined || podCidrs.length === 0) return;
    const isEncrypted = await this.#encryption.applySetting(own);
    this.#sysctls = forwardingSysctls(podCidrs);
    const uplink = await uplinkOf(netlink, internalIpsOf(own));
    const hasIpv6 = podCidrs.some((cidr) => isIpv6(cidr));
    const changed = applySysctls({ ...(hasIpv6 && (await advertisementSysctls(netlink, uplink))), ...this.#sysctls });
    if (changed.length > 0) {
      logger.info({ changed }, 'kernel settings changed');
      this.#watch.wrote();
    }
    const peers = peersOf(own, all, uplink);
    const tunnel = isEncrypted ? tunnels.wireguard : tunnels.vxlan;
    const tunnelled = isEncrypted ? peers : peers.filter(({ route }) => route === 'vxlan');
    const hasTunnel = isEncrypted || routing === 'vxlan' || tunnelled.length > 0;
    const mtu = Math.max(uplink.mtu - (hasTunnel ? tunnel.overhead : 0), hasIpv6 ? minIpv6Mtu : 0);

    const podRanges = rangesOfPods(this.#clusterPodCidrs, hostNetworks, all.flatMap(podCidrsOf));
    const uplinks = await uplinkNames(netlink, uplink);
    const guard = guardOf({ own, all, peers, uplink, uplinks, isEncrypted, podRanges, clusterDns, trusted });
    this.#firewall.setMembers({ pods: guard.pods, clients: [...guard.peers, ...trusted], nodeIps: internalIpsOf(own) });
    if (!isEncrypted) this.#firewall.setTunnelPeers([...new Set(tunnelled.map(({ ip }) => ip))].sort(), tunnel);
    const masquerading = {
      podCidrs: podRanges,
      keepSourceTo: directlyReached(isEncrypted ? [own] : all, tunnelled, uplink),
      hasTunnel,
      ingress: isEncrypted ? undefined : ingressSourceOf(this.#options, podCidrs, peers),
      clients: clientSourceOf(this.#options, podCidrs, tunnelled, isEncrypted),
      node: isEncrypted ? undefined : nodeSourceOf(own, peers, uplink, [...guard.nodes, ...trusted]),
    };
    await this.#table.sync({ masquerading, guard });

    await this.#syncPodLinks();
    let failure: string | undefined;
    try {
      if (isEncrypted) this.#wireguardPeers = (await this.#encryption.syncLink(own, all, mtu)).sort();
      else this.#tunnelIndex = await syncRoutes({ netlink, own, peers, uplink, mtu });
      await syncThrowRoutes(netlink, this.#clusterPodCidrs);
      await syncUnreachableRoutes(netlink, podCidrs);
    } catch (error) {
      failure = errorMessage(error);
      throw error;
    } finally {
      const blocked = this.#firewall.problem();
      this.#paths.update({ own, peers, subnets: subnetsOf(uplink), isEncrypted, mtu, failure, blocked });
      if (isEncrypted) this.#firewall.setTunnelPeers(this.#wireguardPeers, tunnel);
      // A failed route to another node does not keep pods from starting here.
      await this.#configureCni(podCidrs, Math.min(mtu, Math.max(await wayOutMtu(netlink, podCidrs), minIpv6Mtu)));
    }
  }

  async #syncPodLinks(): Promise<void> {
    const { netlink } = this.#sources;
    const restored = await restorePodLinks(netlink, await readPodAttachments(this.#ipamDir));
    if (restored.length > 0)
      this.#options.logger.warn({ links: restored }, 'restored routes to pods that another program removed');
    if (!this.#hasShapers) return;
    this.#hasShapers = false;
    if (await removeUnusedShapers(netlink)) this.#hasShapers = true;
  }

  async #configureCni(podCidrs: string[], mtu: number): Promise<void> {
    const written = await writeCniConfig({
      confDir: this.#options.cniConfDir,
      ipamDir: this.#ipamDir,
      podCidrs,
      mtu,
      portmapBackend: await this.#portmapBackend,
    });
    if (written) this.#options.logger.info({ podCidrs, mtu }, 'pod network configured');
    this.#markReady();
  }
}

/** Takes away what the network made in this network namespace; links of pods go with the pods. */
export async function removeNetwork(logger: Logger): Promise<void> {
  const netlink = loadNetlink();
  await removeNetworkPolicy(netlink);
  await removePodNetwork(netlink);
  await removeServiceLinks(netlink);
  await removeUnusedHostPortChains(netlink).catch((error: unknown) =>
    logger.warn({ err: error }, 'cannot remove the iptables chains CNI-HOSTPORT-*'),
  );
}

/** Takes away what `startNetwork` made. */
export async function removePodNetwork(netlink: Netlink): Promise<void> {
  await removeNetworkTable(netlink);
  await removeFirewallRules(netlink);
  await removeRoutes(netlink);
  await syncThrowRoutes(netlink, []);
  await removeUnusedShapers(netlink);
  await removeWireguard(netlink);
}

/** The nodes' addresses that pods reach under their own. On the way to any other, a pod's address may be dropped. */
function directlyReached(all: readonly Node[], tunnelled: readonly Peer[], uplink: Uplink): string[] {
  const behindTunnel = new Set(tunnelled.map(({ node, cidr }) => `${node.metadata.name} ${isIpv6(cidr)}`));
  return all
    .flatMap((node) => internalIpsOf(node).filter((ip) => !behindTunnel.has(`${node.metadata.name} ${isIpv6(ip)}`)))
    .filter((ip) => isOnLink(uplink, ip))
    .sort();
}

function ingressSourceOf(
  { ingressUid }: NetworkOptions,
  from: readonly string[],
  peers: readonly Peer[],
): IngressSource | undefined {
  const to = peers.filter(({ route }) => route === 'direct').map(({ cidr }) => cidr);
  return ingressUid === undefined || to.length === 0 ? undefined : { uid: ingressUid(), from, to };
}

function clientSourceOf(
  { serviceCidr }: NetworkOptions,
  podCidrs: readonly string[],
  tunnelled: readonly Peer[],
  isEncrypted: boolean,
): ClientSource {
  const to = tunnelled.map(({ cidr }) => cidr);
  return { from: podCidrs.map(gatewayAddress), to, serviceCidrs: serviceCidr?.split(',') ?? [], isEncrypted };
}

function nodeSourceOf(own: Node, peers: readonly Peer[], uplink: Uplink, admitted: readonly string[]): NodeSource {
  const to = peers.filter(({ route }) => route === 'direct').map(({ cidr }) => cidr);
  return { from: internalIpsOf(own).filter((ip) => isOnLink(uplink, ip)), to, admitted };
}

const clusterIpsOf = ({ spec }: Service): string[] =>
  (spec?.clusterIPs ?? [spec?.clusterIP ?? '']).filter((ip) => parseIp(ip) !== undefined).map(canonicalIp);

const pathIdentity = (node: Node): string => JSON.stringify([findingsOn(node), isNodeReady(node), nodeLossOf(node)]);

/** Returns the fields of a Node that the network depends on, so that other updates can be ignored. */
function identity(node: Node): string {
  return `${podCidrsOf(node).join()} ${internalIpsOf(node).join()} ${wireguardInputsOf(node)}`;
}
