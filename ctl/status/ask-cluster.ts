// A Node looks well for some seconds after its machine has died, so `balsactl status` asks the nodes themselves.

import type { ServerFacts } from '../../daemon/health/rule.ts';
import { noAnswer } from '../../daemon/health/rules/nodes.ts';
import { within } from '../../daemon/lib/bounded-wait.ts';
import { nodeLossCondition } from '../../daemon/node-loss/rules/node-loss.ts';
import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { isOutage } from '../client/outage.ts';
import { rawStart } from '../client/raw.ts';
import type { ControlClient } from '../client/services.ts';
import { askMembers } from '../cluster/member-status.ts';

const answerTimeoutMs = 5000;
/** With more nodes than this, only the servers are asked. */
const maxNodesAsked = 50;

type KubeletAnswer = 'healthy' | 'error' | 'silence';

async function askKubelet(client: ControlClient, node: string): Promise<KubeletAnswer> {
  const over = new AbortController();
  const ended = rawStart(client, `/api/v1/nodes/${node}/proxy/healthz`, 4096, over.signal).then(
    (): KubeletAnswer => 'healthy',
    (): KubeletAnswer => 'error',
  );
  const answer = await within(answerTimeoutMs, ended);
  over.abort();
  return answer ?? 'silence';
}

async function askKubelets(client: ControlClient, reply: StatusResponse): Promise<Map<string, KubeletAnswer>> {
  // Only administrators get the components, and others are seldom allowed to ask a kubelet.
  if (reply.components.length === 0) return new Map();

  const asked = reply.nodes.filter(({ name, ready, componentReport }) => {
    const member = reply.members.find((one) => one.name === name);
    return (
      ready && (member ? member.id !== reply.store?.memberId : componentReport && reply.nodes.length <= maxNodesAsked)
    );
  });
  return new Map(await Promise.all(asked.map(async ({ name }) => [name, await askKubelet(client, name)] as const)));
}

/** Returns the cluster's status, in which a node that does not answer is not ready, and each server's own status. */
export async function askCluster(client: ControlClient, flags: ConnectionFlags): Promise<Omit<ServerFacts, 'now'>> {
  const reply = await client.status({});
  const [answers, kubelets] = await Promise.all([askMembers(flags, reply), askKubelets(client, reply)]);

  function isSilent(name: string): boolean {
    const member = reply.members.find((one) => one.name === name);
    // An error may be the server's own, such as a tunnel that is not open yet.
    if (member === undefined) return kubelets.get(name) === 'silence';
    // A firewall may keep only this machine from a server, so the cluster must miss that server too.
    return !answers.has(member.id) && kubelets.has(name) && kubelets.get(name) !== 'healthy';
  }

  const silent = reply.nodes.filter(({ name }) => isSilent(name));
  for (const node of silent) {
    reply.podsReady -= node.podsReady ?? 0;
    node.problems.unshift({ type: nodeLossCondition, isFault: true, message: noAnswer });
    Object.assign(node, { ready: false, reason: noAnswer, podsReady: 0, componentReport: undefined });
  }
  return { reply, answers, silentNodes: new Set(silent.map(({ name }) => name)) };
}

/** Adds details from the API to a status. If the quorum is lost in between, a second status says so, and needs no details. */
export async function withDetails<Status extends object, Details extends object>(
  ask: () => Promise<Status>,
  readDetails: (status: Status) => Promise<Details>,
): Promise<Status & Details> {
  const complete = async (status: Status): Promise<Status & Details> => ({ ...status, ...(await readDetails(status)) });

  return complete(await ask()).catch(async (error: unknown) => {
    if (!isOutage(error)) throw error;
    return complete(await ask());
  });
}
