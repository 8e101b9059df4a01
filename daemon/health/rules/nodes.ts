// The nodes that are lost, with the applications that they take along, and the faults of the others.
import type { Node as NodeReply } from '../../../proto/generated/balsa/control/v1/control.ts';
import { componentsCondition, failuresIn } from '../../apimachinery/balsa/component-report.ts';
import { brokenPathsCondition } from '../../apimachinery/balsa/pod-network.ts';
import { findCondition } from '../../apimachinery/conditions.ts';
import { timeOf } from '../../apimachinery/time.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { nodes, pods } from '../../apimachinery/types/resources.ts';
import { inTurns } from '../../lib/in-turns.ts';
import { isOnlyDaemonSilent, isSilent, reportsShutdown } from '../../node-loss/rules/node-loss.ts';
import { askWhy, lostNodeKind, oneWord, type Problem, runStatus, subjectText } from '../problem.ts';
import type { ObjectRule, ServerFacts, ServerRule } from '../rule.ts';
import { isOwnCondition } from './node-conditions.ts';
import { isSilentOrNotReady } from './pod-trouble.ts';
import { isOffOnPurpose, placesOfApplications, workloadSources } from './workloads.ts';

const maxStayingDown = 20;

function lostNode(name: string, cause: string): Problem {
  const object = { kind: 'Node', name };
  const summary = `Node ${name} is down or not ready`;
  return { id: `node/${name}`, kind: lostNodeKind, object, level: 'down', summary, cause, next: askWhy(object) };
}

/** The message of the Ready condition can quote the runtime's log. */
function whyOutOfService(node: Node): string {
  if (isOnlyDaemonSilent(node))
    return 'its balsad does not answer, but its machine does, so its pods probably still run';
  if (isSilent(node)) return noAnswer;
  return reportsShutdown(node) ? 'it is shutting down' : 'its kubelet reports that it cannot run pods';
}

export const lostNodeRule: ObjectRule<Node> = {
  name: 'lost-nodes',
  judges: nodes,
  mayRead: [pods, ...workloadSources],
  prepare(facts) {
    const { stranded, serving } = placesOfApplications(facts);
    return (node) => {
      const { name = '' } = node.metadata;
      if (!isSilentOrNotReady(node) || (facts.isKnown(pods) && isOffOnPurpose(node, stranded.get(name)))) return [];

      const applications = new Map(
        (isOnlyDaemonSilent(node) ? [] : stranded.get(name)!).map((one) => [subjectText(one), one]),
      );
      const down = [...applications].flatMap(([key, one]) => (serving.has(key) ? [] : one));
      const ready = findCondition(node.status?.conditions, 'Ready');
      const more = down.length > maxStayingDown ? `; ${down.length} applications have no ready pod elsewhere` : '';
      return [
        {
          ...lostNode(name, whyOutOfService(node) + more),
          since: ready?.status === 'True' ? undefined : timeOf(ready?.lastTransitionTime) || undefined,
          staysDown: inTurns(down, ({ namespace }) => namespace).slice(0, maxStayingDown),
        },
      ];
    };
  },
};

/** Returns the nodes that the servers' answers show to be out of service. A server with a failing disk answers only now and then. */
export function lostNodesOf({ reply, answers, silentNodes }: ServerFacts): Map<string, Problem | undefined> {
  const lost = new Map<string, Problem | undefined>();
  const failingDisk = (name: string, cause: string): Problem => ({
    ...lostNode(name, cause),
    summary: `A disk of node ${name} fails`,
  });
  for (const { name, ready, componentReport } of reply.nodes) {
    const failures = failuresIn(componentReport as Parameters<typeof failuresIn>[0]);
    const disks = failures.find((one) => one.name === 'disks');
    const cause = !ready && (silentNodes?.has(name) ? noAnswer : failures.find((one) => one.cause)?.cause);
    // Without more to say, `lostNodeRule` speaks, which also knows whether the node is off on purpose.
    if (disks || !ready)
      lost.set(
        name,
        disks ? failingDisk(name, disks.cause ?? 'writes fail or hang') : cause ? lostNode(name, cause) : undefined,
      );
  }
  for (const { id, name, diskFailure } of reply.members) {
    const disks = answers.get(id)?.components.find((one) => one.name === 'disks' && one.state === 'unhealthy');
    const failure = answers.has(id) ? disks && (disks.cause ?? 'writes fail or hang') : diskFailure;
    if (answers.has(id) && failure === undefined) continue;
    const problem = failure === undefined ? lostNode(name, noAnswer) : failingDisk(name, failure);
    const node = reply.nodes.find((one) => one.name === name);
    const planned = failure === undefined && node?.unschedulable === true ? 'reboot' : undefined;
    lost.set(name, { ...problem, planned, next: node === undefined ? runStatus : problem.next });
  }
  return lost;
}

export const noAnswer = 'it does not answer';

/** Other programs, such as node-problem-detector, put lines of logs into their conditions. */
function faultsOf({ name, problems }: NodeReply): Problem[] {
  return problems
    .filter(({ type, isFault }) => isFault && type !== componentsCondition)
    .map(({ type, message }) => {
      const kind = oneWord(type.split('/').at(-1)) ?? 'Fault';
      const isOwn = isOwnCondition(type);
      return {
        ...lostNode(name, isOwn ? message : `its condition ${kind} is true`),
        id: `node/${name}/${isOwn ? type : kind}`,
        kind,
        summary: `Node ${name} has the problem ${kind}`,
        quoted: isOwn ? undefined : { text: message },
        node: name,
        mayFollowLostNode: type === brokenPathsCondition.type,
      };
    });
}

export const nodeRule: ServerRule = {
  name: 'nodes',
  judge(facts) {
    const lost = lostNodesOf(facts);
    return [
      ...[...lost.values()].flatMap((one) => one ?? []),
      ...facts.reply.nodes.filter(({ name }) => !lost.has(name)).flatMap(faultsOf),
    ];
  },
};
