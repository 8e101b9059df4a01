import { setTimeout as delay } from 'node:timers/promises';
import type { Identity } from '../apimachinery/identity.ts';
import type { Resource } from '../apimachinery/resource.ts';
import { readTextFile } from '../apimachinery/text-file.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Logger } from '../lib/logger.ts';
import { encryptedStore } from '../store/encryption/encrypted-store.ts';
import type { Store } from '../store/store.ts';
import type { ClientTrust } from '../transport/tls/client-trust.ts';
import { live } from '../transport/tls/live.ts';
import type { Renewals } from '../transport/tls/renewals.ts';
import type { TlsVersion } from '../transport/tls/versions.ts';
import { type AccessOptions, authenticatorsOf, authorizersOf, bearerTokens } from './access.ts';
import { AdmissionChain } from './admission/admission.ts';
import { connectionRequest } from './admission/connection-request.ts';
import { defaultPlugins } from './admission/default-plugins.ts';
import { MutatingPolicies } from './admission/policy/mutating-policies.ts';
import { keepPolicyStatus } from './admission/policy/policy-status.ts';
import { ValidatingPolicies } from './admission/policy/validating-policies.ts';
import { AdmissionVariables } from './admission/policy/variables.ts';
import { unreadablePolicies } from './admission/unreadable-policies.ts';
import { WebhookClient } from './admission/webhook/webhook-client.ts';
import { Webhooks } from './admission/webhook/webhooks.ts';
import { Aggregator } from './aggregation/aggregator.ts';
import { CustomApiServices } from './aggregation/custom-api-services.ts';
import { openAuditLog } from './audit/audit-log.ts';
import { AuditedClient } from './audit/audited-client.ts';
import { parseAuditPolicy } from './audit/policy.ts';
import { ClientCertificateAuthenticator } from './authentication/client-certificate.ts';
import { legacyTokens } from './authentication/legacy-token.ts';
import { RequestHeaderAuthenticator } from './authentication/request-header.ts';
import { ServiceAccountTokens, serviceAccountTokens } from './authentication/service-account-token.ts';
import type { AuthorizerChain } from './authorization/authorizer.ts';
import { ingressCertificates } from './authorization/ingress-certificates.ts';
import { NodeAuthorizer } from './authorization/node.ts';
import { RbacAuthorizer } from './authorization/rbac.ts';
import { reviews } from './authorization/reviews.ts';
import { publishApiServices } from './bootstrap/api-services.ts';
import { ensureSystemObjects, publishAuthentication, publishServiceRange } from './bootstrap/bootstrap.ts';
import { reconcileDefaultPolicy } from './bootstrap/default-policy.ts';
import { maintainFlowControl } from './bootstrap/flow-control.ts';
import { maintainIpAddresses } from './bootstrap/ip-addresses.ts';
import { maintainKubernetesService } from './bootstrap/kubernetes-service.ts';
import { startStep } from './bootstrap/start-step.ts';
import { CustomResources } from './customresources/custom-resources.ts';
import { componentStatuses } from './discovery/component-statuses.ts';
import { Discovery } from './discovery/discovery.ts';
import { versionInfo } from './discovery/version.ts';
import { EncryptionKeys } from './encryption/encryption-keys.ts';
import { HandlerChain } from './filters/handler-chain.ts';
import { PriorityAndFairness } from './flowcontrol/priority-and-fairness.ts';
import { seatsOf } from './flowcontrol/work-estimate.ts';
import { serverHealth } from './http/health.ts';
import { createOpenApiHandler } from './http/openapi-handler.ts';
import { createPathHandler } from './http/paths.ts';
import { ResourceHandler } from './http/resource-handler.ts';
import { type ListenerTls, listen } from './http/tls-listener.ts';
import { InProcessClient } from './in-process-client.ts';
import { Connector } from './kubelet/connect.ts';
import { formatMebibytes, heapBytes, memoryBudget } from './memory-budget.ts';
import { OpenApi } from './openapi/openapi.ts';
import { trackUpdate } from './patch/managed-fields.ts';
import { compactRegularly } from './registry/compaction.ts';
import type { Fence } from './registry/fence.ts';
import { Registry } from './registry/registry.ts';
import { followServiceRanges, reserveForServices } from './registry/service-reservations.ts';
import { parseMaxStoredBytes } from './registry/storage-limit.ts';
import { measuredStore, measureStorage } from './registry/storage-metrics.ts';
import { cacheKey } from './registry/stored-object.ts';
import { ResourceApi, type VirtualResource } from './resource-api.ts';
import { resourceMetrics } from './resourcemetrics/resource-metrics.ts';
import { NodeUsage, type StatsSummary } from './resourcemetrics/usage.ts';
import { ServiceAllocator } from './resources/service-allocation.ts';
import { resourceRows } from './resources/table.ts';
import { bindings, podBinding } from './subresources/binding.ts';
import { podEviction } from './subresources/eviction.ts';
import { tokenRequests, tokenReviews } from './subresources/token.ts';
import { describeUnreadable } from './watchcache/unreadable-object.ts';

export interface ApiServerOptions {
  readonly store: Store;
  readonly listen: { readonly host: string; readonly port: number };
  /** Where clients inside the cluster reach this server. */
  readonly advertiseAddress: string;
  /** PEM. `requestHeaderCa`: of proxies that may name the user in headers. */
  readonly tls: {
    readonly cert: string;
    readonly key: string;
    readonly clientCa: string;
    readonly requestHeaderCa?: string;
    /** When these have other values, as certificates are renewed. */
    readonly renewals?: Renewals | undefined;
    readonly isRevoked?: ClientTrust['isRevoked'];
  };
  /** Default: TLS 1.2. */
  readonly tlsMinVersion?: TlsVersion;
  /** Keys in PEM. */
  readonly serviceAccount: {
    readonly signingKey: string;
    readonly verificationKeys: readonly string[];
    readonly issuer: string;
  };
  /** What this server shows to kubelets, and the authority of their serving certificates. PEM. */
  readonly kubeletClient: { readonly cert: string; readonly key: string; readonly ca: string };
  /** What this server shows to extension servers: a certificate of the front proxy's authority. PEM. */
  readonly proxyClient?: { readonly cert: string; readonly key: string };
  readonly serviceCidr: string;
  readonly nodePortRange: { readonly from: number; readonly to: number };
  readonly clusterDomain: string;
  /** What is recorded, a Policy of audit.k8s.io/v1, and the file the events go to. Absent: nothing. */
  readonly audit?: { readonly policyFile: string; readonly logPath: string };
  /** An EncryptionConfiguration: what is sealed in the store, and with which keys. Absent: nothing is. */
  readonly encryptionConfig?: string;
  readonly access?: AccessOptions;
  /** How much is served at once, reads and writes together; default: 600. */
  readonly maxRequestsInflight?: number;
  /** A quantity; empty or absent: derived from the heap. */
  readonly maxStoredBytes?: string;
  /** Names of admission plug-ins that are off by default. */
  readonly enableAdmissionPlugins?: readonly string[];
  /** When a request that has not begun to answer is given up; default: a minute. */
  readonly requestTimeoutMs?: number;
  /** How long requests are still served after `readyz` has begun to fail; default: not at all. */
  readonly shutdownDelayMs?: number;
  readonly logger: Logger;
}

export interface ApiServer {
  /** Makes a token of these claims with the key of service accounts. */
  readonly signToken: (claims: Record<string, string>) => Promise<string>;
  readonly url: string;
  /** A client in this process, as `identity`; its writes fail once another holds the fence. */
  clientFor(identity: Identity, fence?: Fence): ApiClient;
  /** The custom resources that are served now, each in one version. */
  customResources(): readonly Resource[];
  /** Sends no client any more to a server that has left the cluster. */
  forgetServer(advertiseAddress: string): Promise<void>;
  /** Ends the connections that came to this address of the host. */
  disconnect(localAddress: string): void;
  /** Says not ready, ends watches, finishes what is under way, closes. */
  stop(): Promise<void>;
}

const frontProxyName = 'front-proxy-client';
const stopGraceMs = 5000;

/** Starts the API server and resolves when it serves. */
export async function startApiServer(options: ApiServerOptions): Promise<ApiServer> {
  const { logger } = options;
  const maxStoredBytes = parseMaxStoredBytes(options.maxStoredBytes);
  const measured = measuredStore(options.store, resourceRows);
  const encryptionLogger = logger.child({ part: 'encryption' });
  const keys =
    options.encryptionConfig === undefined
      ? undefined
      : new EncryptionKeys(options.encryptionConfig, resourceRows, encryptionLogger);
  const store = keys === undefined ? measured : encryptedStore(measured, keys, encryptionLogger);
  const startedAt = performance.now();

  const webhooks: Webhooks = new Webhooks(
    () => registry,
    () => webhookClient,
    () => admissionVariables,
    logger,
  );
  const mutatingPolicies: MutatingPolicies = new MutatingPolicies(
    () => registry,
    () => admissionVariables,
  );
  const policies: ValidatingPolicies = new ValidatingPolicies(
    () => registry,
    () => admissionVariables,
  );
  const admission = new AdmissionChain(
    defaultPlugins({
      registry: () => registry,
      customResources: () => customResources,
      rbac: () => rbac,
      authorizer: () => authorizer,
      enabled: options.enableAdmissionPlugins ?? [],
      dynamic: [
        unreadablePolicies(() => registry),
        mutatingPolicies.plugin,
        webhooks.mutating,
        policies.plugin,
        webhooks.validating,
      ],
    }),
  );
  const registry: Registry = new Registry({
    store,
    rows: resourceRows,
    track: trackUpdate,
    admission,
    maxStoredBytes,
    logger,
  });
  await registry.hub.start();
  const sizes = {
    stored: formatMebibytes(registry.hub.usage.storedBytes),
    limit: formatMebibytes(maxStoredBytes),
    heap: formatMebibytes(heapBytes),
  };
  if (maxStoredBytes > memoryBudget.stored)
    logger.warn(sizes, '--max-stored-bytes is more than an eighth of the heap: the server may run out of memory');
  else logger.info(sizes, 'the stored objects are loaded');

  const cacheOf = (group: string, resource: string) => registry.hub.cacheOf(registry.require(group, 'v1', resource));
  const serviceCidrs = options.serviceCidr.split(',');
  const allocator = new ServiceAllocator({ serviceCidrs, nodePortRange: options.nodePortRange });
  registry.reservations.reserve = reserveForServices(allocator, cacheOf('', 'services'));
  followServiceRanges(allocator, cacheOf('networking.k8s.io', 'servicecidrs'), serviceCidrs);

  const rbacGroup = 'rbac.authorization.k8s.io';
  const rbac: RbacAuthorizer = new RbacAuthorizer({
    roles: cacheOf(rbacGroup, 'roles'),
    roleBindings: cacheOf(rbacGroup, 'rolebindings'),
    clusterRoles: cacheOf(rbacGroup, 'clusterroles'),
    clusterRoleBindings: cacheOf(rbacGroup, 'clusterrolebindings'),
  });
  const access = options.access ?? {};
  const authorizer: AuthorizerChain = authorizersOf(
    access,
    { node: new NodeAuthorizer(cacheOf), rbac, ingress: ingressCertificates(cacheOf) },
    logger,
  );

  const webhookClient: WebhookClient = new WebhookClient(registry);
  const admissionVariables: AdmissionVariables = new AdmissionVariables(registry, authorizer);

  const { issuer } = options.serviceAccount;
  const tokens = new ServiceAccountTokens({
    ...options.serviceAccount,
    objects: {
      metadataOf: (resource, namespace, name) => cacheOf('', resource).get(cacheKey(namespace, name))?.object.metadata,
      catchUp: () => registry.reads.reach(undefined),
    },
  });
  const audiences = [issuer];
  const bearers = bearerTokens(
    access,
    [serviceAccountTokens(tokens), legacyTokens(tokens, registry, logger)],
    cacheOf('', 'secrets'),
    audiences,
  );
  const authenticators = authenticatorsOf(
    access,
    [
      ...(options.tls.requestHeaderCa === undefined
        ? []
        : [new RequestHeaderAuthenticator(options.tls, [frontProxyName])]),
      new ClientCertificateAuthenticator(options.tls),
    ],
    bearers,
  );

  const connector = new Connector(registry, authorizer, options.kubeletClient);
  const usage = new NodeUsage(async (node) => (await connector.read(node, '/stats/summary')) as StatsSummary, logger);
  const virtual: VirtualResource[] = [
    ...reviews,
    tokenReviews(bearers),
    bindings,
    componentStatuses(store),
    ...resourceMetrics(registry, usage),
  ];
  const api = new ResourceApi(registry, authorizer, rbac, {
    subresources: new Map([
      ['pods/binding', podBinding],
      ['pods/eviction', podEviction],
      ['serviceaccounts/token', tokenRequests(tokens, audiences)],
    ]),
    virtual: new Map(
      virtual.map((resource) => [
        `${resource.kind.group}/${resource.kind.version}/${resource.kind.resource}`,
        resource,
      ]),
    ),
    readElsewhere: (path, identity) => aggregator.read(path, identity),
    connect: async (context, row) => {
      // Reading a log is a read.
      if (context.request.subresource !== 'log') {
        const request = connectionRequest(context, row);
        await admission.admit(request);
        await admission.validate(request);
      }
      await connector.connect(context, row);
    },
  });

  let stopping = false;
  let bootstrapped = false;
  const health = serverHealth({
    isLoaded: () => registry.hub.ready,
    isBootstrapped: () => bootstrapped,
    isStopping: () => stopping,
    unreadable: () => describeUnreadable(registry.hub.unreadable()),
  });
  const serverAddress = (port: number) => `${bracketed(options.advertiseAddress)}:${port}`;
  const discovery = new Discovery(resourceRows, virtual);
  const builtIn = discovery.groupVersions();
  const builtInGroups = new Set(builtIn.map(([group]) => group));
  const customApiServices = new CustomApiServices(registry, logger);
  const openApi = new OpenApi(versionInfo.gitVersion);
  const aggregator: Aggregator = new Aggregator(registry, discovery, openApi, options.proxyClient, logger);
  const customResources: CustomResources = new CustomResources(
    registry,
    openApi,
    webhookClient,
    (rows) => {
      discovery.update(rows);
      const custom = rows.filter(({ handle }) => !builtInGroups.has(handle.group));
      customApiServices.update(new Set(custom.map(({ handle }) => `${handle.group}/${handle.version}`)));
    },
    logger.child({ part: 'custom resources' }),
  );

  const audit =
    options.audit === undefined
      ? undefined
      : openAuditLog(
          parseAuditPolicy(readTextFile(options.audit.policyFile), options.audit.policyFile, (warning) =>
            options.logger.warn(warning),
          ),
          options.audit.logPath,
          logger.child({ part: 'audit' }),
        );
  const resources = new ResourceHandler(api);
  const requestTimeoutMs = options.requestTimeoutMs ?? 60_000;
  const flowControlGroup = 'flowcontrol.apiserver.k8s.io';
  const fairness = new PriorityAndFairness({
    schemas: cacheOf(flowControlGroup, 'flowschemas'),
    levels: cacheOf(flowControlGroup, 'prioritylevelconfigurations'),
    limit: options.maxRequestsInflight ?? 600,
    queueWaitMs: requestTimeoutMs / 4,
  });
  let door: HandlerChain | undefined;
  const listener = await listen({
    ...options.listen,
    tls: live<ListenerTls>({
      cert: () => options.tls.cert,
      key: () => options.tls.key,
      clientCa: () => [options.tls.clientCa, options.tls.requestHeaderCa ?? ''].join('\n'),
      renewals: () => options.tls.renewals,
    }),
    tlsMinVersion: options.tlsMinVersion,
    onExchange: (exchange) => void door?.handle(exchange),
    logger,
  });
  const { port } = listener.address;
  door = new HandlerChain({
    authenticators,
    authorizer,
    resources,
    ...(audit === undefined ? {} : { audit }),
    paths: createPathHandler({
      discovery,
      health,
      tokens,
      serverAddress: serverAddress(port),
      openApi: createOpenApiHandler(openApi),
      fairness,
    }),
    fairness,
    isServed: (resource) => api.serves(resource),
    seatsOf: (info) => seatsOf(info, registry),
    requestTimeoutMs,
    aggregated: (context) => aggregator.serve(context),
    logger,
  });

  try {
    await customResources.start();
    await startStep(() => ensureSystemObjects(registry), logger);
    await publishServiceRange(registry, options.serviceCidr.split(',')).catch((error: unknown) =>
      // Only for reading: services get their addresses all the same.
      logger.error({ err: error }, 'cannot publish the range of service addresses'),
    );
    await startStep(() => reconcileDefaultPolicy(registry), logger);
    await startStep(() => publishAuthentication(registry, options.tls), logger);
  } catch (error) {
    await listener.close(0);
    registry.hub.stop();
    throw error;
  }
  const unfollow = options.tls.renewals?.(
    () =>
      void publishAuthentication(registry, options.tls).catch((error: unknown) =>
        logger.warn({ err: error }, 'cannot publish the authorities of clients'),
      ),
  );
  const kubernetesService = await maintainKubernetesService(
    registry,
    { serviceCidr: options.serviceCidr.split(',')[0]!, advertiseAddress: options.advertiseAddress, port },
    logger,
  );
  bootstrapped = true;
  webhooks.enabled = true;
  const stopIpAddresses = maintainIpAddresses(registry, logger);
  aggregator.start();
  customApiServices.start();
  const stopFlowControl = await maintainFlowControl(registry, logger);
  const stopPolicyStatus = keepPolicyStatus(registry, logger);
  // Nothing waits for these: they tell the aggregation layer's clients what is served here.
  void publishApiServices(registry, builtIn).catch((error: unknown) =>
    logger.warn({ err: error }, 'cannot register the API services'),
  );
  const stopFollowing = keys?.follow();
  const stopCounting = measureStorage(registry, store);
  const stopCompaction = compactRegularly(store, logger);
  const url = `https://${bracketed(options.listen.host === '0.0.0.0' || options.listen.host === '::' ? options.advertiseAddress : options.listen.host)}:${port}`;
  logger.info({ url, ms: Math.round(performance.now() - startedAt) }, 'the API server is ready');

  return {
    url,
    signToken: (claims) => tokens.signClaims(claims),
    clientFor(identity, fence) {
      const client = new InProcessClient(api, identity, fence);
      return audit === undefined ? client : new AuditedClient(client, audit);
    },
    customResources: () => customResources.handles(),
    forgetServer: (address) => kubernetesService.forget(address),
    disconnect: (localAddress) => listener.disconnect(localAddress),
    async stop() {
      stopping = true;
      // Load balancers have this long to notice.
      await delay(options.shutdownDelayMs ?? 0);
      stopCompaction();
      stopFollowing?.();
      stopCounting();
      unfollow?.();
      stopIpAddresses();
      await kubernetesService.stop();
      customResources.stop();
      aggregator.stop();
      stopPolicyStatus();
      stopFlowControl();
      webhookClient.stop();
      registry.watches.stop();
      await listener.close(stopGraceMs);
      // A connection's last response learns of its end a turn of the event loop later: that belongs in the log, too.
      await delay(1);
      await audit?.close();
      connector.stop();
      fairness.stop();
      registry.hub.stop();
    },
  };
}

function bracketed(host: string): string {
  return host.includes(':') ? `[${host}]` : host;
}
