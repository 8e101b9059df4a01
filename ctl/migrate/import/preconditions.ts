// The conditions that the new cluster must meet before an import writes anything.

import { keyOf } from '../../../daemon/apimachinery/object-key.ts';
import type { Resource } from '../../../daemon/apimachinery/resource.ts';
import {
  cronjobs,
  daemonsets,
  deployments,
  jobs,
  persistentvolumeclaims,
  pods,
  statefulsets,
} from '../../../daemon/apimachinery/types/resources.ts';
import { pollUntil } from '../../../daemon/lib/retry.ts';
import type { ConnectionFlags } from '../../client/connection.ts';
import { retrying } from '../../client/outage.ts';
import type { ControlClient } from '../../client/services.ts';
import { askMembers } from '../../cluster/member-status.ts';
import type { Target } from './target.ts';

const pollMs = 1000;
/** A busy server may miss a poll. */
const silenceTimeoutMs = 20_000;
const workloads: readonly Resource[] = [
  persistentvolumeclaims,
  deployments,
  statefulsets,
  daemonsets,
  cronjobs,
  jobs,
  pods,
];

/** The hold stops all self-healing, so it is not for a cluster that is in use. Add-ons and static pods may be there. */
export async function requireNewCluster(target: Target): Promise<void> {
  for (const type of workloads) {
    const found = (await target.list(type)).find(
      ({ metadata }) =>
        metadata?.namespace !== 'kube-system' &&
        !(type === pods && metadata?.annotations?.['kubernetes.io/config.mirror']),
    );
    if (found !== undefined)
      throw new Error(
        `nothing was imported: this cluster is in use, as it has the ${type.kind} ${keyOf(found)}. An import needs a new cluster; check that balsactl reaches that one`,
      );
  }
}

/** Refuses an import while a server does not answer. */
export async function requireAllServers(client: ControlClient, flags: ConnectionFlags): Promise<void> {
  const findSilent = async (): Promise<string | undefined> => {
    const reply = await retrying(() => client.status({ withoutWorkloads: true }));
    const answers = await askMembers(flags, reply);
    const silent = reply.members.find(({ id }) => !answers.has(id));
    if (silent !== undefined) return `the server ${silent.name}`;
    return reply.members.length === 0 ? 'the store' : undefined;
  };
  const silent = await pollUntil(findSilent, {
    intervalMs: pollMs,
    timeoutMs: silenceTimeoutMs,
    isDone: (name) => name === undefined,
  });
  if (silent !== undefined) throw new Error(`nothing was imported: ${silent} does not answer: see balsactl status`);
}
