import { writeFileSync } from 'node:fs';
import { writeKubeconfig } from '../../../daemon/client/kubeconfig.ts';
import type { Config } from '../../../daemon/config/config.ts';
import { isDisabled } from '../../../daemon/config/parts.ts';
import { assumeNoMounts } from '../../../daemon/host/mount-table.ts';
import { type ComponentTable, componentsOf } from '../../../daemon/lib/components/component.ts';
import { ComponentManager } from '../../../daemon/lib/components/manager.ts';
import type { Logger } from '../../../daemon/lib/logger.ts';
import { nodeComponents } from '../../../daemon/node/components.ts';
import type { NodeEnv, NodeParts } from '../../../daemon/node/node-env.ts';
import { NodeState } from '../../../daemon/node/node-state.ts';
import { OfflineMode } from '../../../daemon/node/offline.ts';
import { adminKubeconfigPath, clientTlsOf, startApi } from '../../../daemon/node/server-api.ts';
import { startPlugins } from '../../../daemon/node/server-plugins.ts';
import { RemovedNodes, removedNodesFile } from '../../../daemon/pki/removed-nodes.ts';
import { ServerRotation } from '../../../daemon/pki/rotation.ts';
import { NodeSettings } from '../../../daemon/settings/node-settings.ts';
import type { DialTcp } from '../../../daemon/transport/dial.ts';
import type { ClusterAccess, StartRequest } from '../messages.ts';
import { simulatedNetwork } from './network.ts';
import { startNodes } from './nodes.ts';
import { createPki } from './pki.ts';
import { startMemoryStore } from './store.ts';

interface ClusterParts extends NodeParts {
  kubeconfig: ClusterAccess;
}

const row = componentsOf<ClusterParts, NodeEnv>();

/** Rows of a server that deal with its disk, other servers, or nodes that join. */
const leftOut = [
  'nodejs',
  'disks',
  'data-files',
  'snapshots',
  'snapshot-schedule',
  'membership-check',
  'quorum',
  'settings',
  'applied-settings',
  'options',
  'shared-plugins',
  'old-agents',
  'server-list',
  'certificate-changes',
  'cluster-defaults',
  'migrations',
  'server-labels',
  'missing-backups',
  'node-loss',
  'leader-suspicions',
  'unserved-ingresses',
  'dns-service',
  'join',
  'helm',
  'traefik',
] as const satisfies (keyof typeof nodeComponents)[];

/** balsad's own table, with a store and certificates in memory, and simulated nodes. `ownDial` replaces their network. */
export function createCluster(
  request: StartRequest,
  given: Config,
  logger: Logger,
  ownDial?: DialTcp,
): ComponentManager<ClusterParts, NodeEnv> {
  // The ports are filled in once they are known.
  const config = { ...given };
  const listeners = new Set<string>();
  const dial = ownDial ?? simulatedNetwork([config.podCidr, config.serviceCidr], listeners);
  assumeNoMounts();
  const pki = createPki(config);
  const table: ComponentTable<ClusterParts, NodeEnv> = {
    ...nodeComponents,
    ...Object.fromEntries(leftOut.map((name) => [name, { ...nodeComponents[name], enabled: () => false }])),
    // A test's plug-ins have the rights of the test, whoever owns their files.
    plugins: { ...nodeComponents.plugins, start: (needs, context) => startPlugins(needs, context, false) },
    certificates: row({
      onUncaught: 'report',
      start: () => ({
        pki,
        rotation: new ServerRotation(pki, logger),
        removedNodes: new RemovedNodes(removedNodesFile(config.dataDir), logger),
        lastAddress: undefined,
      }),
    }),
    store: row({
      onUncaught: 'report',
      start(_, { onStop }) {
        const running = startMemoryStore();
        onStop(() => running.stop());
        return { running, isOnlyServer: true };
      },
    }),
    api: {
      ...nodeComponents.api,
      async start(needs, context) {
        const api = await startApi(needs, context, dial);
        config.apiPort = Number(new URL(api.url).port);
        return api;
      },
    },
    'plugins-loaded': row({
      needs: ['plugins', 'plugin-controllers'],
      start({ plugins }) {
        // A `failing` plugin is accepted: it has loaded, and a test may be about its failure.
        const broken = plugins?.components().find(({ state, isAdvisory }) => state === 'unhealthy' && !isAdvisory);
        if (broken !== undefined) throw new Error(`plug-in ${broken.name}: ${broken.message}`);
      },
    }),
    nodes: row({
      onUncaught: 'report',
      needs: ['api'],
      start: ({ api }, context) => startNodes(request.nodes, { api, ca: pki.cas.ca, listeners }, context),
    }),
    kubeconfig: row({
      needs: ['early-control'],
      async start({ 'early-control': control }) {
        const controlPort = await control.open();
        const tls = { ...clientTlsOf(pki, pki.leaves.admin) };
        const context = { server: `https://127.0.0.1:${config.apiPort}`, controlPort, ...tls };
        const kubeconfig = writeKubeconfig(request.name, `${request.name}-admin`, context);
        const kubeconfigPath = adminKubeconfigPath(config);
        writeFileSync(kubeconfigPath, kubeconfig, { mode: 0o600 });
        const hasControllers = !isDisabled(config, 'controllers');
        return { kubeconfig, kubeconfigPath, apiPort: config.apiPort, controlPort, hasControllers, tls };
      },
    }),
  };
  const env: NodeEnv = {
    config,
    settings: new NodeSettings(config, false, logger),
    membership: undefined,
    startup: {},
    servers: [],
    log: (component) => logger.child({ component }),
    state: new NodeState(),
    node: {
      offline: new OfflineMode(config, logger),
      components: (isWanted) => manager.status(isWanted),
      failedServerComponents: () => undefined,
    },
  };
  const manager = new ComponentManager<ClusterParts, NodeEnv>(table, { env, logger });
  return manager;
}
