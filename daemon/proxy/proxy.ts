// The Service proxy of one node, which does kube-proxy's job. Informers keep a `ServiceTable`
// current. One sync loop turns that table into plain rules, and a `RuleBackend` writes them to the
// kernel: as nftables, iptables or IPVS. No packet passes through balsad.
//
// These invariants hold:
// - The rules stay in the kernel when the proxy stops, so Services work while balsad is down.
// - No rule is written before the informers have synced. A restart therefore never replaces working
//   rules with those of a half-read cluster.
// - Syncs do not overlap, and each hands the backend the whole desired state. A failed sync is
//   simply repeated.
import { createServer, type Server } from 'node:http';
import { Registry } from 'prom-client';
import type { Node, Service } from '../apimachinery/types/core-v1.ts';
import type { EndpointSlice } from '../apimachinery/types/discovery-v1.ts';
import { endpointslices, nodes, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import type { SharedInformers } from '../client/informer.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import { warnOf } from '../lib/components/health-checks.ts';
import type { Logger } from '../lib/logger.ts';
import { includeInApiMetrics } from '../lib/metrics/metrics.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { tcpKeepalive } from '../lib/tcp-keepalive.ts';
import { guardListeners } from '../lib/uncaught-errors.ts';
import { conntrackSettings, replaceKernelDefaults } from '../netlink/kernel-defaults.ts';
import { type KernelWatch, watchKernel } from '../netlink/kernel-watch.ts';
import { loadNetlink, type Netlink } from '../netlink/netlink.ts';
import { applySysctls, differingSysctls, type Sysctls } from '../netlink/sysctls.ts';
import type { Reachability } from '../node-loss/rules/reachability.ts';
import { Failover } from '../node-loss/traffic/failover.ts';
import { serveMetrics } from '../transport/http/metrics-server.ts';
import { limitConnections } from '../transport/http/server-limits.ts';
import { apiEndpointTranslator } from './api-endpoints.ts';
import { cleanupBackends, type ProxyMode, selectBackend } from './backends.ts';
import { HealthCheckServers, healthzListener, ProxyHealth } from './health-server.ts';
import { createProxyMetrics, type ProxyMetrics } from './metrics.ts';
import type { NodePortOptions } from './node-port-addresses.ts';
import type { Reserved } from './reserved-addresses.ts';
import type { NodeFrontends } from './service-port-rules.ts';
import { ServiceRoutes } from './service-routes.ts';
import { internalEndpoints, type RuleBackend, type ServiceRules } from './service-rules.ts';
import { ServiceTable } from './service-table.ts';
import { forgetStaleConnections } from './stale-connections.ts';
import { UnansweredConnections } from './unanswered-connections.ts';

export interface ProxyOptions extends NodePortOptions {
  readonly client: ApiClient;
  /** Shared with the other parts of this process; absent: informers of its own. */
  readonly informers?: SharedInformers;
  readonly nodeName: string;
  readonly nodeIps: readonly string[];
  /** One CIDR, or two separated by a comma in a dual-stack cluster. */
  readonly clusterPodCidr: string;
  readonly backend: ProxyMode;
  readonly reserved?: Reserved;
  readonly trustedCidrs?: readonly string[];
  /** Absent: every node counts as reachable. */
  readonly reachability?: Reachability | undefined;
  /** Open connections to a lost node wait for its return, and are not reset. */
  readonly keepsConnections?: boolean;
  /** The URLs at which this node reaches the servers. Its pods are sent to the same. */
  readonly dialledServers?: () => readonly string[];
  /** Says which LoadBalancer Services this node serves on its own addresses. */
  readonly nodeBalancer?: ((informers: SharedInformers, onChange: () => void) => NodeBalancer) | undefined;
  /** Where `/healthz` and `/livez` are; null: nowhere. Default: port 10256 of all addresses. */
  readonly health?: { readonly host: string; readonly port: number } | null;
  /** Where `/metrics` and `/proxyMode` are; null: nowhere. Default: port 10249 of localhost. */
  readonly metricsServer?: { readonly host: string; readonly port: number } | null;
  /** Milliseconds between two syncs of the kernel's rules, and between two checks that the rules are intact. */
  readonly minSyncInterval?: number;
  readonly maxSyncInterval?: number;
  readonly netlink?: Netlink;
  readonly logger: Logger;
}

interface NodeBalancer {
  frontends(): Promise<NodeFrontends>;
  stop(): Promise<void>;
}

export interface Proxy {
  /** The backend in use. */
  readonly mode: RuleBackend['name'];
  /** Resolves once the kernel has been programmed for the first time. */
  readonly synced: Promise<void>;
  /** Why the kernel does not have the current rules, if it does not. */
  problem(): string | undefined;
  /** Serves the announcer's report to the other nodes, at `/pool-addresses` of the health port. */
  servePoolReport(report: () => object): void;
  stop(): Promise<void>;
}

const changeTriggerAnnotation = 'endpoints.kubernetes.io/last-change-trigger-time';
const excludeFromLoadBalancersTaint = 'ToBeDeletedByClusterAutoscaler';

const failure = 'cannot write the rules of Services';

const registry = new Registry();
let sharedMetrics: ProxyMetrics | undefined;

/** The service proxy of this node, in the network namespace of this process. Its rules stay when it stops. */
export async function startProxy(options: ProxyOptions): Promise<Proxy> {
  const netlink = options.netlink ?? loadNetlink();
  sharedMetrics ??= createProxyMetrics(registry);
  const metrics = sharedMetrics;
  const backend = await selectBackend(options.backend, {
    netlink,
    logger: options.logger,
    clusterPodCidrs: options.clusterPodCidr.split(','),
    nodeIps: options.nodeIps,
    nodePortCidrs: options.nodePortCidrs,
  });
  const proxy = new ServiceProxy(options, netlink, backend, metrics);
  await proxy.start();
  // The first rules load the kernel's conntrack module.
  void proxy.synced.then(() => replaceKernelDefaults(conntrackSettings(), options.logger));
  return proxy;
}

class ServiceProxy implements Proxy {
  readonly mode: RuleBackend['name'];
  readonly #synced = Promise.withResolvers<void>();
  readonly synced = this.#synced.promise;
  readonly #options: ProxyOptions;
  readonly #netlink: Netlink;
  readonly #backend: RuleBackend;
  readonly #metrics: ProxyMetrics;
  /** Undefined until the first rules are written. */
  #sysctls: Sysctls | undefined;
  readonly #routes: ServiceRoutes;
  readonly #health = new ProxyHealth();
  readonly #healthChecks: HealthCheckServers;
  readonly #table: ServiceTable;
  readonly #verifyIntervalMs: number;
  readonly #loop: SyncLoop;
  readonly #watch: KernelWatch;
  readonly #informers: SharedInformers;
  readonly #translateApiEndpoints: (recheck: boolean) => void;
  readonly #nodeBalancer: NodeBalancer | undefined;
  readonly #failover: Failover | undefined;
  readonly #unsubscribe: readonly (() => void)[];
  #healthServer: Server | undefined;
  #poolReport = (): object => ({});
  #metricsServer: Awaited<ReturnType<typeof listenForMetrics>>;
  #excludeMetrics: (() => void) | undefined;
  #started: Promise<void> | undefined;
  readonly #unanswered: UnansweredConnections;
  #programmed: ServiceRules = { ports: new Map() };
  /** The times of the endpoint changes that are not programmed yet. */
  #triggers: number[] = [];
  #isNodeEligible = true;
  #areInformersReady = false;
  #hasKernelChanged = false;
  #verifiedAt = Number.NEGATIVE_INFINITY;

  constructor(options: ProxyOptions, netlink: Netlink, backend: RuleBackend, metrics: ProxyMetrics) {
    const {
      client,
      logger,
      nodeIps,
      minSyncInterval: minInterval = 20,
      maxSyncInterval: maxInterval = 30_000,
    } = options;
    this.mode = backend.name;
    this.#options = options;
    this.#netlink = netlink;
    this.#backend = backend;
    this.#metrics = metrics;
    this.#routes = new ServiceRoutes(netlink, nodeIps);
    this.#healthChecks = new HealthCheckServers(logger, this.#health, options);
    this.#table = createServiceTable(options);
    this.#unanswered = new UnansweredConnections(netlink, nodeIps, logger);
    this.#verifyIntervalMs = maxInterval;
    this.#loop = new SyncLoop({ sync: () => this.#sync(), failure, minInterval, maxInterval, logger });
    this.#watch = watchKernel({
      netlink,
      concerns: (event) =>
        backend.notice(event) || this.#routes.concerns(event) || this.#failover?.concerns(event) === true,
      poll: async () => `${differingSysctls(this.#sysctls ?? {})} ${await backend.poll?.()}`,
      onChange: () => {
        this.#hasKernelChanged = true;
        this.#loop.request();
      },
      logger,
    });
    this.#informers = options.informers ?? createSharedInformers(client, logger);
    const shared = { informers: this.#informers, table: this.#table, requestSync: () => this.#request(), logger };
    this.#translateApiEndpoints = apiEndpointTranslator({ ...shared, dialledServers: options.dialledServers });
    const { reachability, keepsConnections, nodeName } = options;
    this.#failover = reachability && new Failover({ ...shared, reachability, keepsConnections, nodeName, netlink });
    this.#nodeBalancer = options.nodeBalancer?.(this.#informers, () => this.#request());
    this.#unsubscribe = this.#follow();
  }

  servePoolReport(report: () => object): void {
    this.#poolReport = report;
  }

  /** Opens the health and metrics ports, and starts the informers without waiting for them. */
  async start(): Promise<void> {
    const { logger } = this.#options;
    this.#healthServer = await listen(
      this.#options,
      this.#health,
      () => this.#isNodeEligible,
      () => this.#poolReport(),
    );
    this.#metricsServer = await listenForMetrics(this.#options, this.mode);
    this.#excludeMetrics = includeInApiMetrics(() => registry.metrics());
    this.#started = this.#informers.start().then(
      () => {
        this.#areInformersReady = true;
        logger.info({ backend: this.mode }, 'service proxy started');
        this.#request();
      },
      (error: unknown) => logger.error({ err: error }, 'the proxy cannot read Services'),
    );
  }

  problem(): string | undefined {
    return this.#loop.problem;
  }

  async stop(): Promise<void> {
    this.#excludeMetrics?.();
    this.#watch.stop();
    for (const stop of this.#unsubscribe) stop();
    if (this.#options.informers === undefined) await this.#informers.stop();
    await this.#started;
    await this.#loop.stop();
    await this.#unanswered.stop();
    await this.#nodeBalancer?.stop();
    this.#healthChecks.stop();
    this.#metricsServer?.close();
    this.#healthServer?.close();
    this.#healthServer?.closeAllConnections();
    await this.#failover?.stop();
  }

  /** Follows Services, EndpointSlices and this node. Returns the functions that unsubscribe. */
  #follow(): (() => void)[] {
    const request = (): void => this.#request();
    const remember = (slice: EndpointSlice): void => {
      const trigger = Date.parse(slice.metadata.annotations?.[changeTriggerAnnotation] ?? '');
      // Changes from before the proxy's start are left out of its latency metric.
      if (this.#areInformersReady && !Number.isNaN(trigger)) this.#triggers.push(trigger);
    };
    const nodeChanged = (node: Node): void => {
      this.#isNodeEligible = takesLoadBalancerTraffic(node);
      if (this.#table.setNode(node)) request();
    };
    return [
      ...followServices(this.#informers, this.#table, this.#metrics, { request, remember }),
      this.#informers
        .informer(nodes, { fieldSelector: `metadata.name=${this.#options.nodeName}` })
        .addHandler({ onAdd: nodeChanged, onUpdate: nodeChanged }),
    ];
  }

  #request(): void {
    this.#metrics.lastQueued.setToCurrentTime();
    this.#health.queued();
    this.#loop.request();
  }

  async #sync(): Promise<void> {
    if (!this.#areInformersReady) return;
    const start = performance.now();
    const triggers = this.#triggers;
    this.#triggers = [];
    const verify = this.#hasKernelChanged || start - this.#verifiedAt >= this.#verifyIntervalMs;
    this.#hasKernelChanged = false;
    if (verify) this.#verifiedAt = start;
    try {
      await this.#program(verify, start, triggers);
    } catch (error) {
      this.#triggers = [...triggers, ...this.#triggers];
      this.#hasKernelChanged ||= verify;
      this.#metrics.syncFailures.inc();
      throw error;
    }
  }

  /**
   * One sync.
   *
   * 1. Compute the rules, taking into account the nodes that are unreachable.
   * 2. With `verify`, check that the kernel still has the previous rules. A firewall's reload may
   *    have removed them.
   * 3. Write the rules.
   * 4. Remove the conntrack entries that the change has made stale. This comes after the write, or
   *    the next packet would create the same entry again.
   * 5. Update the health check ports and the routes of the cluster IPs.
   */
  async #program(verify: boolean, start: number, triggers: readonly number[]): Promise<void> {
    const { logger, nodeIps } = this.#options;
    if (this.#nodeBalancer !== undefined) this.#table.setNodeFrontends(await this.#nodeBalancer.frontends());
    this.#translateApiEndpoints(verify);
    this.#failover?.beforeSync();
    const desired = this.#table.rules();
    const lost = verify && !(await this.#backend.intact());
    if (lost && this.#programmed.ports.size > 0) logger.warn('restoring Service rules that another program changed');
    const applied = await this.#backend.sync(desired);
    this.#sysctls ??= allowLoopbackNodePorts(logger);
    if (verify && applySysctls(this.#sysctls).length > 0) this.#watch.wrote();
    if (this.#backend.poll !== undefined && applied.added + applied.removed > 0) this.#watch.wrote();
    // UDP flows that began while the rules were lost would stay untranslated.
    const before = lost ? { ports: new Map() } : this.#programmed;
    const forgotten = await forgetStaleConnections(this.#netlink, before, desired, nodeIps);
    for (const [family, count] of forgotten) {
      this.#metrics.cleanedConntrackEntries.inc({ ip_family: family === 'ip' ? 'IPv4' : 'IPv6' }, count);
    }
    if (applied.added + applied.removed > 0) this.#unanswered.requestSweep(desired);
    await this.#failover?.afterSync(desired, verify);
    this.#programmed = desired;
    this.#healthChecks.sync(this.#table.healthChecks());
    await this.#routes.sync(desired, verify);
    const seconds = (performance.now() - start) / 1000;
    observeSync(this.#metrics, seconds, applied.full, triggers);
    countLocalPolicies(this.#metrics, desired);
    this.#health.updated();
    if (applied.added + applied.removed > 0) {
      logger.debug({ ...applied, ports: desired.ports.size, milliseconds: seconds * 1000 }, 'kernel programmed');
    }
    for (const port of applied.conflicts)
      logger.warn({ port }, "a Service's address and port are already used by another Service");
    this.#synced.resolve();
  }
}

function createServiceTable(options: ProxyOptions): ServiceTable {
  const { client, nodeName, nodeIps, trustedCidrs, reserved, logger } = options;
  const recorder = createEventRecorder(client, { component: 'kube-proxy', host: nodeName, logger });
  const onRefused = (service: Service, what: string): void =>
    recorder.event(service, 'Warning', 'AddressReserved', `${what} is not served: the cluster itself needs it`);
  return new ServiceTable({ nodeName, zone: '', nodeIps, trustedCidrs }, reserved && { reserved, onRefused });
}

const takesLoadBalancerTraffic = (node: Node): boolean =>
  node.metadata?.deletionTimestamp === undefined &&
  (node.spec?.taints ?? []).every((taint) => taint.key !== excludeFromLoadBalancersTaint);

/** Keeps `table` up to date with Services and EndpointSlices. Returns the functions that unsubscribe. */
function followServices(
  informers: SharedInformers,
  table: ServiceTable,
  metrics: ProxyMetrics,
  { request, remember }: { request(): void; remember(slice: EndpointSlice): void },
): (() => void)[] {
  const serviceChanged = (change: () => void) => {
    change();
    metrics.serviceChangesTotal.inc();
    metrics.serviceChangesPending.inc();
    request();
  };
  const sliceChanged = (change: () => void) => {
    change();
    metrics.endpointChangesTotal.inc();
    metrics.endpointChangesPending.inc();
    request();
  };
  return [
    informers.informer(services).addHandler({
      onAdd: (service: Service) => serviceChanged(() => table.setService(service)),
      onUpdate: (service: Service) => serviceChanged(() => table.setService(service)),
      onDelete: (service: Service) => serviceChanged(() => table.deleteService(service)),
    }),
    informers.informer(endpointslices).addHandler({
      onAdd: (slice) =>
        sliceChanged(() => {
          table.setSlice(slice);
          remember(slice);
        }),
      onUpdate: (slice, old) =>
        sliceChanged(() => {
          table.setSlice(slice, old);
          remember(slice);
        }),
      onDelete: (slice) => sliceChanged(() => table.deleteSlice(slice)),
    }),
  ];
}

/** `triggers`: the times of the endpoint changes that this sync has programmed. */
function observeSync(metrics: ProxyMetrics, seconds: number, isFull: boolean, triggers: readonly number[]): void {
  metrics.syncDuration.observe(seconds);
  (isFull ? metrics.fullSyncDuration : metrics.partialSyncDuration).observe(seconds);
  for (const trigger of triggers) metrics.programmingDuration.observe(Math.max(0, Date.now() - trigger) / 1000);
  metrics.lastSync.setToCurrentTime();
  metrics.endpointChangesPending.set(0);
  metrics.serviceChangesPending.set(0);
}

function listenForMetrics(
  { metricsServer = { host: '127.0.0.1', port: 10_249 }, logger }: ProxyOptions,
  mode: string,
): ReturnType<typeof serveMetrics> | undefined {
  if (metricsServer === null) return undefined;
  return serveMetrics({
    ...metricsServer,
    registry,
    pages: { '/proxyMode': () => mode, '/healthz': () => 'ok' },
    logger,
  });
}

/** Takes away everything that any backend ever wrote in this network namespace. */
export async function removeProxyRules(logger: Logger): Promise<void> {
  await cleanupBackends(loadNetlink(), logger);
}

/**
 * Lets connections to a node port on 127.0.0.1 be sent to a pod. The backends drop packets that would abuse it (CVE-2020-8558),
 * so their rules come first. Returns the settings to keep.
 */
function allowLoopbackNodePorts(logger: Logger): Sysctls {
  const sysctls = { 'net/ipv4/conf/all/route_localnet': '1' };
  try {
    applySysctls(sysctls);
    return sysctls;
  } catch (error) {
    logger.warn({ err: error }, 'node ports will not answer on 127.0.0.1');
    return {};
  }
}

function countLocalPolicies(metrics: ProxyMetrics, rules: ServiceRules): void {
  let internal = 0;
  let external = 0;
  for (const rule of rules.ports.values()) {
    if (!rule.hasAnyEndpoints) continue;
    if (rule.internalLocal && internalEndpoints(rule).length === 0) internal++;
    if (rule.externalLocal && rule.localEndpoints.length === 0) external++;
  }
  metrics.noLocalEndpoints.set({ traffic_policy: 'internal' }, internal);
  metrics.noLocalEndpoints.set({ traffic_policy: 'external' }, external);
}

async function listen(
  options: ProxyOptions,
  health: ProxyHealth,
  isEligible: () => boolean,
  poolReport: () => object,
): Promise<Server | undefined> {
  if (options.health === null) return undefined;
  const { host, port } = options.health ?? { host: '0.0.0.0', port: 10256 };
  const server = guardListeners(
    options.logger,
    createServer(tcpKeepalive, healthzListener(health, isEligible, poolReport)),
  );
  limitConnections(server);
  await new Promise<void>((resolve) => {
    server.once('listening', resolve);
    server.once('error', (error) => {
      options.logger.error({ err: error, host, port }, 'the health check of the proxy is not reachable');
      warnOf(options.logger, `its health check is not served: ${error.message}; change --proxy-health-port`);
      resolve();
    });
    server.listen(port, host);
  });
  return server;
}
