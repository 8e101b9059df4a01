import '../lib/bigint-json.ts';
import { setTimeout as delay } from 'node:timers/promises';
import type { CallRecord, RecordCall } from '../apimachinery/balsa/call-filters.ts';
import type { LoadedPlugins } from '../apimachinery/balsa/plugin-hooks.ts';
import type { Identity } from '../apimachinery/identity.ts';
import type { Resource } from '../apimachinery/resource.ts';
import type { ApiClient } from '../client/api-client.ts';
import { backgroundWork } from '../lib/background-work.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import { ComponentManager } from '../lib/components/manager.ts';
import { httpsUrl, isWildcard } from '../lib/host-port.ts';
import type { Logger } from '../lib/logger.ts';
import type { Store } from '../store/store.ts';
import type { DialTcp } from '../transport/dial.ts';
import type { ClientTrust } from '../transport/tls/client-trust.ts';
import type { Renewals } from '../transport/tls/renewals.ts';
import type { TlsVersion } from '../transport/tls/versions.ts';
import type { ServerStatus } from '../transport/tunnel/server-status.ts';
import type { AccessOptions } from './access.ts';
import type { ClusterAddresses } from './admission/address-owners.ts';
import type { TolerationSeconds } from './admission/default-tolerations.ts';
import type { TraefikOptions } from './admission/traefik-objects.ts';
import type { AggregatedResources } from './aggregation/aggregated-resources.ts';
import { AuditedClient } from './audit/audited-client.ts';
import { recordCall } from './audit/call-record.ts';
import type { AuditOptions } from './audit/configured-log.ts';
import type { TokenSettings } from './authentication/service-account-token.ts';
import type { ServingApi } from './filters/call-filters.ts';
import { InProcessFlow } from './flowcontrol/in-process-flow.ts';
import type { Exchange } from './http/exchange.ts';
import type { ListenerOptions } from './http/tls-listener.ts';
import { InProcessClient } from './in-process-client.ts';
import type { Fence } from './registry/fence.ts';
import { type ApiEnv, type ApiParts, apiComponents } from './server/components.ts';
import type { HistoryOptions } from './server/history.ts';
import { Phase } from './server/phase.ts';

export interface OwnRoute {
  readonly path: string;
  handle(exchange: Exchange, record: CallRecord): Promise<void>;
}

export interface ApiServerOptions {
  readonly store: Store;
  readonly listen: { readonly host: string; readonly port: number };
  /** Where clients inside the cluster reach this server. */
  readonly advertiseAddress: string;
  /** Where agents reach it that cannot reach that address. */
  readonly externalAddresses?: readonly string[];
  /** This host has no routes to pods and Services. */
  readonly withoutPodNetwork?: boolean;
  /** This server's node, and the addresses that its settings give away. Read at each use. Absent where the nodes are not Balsa's. */
  readonly network?: Omit<ClusterAddresses, 'serviceCidr'> & { readonly nodeName: string };
  /** Connects directly to a node, a pod or a Service. Default: by TCP. */
  readonly dial?: DialTcp | undefined;
  /** PEM. `requestHeaderCa`: of proxies that may name the user in headers. */
  readonly tls: {
    readonly cert: string;
    readonly key: string;
    readonly clientCa: string;
    readonly requestHeaderCa?: string;
    /** The common names of those proxies; empty allows any. Default: `front-proxy-client`. */
    readonly requestHeaderNames?: readonly string[];
    /** When these have other values, as certificates are renewed. */
    readonly renewals?: Renewals | undefined;
    readonly isRevoked?: ClientTrust['isRevoked'];
  };
  /** Default: TLS 1.2. */
  readonly tlsMinVersion?: TlsVersion;
  readonly serviceAccount: TokenSettings;
  /** The audiences of the tokens that this server accepts. Default: the issuers. */
  readonly audiences?: readonly string[];
  /** The client certificate that this server shows to kubelets, and the CA of their serving certificates. PEM. */
  readonly kubeletClient: { readonly cert: string; readonly key: string; readonly ca: string };
  /** This server's client certificate for extension servers, signed by the front proxy's CA. PEM. */
  readonly proxyClient?: { readonly cert: string; readonly key: string };
  readonly serviceCidr: string;
  readonly nodePortRange: { readonly from: number; readonly to: number };
  readonly clusterDomain: string;
  /** Absent: no audit log. */
  readonly audit?: AuditOptions;
  /** An EncryptionConfiguration: what is sealed in the store, and with which keys. Absent: nothing is. */
  readonly encryptionConfig?: string;
  /** Absent: the changes of objects are not recorded. */
  readonly history?: HistoryOptions;
  readonly access?: AccessOptions;
  /** How much is served at once, reads and writes together; default: 600. */
  readonly maxRequestsInflight?: number;
  /** A quantity; empty or absent: derived from the heap. */
  readonly maxStoredBytes?: string;
  /** Names of admission plug-ins that are off by default. */
  readonly enableAdmissionPlugins?: readonly string[];
  readonly disableAdmissionPlugins?: readonly string[];
  /** 0 or absent: no limit. */
  readonly maxRoutesPerNamespace?: number;
  readonly tolerationSeconds?: TolerationSeconds;
  readonly traefik?: TraefikOptions;
  /** An AdmissionConfiguration. */
  readonly admissionConfigFile?: string;
  /** The plugins of `--plugin-dir`. */
  readonly plugins?: LoadedPlugins | undefined;
  /** The StorageClass `local-path` is not created. */
  readonly withoutLocalPath?: boolean;
  /** `--profile cis`: admission has stricter defaults, and there is no profiling. */
  readonly isCis?: boolean;
  /** `--k3s-names`. */
  readonly k3sNames?: boolean;
  /** `metrics.k8s.io` is not served. */
  readonly withoutMetrics?: boolean;
  /** The parts of `--disable`, which `componentstatuses` leaves out. */
  readonly disabledParts?: readonly string[];
  /** When a request that has not begun to answer is given up; default: a minute. */
  readonly requestTimeoutMs?: number;
  /** How long requests are still served after `readyz` has begun to fail; default: not at all. */
  readonly shutdownDelayMs?: number;
  /** The status that the agents are told through their tunnels, besides whether this server is ready. */
  readonly statusForAgents?: () => Pick<ServerStatus, 'isLeader' | 'settings'>;
  /** Asked before an eviction from a cordoned node. Returns a sentence if the cluster would lose its quorum without that node. */
  readonly whyQuorumNeeds?: (node: string) => Promise<string | undefined>;
  /** compat(0.6.0): Returns the names of the servers that last started with that release. */
  readonly olderServers?: () => Promise<string[]>;
  /** Each takes the requests below a path from the handler chain. It checks their credentials, and tells `record` the user. */
  readonly ownRoutes?: readonly OwnRoute[];
  /** Gets the filters when the port opens, and undefined when it closes. */
  readonly onServing?: (api: ServingApi | undefined) => void;
  readonly divert?: ListenerOptions['divert'];
  /** For the `etcd-readiness` check of `/readyz`: says why the store cannot serve requests, if so. */
  readonly storeProblem?: () => string | undefined;
  /** For the `components` check of `/readyz`: says which of the server's components have failed, if any. */
  readonly failedComponents?: () => string | undefined;
  /** For the `leader` check of `/readyz`: says so when this server leads without its scheduler or controllers. */
  readonly leaderProblem?: () => string | undefined;
  /** Gives up the start. */
  readonly signal?: AbortSignal;
  readonly logger: Logger;
}

export interface ApiServer {
  /** Makes a token of these claims with the key of service accounts. */
  readonly signToken: (claims: Record<string, string>) => Promise<string>;
  readonly url: string;
  /** A client in this process, as `identity`. With the leader's fence its requests are background work, and its writes fail once another holds the fence. */
  clientFor(identity: Identity, fence?: Fence): ApiClient;
  readonly recordCall: RecordCall;
  /** The custom resources that are served now, each in one version. */
  customResources(): readonly Resource[];
  aggregatedResources(): AggregatedResources;
  /** Sends no client any more to a server that has left the cluster. */
  forgetServer(advertiseAddress: string): Promise<void>;
  /** Ends the connections that came to this address of the host. */
  disconnect(localAddress: string): void;
  /** The address from which a node's tunnel comes, if the node is connected and behind NAT. */
  natAddressOf(node: string): string | undefined;
  readonly followTunnels: ApiParts['tunnels']['follow'];
  /** Connects to a node's kubelet, directly or through its tunnel. */
  readonly kubeletDialer: ApiParts['egress']['toKubelet'];
  components(): readonly ComponentStatus[];
  /** Fails `/readyz`, ends watches, finishes the requests in flight, and closes. */
  stop(): Promise<void>;
}

/** Starts the API server and resolves when it serves. */
export async function startApiServer(options: ApiServerOptions): Promise<ApiServer> {
  const { logger } = options;
  const startedAt = performance.now();
  const phase = new Phase();
  const parts = new ComponentManager<ApiParts, ApiEnv>(apiComponents, {
    env: { options, phase },
    logger,
    logField: 'part',
    onUncaught: 'escalate',
  });
  await parts.start(options.signal);
  const host = isWildcard(options.listen.host) ? options.advertiseAddress : options.listen.host;
  const url = httpsUrl(host, parts.get('listener').address.port);
  logger.info({ url, ms: Math.round(performance.now() - startedAt) }, 'the API server is ready');

  const audit = parts.get('audit');
  return {
    url,
    signToken: (claims) => parts.get('auth').tokens.signClaims(claims),
    clientFor(identity, fence) {
      const flow = new InProcessFlow(parts.get('fairness'), identity, fence === undefined ? undefined : backgroundWork);
      const client = new InProcessClient(parts.get('resources').api, identity, flow, fence);
      return audit === undefined ? client : new AuditedClient(client, audit);
    },
    recordCall: (head) => recordCall(() => audit, head),
    customResources: () => parts.get('extensions').customResources.handles(),
    aggregatedResources: () => parts.get('extensions').aggregator.resources(),
    forgetServer: (address) => parts.get('kubernetes-service').forget(address),
    disconnect: (localAddress) => parts.get('listener').disconnect(localAddress),
    natAddressOf: (node) => parts.get('egress').natAddressOf(node),
    followTunnels: (listener) => parts.get('tunnels').follow(listener),
    kubeletDialer: (node, address) => parts.get('egress').toKubelet(node, address),
    components: () => parts.status(),
    async stop() {
      phase.isStopping = true;
      // Load balancers have this long to notice.
      await delay(options.shutdownDelayMs ?? 0);
      await parts.stop();
    },
  };
}
