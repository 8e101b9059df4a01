import type { ProblemLevel } from '../../daemon/health/finding.ts';
import { type Judgement, judgeCluster, type Verdict } from '../../daemon/health/judge.ts';
import { subjectText } from '../../daemon/health/problem.ts';
import { lostNodeRule } from '../../daemon/health/rules/nodes.ts';
import { routeRules } from '../../daemon/health/rules/routes.ts';
import { podRule, workloadRules } from '../../daemon/health/rules/workloads.ts';
import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import type { ConnectionFlags } from '../client/connection.ts';
import { isForbidden } from '../client/errors.ts';
import { serverTime } from '../client/server-clock.ts';
import type { ControlClient } from '../client/services.ts';
import { askMembers, roleOf } from '../cluster/member-status.ts';
import { formatBytes } from '../output/columns.ts';
import { failureText } from './failure.ts';
import type { Servers } from './protocol.ts';

const statusTimeoutMs = 8000;
const judgementTimeoutMs = 60_000;

/** What only a status with the workloads has. */
export interface Judged {
  readonly judgement: Judgement;
  readonly nodes: StatusResponse['nodes'];
}

/** The console finds these problems in the objects that it watches, at once and with the causes of `why`. */
const surveyed = new Set([lostNodeRule, podRule, ...workloadRules, ...routeRules].map(({ name }) => name));

const textsOf = ({ problems }: Verdict, wanted: ProblemLevel): string[] =>
  problems
    .filter(({ level, rule = '', kind }) => level === wanted && !surveyed.has(rule) && kind !== 'VolumeFull')
    .map(({ summary, cause, quoted }) => `${summary}: ${quoted?.log ?? quoted?.text ?? cause}`);

function silencedIn({ problems, silenced }: Verdict): Servers['silenced'] {
  return silenced.map(({ summary, level, object }) => {
    const hasOther = problems.some((one) => one.level === level && subjectText(one.object) === subjectText(object));
    return { summary, level, object: hasOther ? undefined : subjectText(object) };
  });
}

export function serversOf(
  reply: StatusResponse,
  answers: ReadonlyMap<bigint, StatusResponse>,
  judged?: Judged,
): Servers {
  const { store, version } = reply;
  const members = reply.members
    .toSorted((a, b) => a.name.localeCompare(b.name))
    .map((member) => {
      const isUp = answers.has(member.id);
      return {
        name: member.name || member.id.toString(16),
        role: store?.isExternal && !member.isLeader ? 'standby' : roleOf(member),
        health: isUp ? ('healthy' as const) : ('failing' as const),
        detail: isUp ? (member.clientUrls[0] ?? '').replace(/^\w+:\/\//, '') : 'does not answer',
      };
    });
  const verdictWith = (nodes: StatusResponse['nodes']): Verdict =>
    judgeCluster({ now: serverTime(), reply: { ...reply, nodes }, answers }, judged?.judgement);
  const whole = verdictWith(judged?.nodes ?? []);
  const size = store?.diskSize ? ` · ${formatBytes(Number(store.diskSize))} on disk` : '';
  return {
    version,
    store:
      store && `${store.isExternal ? 'External etcd' : `Term ${store.raftTerm}`} · revision ${store.revision}${size}`,
    members,
    // The faults of nodes are among the watched objects' problems, but their warnings are not.
    faults: textsOf(verdictWith([]), 'down'),
    warnings: textsOf(whole, 'will-break'),
    silenced: silencedIn(whole),
  };
}

/** Has a server run the rules on the objects, which takes a list of each kind. */
export async function readJudgement(client: ControlClient): Promise<Judged | undefined> {
  const { judgement, nodes } = await client.status({}, { timeoutMs: judgementTimeoutMs });
  return judgement ? { judgement: JSON.parse(judgement), nodes } : undefined;
}

/**
 * Asks for the members and their health. `stale` says why the API cannot be trusted to be current: a watch stays silent when its
 * server freezes or loses the quorum, and this call does not.
 */
export async function readServers(
  client: ControlClient,
  flags: ConnectionFlags,
  judged: Judged | undefined,
): Promise<{ servers: Servers; stale?: string }> {
  try {
    const reply = await client.status({ withoutWorkloads: true }, { timeoutMs: statusTimeoutMs });
    return { servers: serversOf(reply, await askMembers(flags, reply), judged), stale: reply.apiError || undefined };
  } catch (error) {
    const none = { members: [], faults: [] };
    if (!isForbidden(error))
      return { servers: { ...none, unavailable: failureText(error) }, stale: failureText(error) };
    return { servers: { ...none, unavailable: 'Seeing the servers takes the right to list all nodes and pods.' } };
  }
}
