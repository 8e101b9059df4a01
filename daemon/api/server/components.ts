import { isApiError } from '../../apimachinery/api-error.ts';
import { type ComponentContext, type ComponentTable, componentsOf, warningOf } from '../../lib/components/component.ts';
import { mainThreadOverload } from '../../lib/metrics/overload.ts';
import { keepPolicyStatus } from '../admission/policy/policy-status.ts';
import { WebhookClient } from '../admission/webhook/webhook-client.ts';
import type { ApiServerOptions } from '../api-server.ts';
import type { AuditLog } from '../audit/audit-log.ts';
import { publishApiServices } from '../bootstrap/api-services.ts';
import { maintainFlowControl } from '../bootstrap/flow-control.ts';
import { maintainIpAddresses } from '../bootstrap/ip-addresses.ts';
import { type KubernetesService, maintainKubernetesService } from '../bootstrap/kubernetes-service.ts';
import { Egress } from '../egress/egress.ts';
import type { NodeTunnels } from '../egress/node-tunnels.ts';
import type { PriorityAndFairness } from '../flowcontrol/priority-and-fairness.ts';
import { compactRegularly } from '../registry/compaction.ts';
import { startEventCollector } from '../registry/event-collector.ts';
import type { Registry } from '../registry/registry.ts';
import { measureStorage } from '../registry/storage-metrics.ts';
import { type Admission, createAdmission } from './admission.ts';
import { type Auth, createAuth } from './auth.ts';
import { sweepDeletedSeries } from './deleted-series.ts';
import { type History, startHistory } from './history.ts';
import { type Listener, openAudit, openTunnels, startFairness, startListener } from './listener.ts';
import type { Phase } from './phase.ts';
import { bypassProxyForNodes } from './proxy-bypass.ts';
import { createExtensions, createResources, type Extensions, type Resources } from './resources.ts';
import { type Encryption, startRegistry, wrapStore } from './storage.ts';
import { writeSystemObjects } from './system-objects.ts';

export interface ApiEnv {
  readonly options: ApiServerOptions;
  readonly phase: Phase;
}

/** The values that the API server's components provide to the components that need them. */
export interface ApiParts {
  encryption: Encryption;
  admission: Admission;
  registry: Registry;
  tunnels: NodeTunnels;
  egress: Egress;
  'webhook-client': WebhookClient;
  auth: Auth;
  history: History | undefined;
  resources: Resources;
  extensions: Extensions;
  audit: AuditLog | undefined;
  fairness: PriorityAndFairness;
  listener: Listener;
  'kubernetes-service': KubernetesService;
}

export type ApiNeeds<Name extends keyof ApiParts> = Pick<ApiParts, Name>;
export type ApiContext = ApiEnv & ComponentContext<ApiParts>;

const row = componentsOf<ApiParts, ApiEnv>();

/** The parts of the API server. One without `onUncaught` is restarted with the whole server, by the node. */
export const apiComponents: ComponentTable<ApiParts, ApiEnv> = {
  encryption: row({ start: wrapStore }),
  admission: row({ start: createAdmission }),
  registry: row({ needs: ['encryption', 'admission'], start: startRegistry }),
  'storage-limit': row({
    needs: ['registry'],
    start: ({ registry }) => registry.limit,
    health: (limit) => limit.problem(),
    warning: (limit) => warningOf('StoreFilling', limit.warning()),
  }),
  'proxy-bypass': row({ needs: ['registry'], start: ({ registry }) => bypassProxyForNodes(registry) }),
  tunnels: row({ needs: ['registry'], start: openTunnels }),
  egress: row({
    needs: ['registry', 'tunnels'],
    start: ({ registry, tunnels }, { options }) =>
      new Egress(registry, tunnels, {
        hasPodNetwork: !options.withoutPodNetwork,
        nodeName: options.network?.nodeName,
        dial: options.dial,
      }),
  }),
  'webhook-client': row({
    needs: ['registry', 'egress'],
    start: ({ registry, egress }) => new WebhookClient(registry, egress),
  }),
  auth: row({ needs: ['registry'], start: createAuth }),
  history: row({
    needs: ['encryption', 'registry', 'auth'],
    start: startHistory,
    health: (history) => history?.recorder.problem,
  }),
  resources: row({ needs: ['registry', 'egress', 'auth', 'admission'], start: createResources }),
  extensions: row({ needs: ['registry', 'egress', 'resources', 'webhook-client'], start: createExtensions }),
  audit: row({ start: openAudit }),
  fairness: row({
    needs: ['registry'],
    start: startFairness,
    warning: () => warningOf('Overloaded', mainThreadOverload.warning(performance.now())),
  }),
  listener: row({
    needs: ['registry', 'auth', 'resources', 'extensions', 'audit', 'fairness', 'history', 'tunnels'],
    onUncaught: 'restart',
    // An answer such as NotFound that an in-process client has left unhandled.
    ignores: isApiError,
    start: startListener,
  }),
  watches: row({
    needs: ['registry'],
    start: ({ registry }, { onStop }) =>
      onStop(() => {
        registry.watches.stop();
        registry.networkViews.stop();
      }),
  }),
  crds: row({
    needs: ['extensions'],
    async start({ extensions: { customResources } }, { onStop }) {
      onStop(() => customResources.stop());
      await customResources.start();
    },
  }),
  'system-objects': row({ needs: ['registry'], start: writeSystemObjects }),
  'kubernetes-service': row({
    needs: ['registry', 'listener'],
    start({ registry, listener }, { options: { serviceCidr, advertiseAddress, externalAddresses }, logger }) {
      const address = {
        serviceCidr: serviceCidr.split(',')[0]!,
        advertiseAddress,
        externalAddresses,
        port: listener.address.port,
      };
      return maintainKubernetesService(registry, address, logger);
    },
  }),
  webhooks: row({
    needs: ['admission'],
    start({ admission }) {
      admission.webhooks.enabled = true;
    },
  }),
  'ip-addresses': row({
    needs: ['registry'],
    onUncaught: 'restart',
    start: ({ registry }, { logger, onStop }) => onStop(maintainIpAddresses(registry, logger)),
  }),
  aggregation: row({
    needs: ['extensions'],
    start({ extensions: { aggregator, customApiServices } }, { onStop }) {
      onStop(() => aggregator.stop());
      aggregator.start();
      customApiServices.start();
    },
  }),
  // Clients' requests wait for this row, so no row above it may depend on a client.
  bootstrapped: row({ start: (_, { phase }) => phase.endBootstrap() }),
  'flow-schemas': row({
    needs: ['registry'],
    onUncaught: 'restart',
    start: async ({ registry }, { logger, onStop }) => onStop(await maintainFlowControl(registry, logger)),
  }),
  'policy-status': row({
    needs: ['registry'],
    onUncaught: 'restart',
    start: ({ registry }, { logger, onStop }) => onStop(keepPolicyStatus(registry, logger)),
  }),
  'api-services': row({
    needs: ['registry', 'extensions'],
    // The start does not wait for the APIService objects, which only inform clients of the served groups.
    start: ({ registry, extensions }, { logger }) =>
      void publishApiServices(registry, extensions.builtIn).catch((err: unknown) =>
        logger.warn({ err }, 'cannot register the APIServices'),
      ),
  }),
  'storage-metrics': row({
    needs: ['registry', 'encryption'],
    start: ({ registry, encryption }, { onStop }) => onStop(measureStorage(registry, encryption.store)),
  }),
  'deleted-series': row({ needs: ['resources'], onUncaught: 'restart', start: sweepDeletedSeries }),
  'event-collector': row({
    needs: ['registry'],
    onUncaught: 'restart',
    start: ({ registry }, { logger, onStop }) => onStop(startEventCollector(registry, logger)),
  }),
  compaction: row({
    needs: ['encryption'],
    onUncaught: 'restart',
    start: ({ encryption }, { logger, onStop }) => onStop(compactRegularly(encryption.store, logger)),
  }),
};
