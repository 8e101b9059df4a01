import { connectionRequest } from '../admission/connection-request.ts';
import { Aggregator } from '../aggregation/aggregator.ts';
import { CustomApiServices } from '../aggregation/custom-api-services.ts';
import { reviews } from '../authorization/reviews.ts';
import { CustomResources } from '../customresources/custom-resources.ts';
import { componentStatuses } from '../discovery/component-statuses.ts';
import { Discovery } from '../discovery/discovery.ts';
import { versionInfo } from '../discovery/version.ts';
import { Connector } from '../kubelet/connect.ts';
import { OpenApi } from '../openapi/openapi.ts';
import { ResourceApi, type VirtualResource } from '../resource-api.ts';
import { resourceMetrics } from '../resourcemetrics/resource-metrics.ts';
import { NodeUsage, type StatsSummary } from '../resourcemetrics/usage.ts';
import { resourceRows } from '../resources/table.ts';
import { bindings, podBinding } from '../subresources/binding.ts';
import { podEviction } from '../subresources/eviction.ts';
import { tokenRequests, tokenReviews } from '../subresources/token.ts';
import type { ApiContext, ApiNeeds } from './components.ts';

export interface Resources {
  readonly api: ResourceApi;
  /** The resources that are served but not stored. */
  readonly virtual: readonly VirtualResource[];
}

/** The verbs on resources, for HTTP and in-process clients alike. */
export function createResources(
  { registry, egress, auth, admission: { chain: admission } }: ApiNeeds<'registry' | 'egress' | 'auth' | 'admission'>,
  { options: { kubeletClient, withoutMetrics, disabledParts, whyQuorumNeeds, logger }, later, onStop }: ApiContext,
): Resources {
  const { authorizer, rbac, bearers, tokens, audiences } = auth;
  const extensions = later('extensions');
  const connector = new Connector(registry, authorizer, egress, kubeletClient);
  onStop(() => connector.stop());
  const usage = new NodeUsage(
    async (node) => (await connector.read(node, '/stats/summary?only_cpu_and_memory=true')) as StatsSummary,
    logger,
  );
  const virtual: VirtualResource[] = [
    ...reviews,
    tokenReviews(bearers),
    bindings,
    componentStatuses(registry.store, disabledParts),
    ...(withoutMetrics ? [] : resourceMetrics(registry, usage)),
  ];
  const api = new ResourceApi(registry, authorizer, rbac, {
    subresources: new Map([
      ['pods/binding', podBinding],
      ['pods/eviction', podEviction(whyQuorumNeeds)],
      ['serviceaccounts/token', tokenRequests(tokens, audiences)],
    ]),
    virtual: new Map(
      virtual.map((resource) => [
        `${resource.kind.group}/${resource.kind.version}/${resource.kind.resource}`,
        resource,
      ]),
    ),
    extensionClient: (groupVersion, identity) => extensions().aggregator.clientFor(groupVersion, identity),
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
  return { api, virtual };
}

export interface Extensions {
  readonly discovery: Discovery;
  readonly builtIn: ReturnType<Discovery['groupVersions']>;
  readonly openApi: OpenApi;
  readonly aggregator: Aggregator;
  readonly customResources: CustomResources;
  readonly customApiServices: CustomApiServices;
}

/** Discovery and OpenAPI, and what adds to them: CRDs and aggregated APIs. Those two are started by rows of their own. */
export function createExtensions(
  {
    registry,
    egress,
    resources: { virtual },
    'webhook-client': webhookClient,
  }: ApiNeeds<'registry' | 'egress' | 'resources' | 'webhook-client'>,
  { options }: ApiContext,
): Extensions {
  const { logger } = options;
  const discovery = new Discovery(resourceRows, virtual);
  const builtIn = discovery.groupVersions();
  const builtInGroups = new Set(builtIn.map(([group]) => group));
  const customApiServices = new CustomApiServices(registry, logger);
  const openApi = new OpenApi(versionInfo.gitVersion);
  const aggregator = new Aggregator(registry, egress, discovery, openApi, options.proxyClient, logger);
  const customResources = new CustomResources(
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
  return { discovery, builtIn, openApi, aggregator, customResources, customApiServices };
}
