import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { namespaces, networkpolicies } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { SharedInformers } from '../../client/informer.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import { endsWithin, within } from '../../lib/bounded-wait.ts';
import type { Logger } from '../../lib/logger.ts';
import { SyncLoop } from '../../lib/sync-loop.ts';
import { inBackground } from '../../lib/uncaught-errors.ts';
import { ipFamilies } from '../../netlink/ip-families.ts';
import { touchesTable, watchKernel } from '../../netlink/kernel-watch.ts';
import { loadNetlink, type Netlink } from '../../netlink/netlink.ts';
import { PeerNodes } from './peer-nodes.ts';
import { PeerPods } from './peer-pods.ts';
import { policyRules, selects } from './policy-rules.ts';
import { PolicyTable, tableName } from './policy-table.ts';
import { StartingPods } from './starting-pods.ts';

export interface NetworkPolicyOptions {
  /** May list and watch the pods and namespaces of the whole cluster: policies select peers among all of them. */
  readonly client: ApiClient;
  /** Shared with the other parts of this process; absent: informers of its own. */
  readonly informers?: SharedInformers;
  /** May watch all Nodes and Services. Absent with another pod network, where nodes have no address in their pod CIDRs. */
  readonly nodesClient?: ApiClient | undefined;
  readonly nodeName: string;
  /** No proxy on this node uses IPVS, so the node's own packets need not be looked at. */
  readonly withoutIpvs?: boolean;
  /** How long `isolate` waits, and how long after the start unread policies are no problem. Default: 10 s. */
  readonly timeoutMs?: number;
  readonly netlink?: Netlink;
  readonly logger: Logger;
}

export interface NetworkPolicyEnforcer {
  /** Resolves once the policies there are hold. */
  readonly synced: Promise<void>;
  /**
   * Resolves once the policies hold for a pod at these addresses, which the API may not know yet. Rejects when they do not soon: its
   * containers must wait.
   */
  isolate(pod: Pod, ips: readonly string[]): Promise<void>;
  /** False only if the cluster is known to have none. */
  mayHavePolicies(): boolean;
  /** Why the policies are not in force, if they are not. */
  problem(): string | undefined;
  stop(): Promise<void>;
}

const unread =
  "the node cannot list NetworkPolicies, pods or namespaces, and starts no pod until it can: see the node's log";

/**
 * Makes NetworkPolicies hold for the pods of this node. Like Kubernetes says, traffic between a pod and its own node is always allowed, and
 * so are connections that were there before. What holds stays when it stops.
 */
export async function startNetworkPolicy(options: NetworkPolicyOptions): Promise<NetworkPolicyEnforcer> {
  const { nodeName, logger, timeoutMs = 10_000 } = options;
  const netlink = options.netlink ?? loadNetlink();
  const informers = options.informers ?? createSharedInformers(options.client, logger);
  const namespaceInformer = informers.informer(namespaces);
  const policyInformer = informers.informer(networkpolicies);
  const tables = ipFamilies().map((family) => new PolicyTable(netlink, family, options.withoutIpvs));
  const peerNodes =
    options.nodesClient && new PeerNodes(createSharedInformers(options.nodesClient, logger), () => loop.request());
  const starting = new StartingPods();
  let peerPods: PeerPods | undefined;
  const lacksPods = (): boolean => peerPods?.informer.hasSynced() === false;
  let ready = false;
  let changedByOthers = false;
  const { promise: synced, resolve: markSynced } = Promise.withResolvers<void>();

  const sync = async (): Promise<void> => {
    if (!ready) return;
    const peers = await peerNodes?.readFor(policyInformer.lister.list(), namespaceInformer.lister.list());
    // Rules without the pods would lift the isolation that the kernel has from the last run.
    if (lacksPods()) return;
    const rules = policyRules({
      nodeName,
      ...peers,
      policies: policyInformer.lister.list(),
      pods: starting.applyTo(peerPods?.informer.lister.list() ?? []),
      namespaces: namespaceInformer.lister.list(),
    });
    if (changedByOthers) for (const table of tables) table.invalidate();
    changedByOthers = false;
    for (const table of tables) {
      await table.intact();
      await table.sync(rules);
    }
    markSynced();
  };
  const failure = 'cannot enforce NetworkPolicies';
  const loop = new SyncLoop({ sync, failure, minInterval: 20, maxInterval: 30_000, logger });
  const request = () => loop.request();
  const watch = watchKernel({
    netlink,
    concerns: (event) => touchesTable(event, tableName),
    onChange: () => {
      changedByOthers = true;
      request();
    },
    logger,
  });
  const onPolicies = (): void => {
    if (policyInformer.lister.size > 0) peerPods ??= new PeerPods(options.client, logger, request);
    else if (peerPods !== undefined) {
      inBackground(logger, peerPods.stop());
      peerPods = undefined;
    }
    request();
  };
  const unsubscribe = [
    policyInformer.addHandler({ onAdd: onPolicies, onUpdate: request, onDelete: onPolicies }),
    namespaceInformer.addHandler({ onAdd: request, onUpdate: request, onDelete: request }),
  ];
  const started = informers.start().then(
    () => {
      ready = true;
      loop.request();
    },
    (error: unknown) => logger.error({ err: error }, 'network policies cannot be read'),
  );
  const startedAt = performance.now();
  const isOverdue = (): boolean => performance.now() >= (peerPods?.startedAt ?? startedAt) + timeoutMs;
  return {
    synced,
    mayHavePolicies: () => !ready || policyInformer.lister.size > 0,
    problem: () => ((!ready || lacksPods()) && isOverdue() ? unread : loop.problem),
    async isolate(pod, ips) {
      if (!ready) await within(timeoutMs, started, { ref: false });
      if (!ready) throw new Error(unread);
      if (!policyInformer.lister.list().some((policy) => selects(policy, pod))) return;
      if (lacksPods()) await within(timeoutMs, peerPods!.listed, { ref: false });
      if (lacksPods()) throw new Error(unread);
      starting.add(pod, ips);
      if (!(await endsWithin(timeoutMs, loop.completed(), { ref: false })))
        throw new Error(loop.problem ?? 'timed out');
      // The only policy was replaced meanwhile.
      if (lacksPods()) throw new Error(unread);
    },
    async stop() {
      watch.stop();
      for (const stop of unsubscribe) stop();
      if (options.informers === undefined) await informers.stop();
      await started;
      await peerPods?.stop();
      await loop.stop();
      await peerNodes?.stop();
    },
  };
}

export async function removeNetworkPolicy(netlink: Netlink): Promise<void> {
  for (const family of ipFamilies()) await new PolicyTable(netlink, family).cleanup();
}
