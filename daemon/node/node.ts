// Starts one node. Everything that starts and stops is a row of the table in components.ts, so this
// file only prepares that table's run:
//
// 1. Refuse a data directory that must not run as it is, such as that of a removed node. This comes
//    before the join, so that a node which cannot start is not added to a cluster. Then migrate its files.
// 2. Join the cluster, or read the membership that an earlier join has saved. A joined node takes
//    its roles from that membership.
// 3. Load the server's modules, unless the node is only an agent. An agent never evaluates them,
//    which saves it memory.
// 4. Start the component table. If the cluster's settings turn out to name another pod network than
//    the one that containerd was started for, start the table again with those settings.
//
// Stopping the node stops its components, and leaves its pods running.

import type { Config } from '../config/config.ts';
import { lastNodeName } from '../config/last-node-name.ts';
import { isDisabled } from '../config/parts.ts';
import { claimDataFormat } from '../data-directory/data-format.ts';
import { refuseRemoved } from '../data-directory/left-cluster.ts';
import { readMembership, withMembership } from '../data-directory/membership-file.ts';
import { requireSameStore } from '../data-directory/store-choice.ts';
import { etcdClientOptions } from '../external-etcd/client-options.ts';
import { isExternal } from '../external-etcd/cluster-store.ts';
import { findOtherUnreadable, refuseUnreadableIdentity } from '../host/unreadable-files.ts';
import { keepK3sDefaults } from '../k3s/k3s-files.ts';
import { refuseReplacedUnderPods } from '../kubelet/copied-data.ts';
import { unlessAborted } from '../lib/bounded-wait.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import { ComponentManager } from '../lib/components/manager.ts';
import { httpsUrl } from '../lib/host-port.ts';
import type { Logger } from '../lib/logger.ts';
import { metrics } from '../lib/metrics/metrics.ts';
import { collectProcessMetrics } from '../lib/metrics/process-metrics.ts';
import type { Startup } from '../lib/startup.ts';
import { isHostRebooting } from '../lib/systemd/reboot.ts';
import { countBuffersWithHeap } from '../lib/v8/external-memory.ts';
import { optimizeOnlyHotCode } from '../lib/v8/late-optimization.ts';
import { keepTickShape } from '../lib/v8/tick-shape.ts';
import { keepYoungGenerationSmall, limitYoungGeneration } from '../lib/v8/young-generation.ts';
import { version } from '../lib/version.ts';
import { refuseEmptyStart } from '../membership/earlier-cluster.ts';
import { joinedCluster } from '../membership/join/join-client.ts';
import { refuseOldServers } from '../membership/old-servers.ts';
import { isTransientStoreError } from '../membership/store-retry.ts';
import { migrateFiles } from '../migrations/files.ts';
import { canUseFallbackAddress } from '../network/fallback-address.ts';
import { NodeSettings } from '../settings/node-settings.ts';
import { componentReport, measureComponents, withLeaderMark } from './component-health.ts';
import { nodeComponents } from './components.ts';
import { makePrivateDataDirectory } from './data-directory.ts';
import { exitTimeouts } from './exit-timeouts.ts';
import type { StartedNode } from './follow-address.ts';
import { loadServer } from './load-server.ts';
import { checkNewClusterRanges } from './new-cluster-ranges.ts';
import type { NodeEnv, NodeParts } from './node-env.ts';
import { NodeState } from './node-state.ts';
import { OfflineMode } from './offline.ts';
import { OtherNetworkError } from './settings.ts';

/** How long a stop waits for a start that is in flight; components with a table of their own give up sooner. */
const abortTimeoutMs = 15_000;

/** For `/readyz`. A failed kubelet is no reason to take an API server out of its load balancer, and the leader has its own check. */
function failedServerComponents(components: readonly ComponentStatus[]): string | undefined {
  const failed = components.filter(
    ({ name, state }) =>
      state === 'failed' && nodeComponents[name.split('/')[0] as keyof typeof nodeComponents].place === 'server',
  );
  return failed.map(({ name, message }) => `${name}: ${message}`).join('; ') || undefined;
}

/** Before a join, so that a server with wrong options is not added to a cluster. */
function checkStoreOptions(config: Config, logger: Logger): void {
  const { role } = readMembership(config.dataDir) ?? config;
  if (role.includes('server')) {
    requireSameStore(config);
    etcdClientOptions(config);
  } else if (config.storeEndpoints.length > 0)
    logger.warn('--store-endpoints has no effect on an agent; a node that is to be a server joins with --role server');
}

function warnIfRenamed({ dataDir, nodeName, role }: Config, logger: Logger): void {
  const last = lastNodeName(dataDir) ?? nodeName;
  if (last !== nodeName && role.includes('agent'))
    logger.warn(
      `this server ran as the Node ${last}, and registers a second one, ${nodeName}. Pods and volumes stay bound to the first: use --node-name ${last}, or give them up with kubectl delete node ${last}`,
    );
}

/** Without one of these parts, the start does not wait for what replaces it. */
const readyConditions = [
  { part: 'network', condition: 'while a CNI network runs on it' },
  { part: 'controllers', condition: 'once it has a pod CIDR' },
] as const;

/**
 * Moves this node's work to other nodes. A server gives up the lead before its pods, so that the
 * controllers which replace those pods are not interrupted by an election.
 */
async function handOver(
  manager: ComponentManager<NodeParts, NodeEnv>,
  config: Config,
  logger: Logger,
  { onWaiting = () => {} }: Startup,
): Promise<void> {
  const { role, fastFailover } = config;
  const waitIfRebooting = async (): Promise<void> => {
    if (
      !(await isHostRebooting().catch((err: unknown) => logger.warn({ err }, 'cannot tell whether this is a reboot')))
    )
      return;
    const { waitUntilNodeMayReboot } = await import('../membership/drain/reboot-wait.ts');
    await waitUntilNodeMayReboot(config, logger, onWaiting);
  };
  const kubelet = () => (role.includes('agent') ? manager.get('kubelet') : undefined);
  if (fastFailover) {
    await Promise.all([waitIfRebooting(), kubelet()?.waitForOtherCopies?.(onWaiting)]);
    onWaiting('handing over to the other nodes');
    const store = role.includes('server') ? manager.get('store').running : undefined;
    if (store !== undefined && !isExternal(store)) await store.handOver();
    await kubelet()?.handOver?.();
  }
  await kubelet()?.leaveReplicatedVolumes?.();
}

/** Starts the components of this node, and resolves when it is Ready. On `stopping`, stops what has started and rejects. */
export async function startNode(
  configured: Config,
  logger: Logger,
  startup: Startup = {},
  stopping: AbortSignal = new AbortController().signal,
): Promise<StartedNode> {
  const startedAt = process.hrtime.bigint();
  keepTickShape();
  // `process_cpu_seconds_total` and its like: what every dashboard begins with.
  collectProcessMetrics(metrics);
  await unlessAborted(makePrivateDataDirectory(configured.dataDir, logger), stopping);
  await unlessAborted(refuseUnreadableIdentity(configured.dataDir), stopping);
  refuseRemoved(configured.dataDir);
  await unlessAborted(refuseEmptyStart(configured), stopping);
  await unlessAborted(refuseOldServers(configured), stopping);
  claimDataFormat(configured.dataDir);
  await refuseReplacedUnderPods(configured);
  checkStoreOptions(configured, logger);
  await migrateFiles(configured.dataDir, logger);
  warnIfRenamed(configured, logger);
  keepK3sDefaults(configured);
  // A join that is cut off can be repeated.
  const membership = await unlessAborted(
    joinedCluster(configured, logger.child({ component: 'join' }), startup),
    stopping,
  );
  const settings = new NodeSettings(withMembership(configured, membership), membership !== undefined, logger);
  const { config } = settings;
  if (membership === undefined) await checkNewClusterRanges(config);
  const isServer = config.role.includes('server');
  const server = isServer ? await loadServer() : undefined;
  if (!isServer) {
    keepYoungGenerationSmall();
    optimizeOnlyHotCode();
  }
  let everyComponent = (): ComponentStatus[] => [];
  measureComponents(() => everyComponent());
  const createEnv = (): NodeEnv => ({
    config,
    settings,
    membership,
    startup,
    servers: isServer ? [httpsUrl(config.nodeIp, config.apiPort)] : [...(membership?.apiServers ?? [])],
    log: (component) => logger.child({ component }),
    state: new NodeState(),
    node: {
      offline: new OfflineMode(config, logger.child({ component: 'offline' })),
      components: (isWanted) => manager.status(isWanted).map(withLeaderMark),
      componentReport: () => componentReport(everyComponent()),
      failedServerComponents: () => failedServerComponents(manager.status()),
    },
  });
  const isTransient = (error: unknown): boolean => isTransientStoreError(error) && startup.signal?.aborted !== true;
  let manager: ComponentManager<NodeParts, NodeEnv>;
  const start = async (): Promise<NodeEnv> => {
    const env = createEnv();
    manager = new ComponentManager<NodeParts, NodeEnv>(nodeComponents, { env, logger, abortTimeoutMs, isTransient });
    everyComponent = () => [...manager.status(), ...(env.state.serverSettings?.problems() ?? [])];
    try {
      await manager.start(stopping);
      return env;
    } catch (error) {
      if (!(error instanceof OtherNetworkError)) throw error;
      Object.assign(config, settings.wanted);
      return start();
    }
  };
  const env = await start().catch(async (error: unknown) => {
    // The process ends before the component `data-files` can say this.
    const unreadable = stopping.aborted ? undefined : await findOtherUnreadable(config.dataDir);
    if (unreadable !== undefined) logger.error(unreadable);
    throw error;
  });
  if (isServer) {
    limitYoungGeneration();
    countBuffersWithHeap();
  }
  const seconds = Number(process.hrtime.bigint() - startedAt) / 1e9;
  const awaited = readyConditions.find(({ part }) => config.role.includes('agent') && isDisabled(config, part));
  const [state, further] = awaited ? ['has started', `; it is Ready ${awaited.condition}`] : ['is Ready', ''];
  logger.info({ node: config.nodeName, seconds }, `node ${state}`);
  const tour = server ? `  export KUBECONFIG=${server.api.adminKubeconfigPath(config)}\n  kubectl get nodes\n\n` : '';
  process.stdout.write(
    `\nBalsa ${version}: node ${config.nodeName} ${state} after ${seconds.toFixed(1)} s${further}\n\n${tour}Ctrl-C stops the daemon; pods go on running.\n`,
  );
  return {
    stop: (options) => manager.stop(options?.isExit ? exitTimeouts() : undefined),
    handOver: () => handOver(manager, config, logger, startup),
    mayFallBack: async () => canUseFallbackAddress(config) && (await env.state.isOnlyServer?.()) === true,
  };
}
