import { join } from 'node:path';
import { Registry } from 'prom-client';
import { services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createSharedInformers } from '../client/shared-informers.ts';
import type { Logger } from '../lib/logger.ts';
import { includeInApiMetrics } from '../lib/metrics/metrics.ts';
import { nativeProgram } from '../lib/native-addon.ts';
import { SyncLoop } from '../lib/sync-loop.ts';
import { addServiceAddress, keepServiceAddress } from '../netlink/service-address.ts';
import { EndpointReachability } from '../node-loss/rules/endpoint-reachability.ts';
import type { Reachability } from '../node-loss/rules/reachability.ts';
import { serveMetrics } from '../transport/http/metrics-server.ts';
import { metricsPort } from './dns-service.ts';
import { hostResolvers } from './host-resolvers.ts';
import { MetricsListener, type PodNetworkRanges } from './metrics-listener.ts';
import { PortSharing, takesOver } from './port-sharing.ts';
import { dnsDirectory, Responder } from './responder.ts';
import { followRules } from './rules-source.ts';
import { ZoneDirectory } from './zone-directory.ts';
import { apexFile, isValidName, rulesFile, upstreamsFile } from './zone-format.ts';
import { ZoneWriter } from './zone-writer.ts';

export interface DnsOptions {
  readonly client: ApiClient;
  /** Reads the nodes, which the role of CoreDNS may not. Default: `client`. */
  readonly nodesClient?: ApiClient;
  /** Absent: every node counts as reachable. The proxy chooses the nodes to follow. */
  readonly reachability?: Reachability | undefined;
  readonly runDir: string;
  /** The address of the DNS Service, which becomes one of this host, or an address the host has. */
  readonly listen: { readonly host: string; readonly port: number };
  readonly clusterDomain: string;
  /** Resolvers for the rest of the world, as `address` or `address#port`; absent: those of `resolvConf`. */
  readonly upstreams?: readonly string[];
  /** Default: /etc/resolv.conf, which may be missing. */
  readonly resolvConf?: string | undefined;
  /** False: the address is there, and is not that of the Service. */
  readonly provideService?: boolean;
  /** The link that gets the address. Default: the link of Services. */
  readonly linkName?: string | undefined;
  /** Absent: the metrics are served only at the DNS address. */
  readonly podRanges?: PodNetworkRanges;
  /** Default: the `balsa-dns` of this build. */
  readonly program?: string;
  readonly logger: Logger;
}

export interface Dns {
  /** Resolves once queries are answered. */
  readonly listening: Promise<void>;
  /** Resolves once the answers are those of the cluster as it is. */
  readonly synced: Promise<void>;
  /** Why queries are not answered, or not from the current state. */
  problem(): string | undefined;
  /** Set while the responder hangs. */
  silence(): string | undefined;
  metrics(): Promise<string>;
  /** The responder goes on answering from the last state. */
  stop(): Promise<void>;
}

const responderCheckMs = 5000;
const resyncMs = 600_000;

/**
 * The cluster DNS of this node. Every node answers the DNS Service's address itself, on a link of its own, so that a query
 * does not leave the node. balsad writes the zone's files; a responder process serves them.
 */
export async function startDns(options: DnsOptions): Promise<Dns> {
  const { client, runDir, listen, provideService = true, program = nativeProgram('balsa-dns'), logger } = options;
  const domain = zoneDomain(options.clusterDomain);
  const directory = new ZoneDirectory(join(dnsDirectory(runDir), 'zone'));
  const informers = createSharedInformers(client, logger);
  const nodeInformers = createSharedInformers(options.nodesClient ?? client, logger);
  const endpoints =
    options.reachability &&
    new EndpointReachability(options.reachability, nodeInformers, () => writer.onReachabilityChanged());
  const writer: ZoneWriter = new ZoneWriter({
    informers,
    directory,
    domain,
    dnsAddress: listen.host,
    isReachable: endpoints?.isReachable,
    onChange: () => zone.request(),
  });
  const responder = new Responder({ program, runDir, listen, domain, onLost: () => serving.request(), logger });
  const serviceLister = informers.informer(services).lister;
  const sharing = provideService
    ? new PortSharing({
        listen,
        isTakenOver: () => serviceLister.list().some((one) => takesOver(one, listen.host)),
        onChange: () => serving.request(),
        logger,
      })
    : undefined;
  const resolvers =
    options.upstreams === undefined ? hostResolvers([listen.host], options.resolvConf) : () => options.upstreams ?? [];
  const metrics = (): Promise<string> => responder.metrics();
  const registry = { contentType: Registry.PROMETHEUS_CONTENT_TYPE, metrics };
  const podListener =
    options.podRanges && new MetricsListener(options.podRanges, { port: metricsPort, registry, logger });
  let metricsServer: { close(): void } | undefined;
  let isSynced = false;
  let isWritten = false;
  let isStopped = false;

  const zone = new SyncLoop({
    failure: 'cannot write the DNS zone',
    minInterval: 20,
    maxInterval: resyncMs,
    sync: async () => (isSynced ? writer.write() : undefined),
    logger,
  });
  const serving = new SyncLoop({
    failure: 'cluster DNS cannot listen',
    minInterval: 100,
    maxInterval: responderCheckMs,
    async sync() {
      directory.create();
      if (isWritten && directory.read(apexFile) === undefined) {
        writer.invalidate();
        zone.request();
      }
      if (provideService && metricsServer === undefined) {
        await addServiceAddress(listen.host, options.linkName);
        metricsServer = await serveMetrics({ host: listen.host, port: metricsPort, registry, logger });
      }
      try {
        writeRulesAndUpstreams(directory, rules.read(), resolvers);
      } finally {
        // The cluster's names do not depend on the host's resolv.conf.
        await sharing?.sync();
        await responder.ensure(sharing?.socketPort ?? listen.port);
      }
      await podListener?.sync();
    },
    logger,
  });
  const rules = followRules({ client, domain, address: listen.host, logger }, options.nodesClient ?? client, () =>
    serving.request(),
  );
  serving.request();
  const address = provideService ? keepServiceAddress(listen.host, logger, options.linkName) : undefined;
  const synced = Promise.all([informers.start(), nodeInformers.start()]).then(async () => {
    // Informers that are stopped stop waiting too. Their empty caches must not replace the zone.
    if (isStopped) return;
    isSynced = true;
    serving.request();
    await zone.completed();
    isWritten = true;
  });
  const excludeMetrics = includeInApiMetrics(metrics);

  return {
    listening: serving.completed(),
    synced,
    problem: () => serving.problem ?? zone.problem,
    silence: () => responder.problem,
    metrics,
    async stop() {
      isStopped = true;
      excludeMetrics();
      sharing?.stop();
      await Promise.all([zone.stop(), serving.stop(), rules.stop(), address?.stop()]);
      endpoints?.watch.stop();
      await Promise.all([informers.stop(), nodeInformers.stop()]);
      responder.release();
      metricsServer?.close();
      await podListener?.stop();
    },
  };
}

function zoneDomain(clusterDomain: string): string {
  const domain = clusterDomain.toLowerCase().replace(/\.$/, '');
  if (!isValidName(`hostmaster.${domain}`))
    throw new Error(`--cluster-domain: ${JSON.stringify(clusterDomain)} is not a DNS name`);
  return domain;
}

function writeRulesAndUpstreams(
  directory: ZoneDirectory,
  rules: Buffer | undefined,
  resolvers: () => readonly string[],
): void {
  if (rules !== undefined) directory.write(rulesFile, rules.length === 0 ? undefined : rules);
  const lines = resolvers().map((address) => `${address}\n`);
  directory.write(upstreamsFile, Buffer.from(lines.join('')));
}
