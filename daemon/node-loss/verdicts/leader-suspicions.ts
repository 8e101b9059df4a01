// The leader's verdict waits for a late Lease, which takes up to 13 s. Endpoints need less certainty than that, so the
// leader also passes on what its own node's probes suspect, which takes about 2 s.
import type { Lease } from '../../apimachinery/types/coordination-v1.ts';
import type { EndpointSlice } from '../../apimachinery/types/discovery-v1.ts';
import { endpointslices, leases, nodes } from '../../apimachinery/types/resources.ts';
import type { SharedInformers } from '../../client/informer.ts';
import { createWorkQueue } from '../../client/work-queue.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Stoppable } from '../../lib/components/component.ts';
import type { Logger } from '../../lib/logger.ts';
import type { PathJudge } from '../rules/reachability.ts';
import type { SuspectedNodes } from '../rules/suspected-nodes.ts';

export interface LeaderSuspicionsOptions {
  readonly judge: Pick<PathJudge, 'watch' | 'hasEverAnswered'>;
  /** They have synced. */
  readonly informers: SharedInformers;
  readonly suspected: SuspectedNodes;
  readonly clock: Clock;
  readonly logger: Logger;
}

const replicatedIndex = 'nodes-of-replicated-service';
const followDelayMs = 500;
/** After a reboot, a node renews its Lease a moment before it reports that its pods are no longer Ready. */
const reportsPodsWithinMs = 3000;

/** A suspicion changes no Service whose pods are all on one node. */
function nodesOfReplicas({ endpoints }: EndpointSlice): string[] {
  const names = new Set(endpoints?.flatMap(({ nodeName, targetRef }) => (targetRef?.kind === 'Pod' && nodeName) || []));
  return names.size > 1 ? [...names] : [];
}

/** Keeps `suspected` up to date until it is stopped. */
export function followLeaderSuspicions(options: LeaderSuspicionsOptions): Stoppable {
  const { judge, informers, suspected, clock, logger } = options;
  /** Suspected nodes that have just renewed their Lease. They stay suspected until they have reported their pods. */
  const returning = new Set<string>();
  /** Nodes that renew their Lease although they are silent to the leader. Only the leader's way to them is broken. */
  const refuted = new Set<string>();

  function publish(): void {
    const silent = [...watch.unreachable()].filter(([, { part }]) => part === 'machine').map(([name]) => name);
    for (const name of refuted) if (!silent.includes(name)) refuted.delete(name);
    // A node that has never answered may be behind NAT or a firewall.
    suspected.set([...returning, ...silent.filter((name) => judge.hasEverAnswered(name) && !refuted.has(name))]);
  }
  const watch = judge.watch(publish);

  const returns = createWorkQueue('leader_suspicions_return', { clock, logger });
  returns.run(async (name) => {
    returning.delete(name);
    refuted.add(name);
    publish();
  }, 1);

  function onLease({ metadata: { namespace, name = '' }, spec }: Lease, old: Lease): void {
    if (namespace !== 'kube-node-lease' || !suspected.has(name) || spec?.renewTime === old.spec?.renewTime) return;
    returning.add(name);
    returns.addAfter(name, reportsPodsWithinMs);
  }

  const slices = informers.informer(endpointslices);
  slices.addIndex(replicatedIndex, nodesOfReplicas);
  const queue = createWorkQueue('leader_suspicions', { clock, logger });
  const onSlice = (): void => queue.addAfter('follow', followDelayMs);
  queue.run(async () => {
    const names = informers
      .informer(nodes)
      .lister.list()
      .map(({ metadata }) => metadata.name ?? '');
    watch.follow(names.filter((name) => slices.lister.countByIndex(replicatedIndex, name) > 0));
  }, 1);

  const subscriptions = [
    informers.informer(leases).addHandler({ logger, onUpdate: onLease }),
    slices.addHandler({ logger, onAdd: onSlice, onUpdate: onSlice, onDelete: onSlice }),
  ];
  queue.add('follow');
  publish();
  return {
    async stop() {
      for (const unsubscribe of subscriptions) unsubscribe();
      await Promise.all([queue.shutDown(), returns.shutDown()]);
      watch.stop();
      suspected.set([]);
    },
  };
}
