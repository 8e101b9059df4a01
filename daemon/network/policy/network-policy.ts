import { setTimeout as delay } from 'node:timers/promises';
import { labelSelectorMatcher } from '../../apimachinery/label-selector.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import type { NetworkPolicy } from '../../apimachinery/types/networking-v1.ts';
import { namespaces, networkpolicies, pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { SharedInformers } from '../../client/informer.ts';
import { createSharedInformers } from '../../client/shared-informers.ts';
import type { Logger } from '../../lib/logger.ts';
import { SyncLoop } from '../../lib/sync-loop.ts';
import { ipFamilies } from '../../netlink/ip-families.ts';
import { touchesTable, watchKernel } from '../../netlink/kernel-watch.ts';
import { loadNetlink, type Netlink } from '../../netlink/netlink.ts';
import { PeerNodes } from './peer-nodes.ts';
import { policyRules } from './policy-rules.ts';
import { PolicyTable, tableName } from './policy-table.ts';
import { StartingPods } from './starting-pods.ts';

export interface NetworkPolicyOptions {
  /** May list and watch the pods and namespaces of the whole cluster: policies select peers among all of them. */
  readonly client: ApiClient;
  /** Shared with the other parts of this process; absent: informers of its own. */
  readonly informers?: SharedInformers;
  /** May watch all Nodes. Absent with another pod network, where nodes have no address in their pod CIDRs. */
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
  const podInformer = informers.informer(pods);
  const namespaceInformer = informers.informer(namespaces);
  const policyInformer = informers.informer(networkpolicies);
  const tables = ipFamilies().map((family) => new PolicyTable(netlink, family, options.withoutIpvs));
  const peerNodes =
    options.nodesClient && new PeerNodes(createSharedInformers(options.nodesClient, logger), () => loop.request());
  const starting = new StartingPods();
  let ready = false;
  let changedByOthers = false;
  let markSynced: () => void = () => {};
  const synced = new Promise<void>((resolve) => {
    markSynced = resolve;
  });

  const sync = async (): Promise<void> => {
    if (!ready) return;
    const rules = policyRules({
      nodeName,
      nodes: await peerNodes?.listFor(policyInformer.lister.list()),
      policies: policyInformer.lister.list(),
      pods: starting.applyTo(podInformer.lister.list()),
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
  const always = { onAdd: request, onUpdate: request, onDelete: request };
  const mayHavePolicies = (): boolean => !ready || policyInformer.lister.list().length > 0;
  const podChanged = (): void => {
    if (mayHavePolicies()) request();
  };
  const unsubscribe = [
    policyInformer.addHandler(always),
    namespaceInformer.addHandler(always),
    podInformer.addHandler({
      onAdd: podChanged,
      onDelete: podChanged,
      onUpdate: (pod, old) => {
        if (matters(pod) !== matters(old)) podChanged();
      },
    }),
  ];
  const started = informers.start().then(
    () => {
      ready = true;
      loop.request();
    },
    (error: unknown) => logger.error({ err: error }, 'network policies cannot be read'),
  );
  const readBy = performance.now() + timeoutMs;
  const within = (ms: number, work: Promise<unknown>): Promise<boolean> =>
    Promise.race([work.then(() => true), delay(ms, false, { ref: false })]);
  return {
    synced,
    mayHavePolicies,
    problem: () => (ready || performance.now() < readBy ? loop.problem : unread),
    async isolate(pod, ips) {
      if (!ready) await within(timeoutMs, started);
      if (!ready) throw new Error(unread);
      if (!policyInformer.lister.list().some((policy) => selects(policy, pod))) return;
      starting.add(pod, ips);
      if (!(await within(timeoutMs, loop.completed()))) throw new Error(loop.problem ?? 'timed out');
    },
    async stop() {
      watch.stop();
      for (const stop of unsubscribe) stop();
      if (options.informers === undefined) await informers.stop();
      await started;
      await loop.stop();
      await peerNodes?.stop();
    },
  };
}

export async function removeNetworkPolicy(netlink: Netlink): Promise<void> {
  for (const family of ipFamilies()) await new PolicyTable(netlink, family).cleanup();
}

const selects = ({ metadata, spec }: NetworkPolicy, { metadata: { namespace, labels = {} } }: Pod): boolean =>
  metadata.namespace === namespace && labelSelectorMatcher(spec.podSelector ?? {}).matches(labels);

/** What of a pod a policy can depend on. */
function matters(pod: Pod): string {
  return JSON.stringify([
    pod.metadata?.labels,
    pod.status?.podIPs,
    pod.status?.podIP,
    pod.status?.phase,
    pod.spec?.nodeName,
  ]);
}
