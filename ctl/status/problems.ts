// Turns what `balsactl status` has found into one list of faults, which decides its exit code.

import { componentsCondition } from '../../daemon/apimachinery/balsa/component-report.ts';
import { nodeLossCondition } from '../../daemon/apimachinery/balsa/node-loss.ts';
import { brokenPathsCondition } from '../../daemon/apimachinery/balsa/pod-network.ts';
import { quorumProblemId, type StatusProblem } from '../../daemon/apimachinery/balsa/status-problem.ts';
import { lacksProtection, verdictText } from '../../daemon/local-path/rules/replication/health.ts';
import type { FailingCheck, StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import type { ClusterComponents } from '../cluster/components.ts';
import type { OfServer } from '../cluster/member-status.ts';
import type { MissingVolume } from '../objects/missing-volumes.ts';
import type { Decision } from '../volumes/decisions.ts';
import type { ReplicatedVolume } from '../volumes/replication.ts';
import type { Causes } from './causes.ts';
import {
  isFailingDisk,
  isUrgentWarning,
  problemOfComponent,
  withoutConsequences,
  withoutLog,
} from './component-problems.ts';

export interface Findings {
  readonly reply: StatusResponse;
  /** The IDs of the members that have answered. */
  readonly answering: ReadonlySet<bigint>;
  readonly failingChecks: readonly OfServer<FailingCheck>[];
  readonly components: ClusterComponents;
  readonly pluginDifferences: readonly string[];
  readonly missingVolumes: readonly MissingVolume[];
  readonly decisions: readonly Decision[];
  readonly replicatedVolumes: readonly ReplicatedVolume[];
  readonly causes: Causes;
}

export const noQuorumHint =
  'start the other servers; if a majority is lost for good, stop balsad on this one and run balsad --cluster-reset';

export const lacksQuorum = ({ store, members }: StatusResponse): boolean =>
  store?.leaderId === 0n && !store.isExternal && members.length > 1;

const runStatus = 'run balsactl status';
const askWhy = (node: string): string => `run balsactl why node/${node}`;

function ofStore(findings: Findings): StatusProblem[] {
  const { reply, answering, failingChecks, pluginDifferences } = findings;
  const errors = [...(reply.store?.errors ?? []), reply.apiError].filter(Boolean).join('; ');
  if (lacksQuorum(reply)) {
    const silent = reply.members.filter(({ id }) => !answering.has(id)).map(({ name }) => name);
    const summary = 'The store has no quorum: pods keep running, but nothing can be changed, and no pod moves';
    const cause = silent.length > 0 ? `no answer from ${silent.join(', ')}` : errors;
    return [{ id: quorumProblemId, summary, cause, next: noQuorumHint }];
  }

  const lost = lostNodesOf(findings);
  const problems: StatusProblem[] = failingChecks
    .filter(({ server }) => !lost.has(server))
    .map(({ server, name, reason }) => ({
      id: `readyz/${server}/${name}`,
      summary: `The API of server ${server} fails its check ${name}`,
      cause: withoutLog(reason),
      next: runStatus,
    }));
  if (errors) problems.push({ id: 'store', summary: 'The store or the API fails', cause: errors, next: runStatus });
  if (pluginDifferences.length > 0) {
    const [cause, next] = [pluginDifferences.join('; '), 'run balsactl plugin list'];
    problems.push({ id: 'plugins', summary: 'Plugins differ between the servers', cause, next });
  }
  return problems;
}

/** Returns each node that is out of service, with the cause. A server with a failing disk answers only now and then. */
function lostNodesOf({ reply, answering, components }: Findings): Map<string, string | undefined> {
  const lost = new Map<string, string | undefined>();
  for (const { id, name, diskFailure } of reply.members) if (!answering.has(id)) lost.set(name, diskFailure);
  for (const { name, ready, reason } of reply.nodes) if (!ready) lost.set(name, lost.get(name) ?? reason);
  for (const { server, message } of components.failing.filter(isFailingDisk)) lost.set(server, message);
  return lost;
}

function ofNodes(findings: Findings): StatusProblem[] {
  const { reply, components } = findings;
  const lost = lostNodesOf(findings);
  const problems = [...lost].map(
    ([name, cause = 'it does not answer']): StatusProblem => ({
      id: `node/${name}`,
      summary: cause.startsWith('the disk of') ? `A disk of node ${name} fails` : `Node ${name} is down or not ready`,
      cause: withoutLog(cause),
      next: reply.nodes.some((node) => node.name === name) ? askWhy(name) : runStatus,
      isLostNode: true,
    }),
  );
  const failing = components.failing.filter(({ server }) => !lost.has(server));
  const warning = components.components.filter((one) => !lost.has(one.server) && isUrgentWarning(one));
  problems.push(
    ...[...withoutConsequences(failing), ...warning].map((one) => problemOfComponent(one, [...lost.keys()])),
  );

  for (const { name, reason, problems: all } of reply.nodes.filter((node) => !lost.has(node.name) && node.reason)) {
    const hasOwnRow = (type: string) => type === componentsCondition && failing.some(({ server }) => server === name);
    // compat(0.2.0): A server of an earlier release sends only `reason`.
    const faults = all.length > 0 ? all.filter(({ isFault }) => isFault) : [{ type: 'Fault', message: reason }];
    for (const { type, message } of faults.filter(({ type }) => !hasOwnRow(type)))
      problems.push({
        id: type === nodeLossCondition ? `node/${name}` : `node/${name}/${type}`,
        summary: `Node ${name} has the problem ${type}`,
        cause: withoutLog(message),
        next: askWhy(name),
        mayFollowLostNode: type === brokenPathsCondition.type,
      });
  }
  return problems;
}

/** A lost node's message stands only for a volume that goes on without a user. */
function ofVolumes({ missingVolumes, decisions, replicatedVolumes }: Findings): StatusProblem[] {
  const problemOf = ({ volume, claim }: { volume: string; claim: string }, cause: string, next = runStatus) => ({
    id: `volume/${volume}`,
    summary: `The volume ${claim ? `of ${claim}` : volume} needs attention`,
    cause,
    next,
    namespace: claim.split('/')[0] || undefined,
  });
  return [
    ...missingVolumes.map((one) => ({ ...problemOf(one, one.message), mayFollowLostNode: one.isRecovering })),
    ...decisions.filter(({ isFault }) => isFault).map((one) => problemOf(one, one.message)),
    ...replicatedVolumes.filter(lacksProtection).map((one) => ({
      ...problemOf(one, `it ${verdictText(one)}`, one.next),
      mayFollowLostNode: one.state !== 'Waiting' && !one.needsDecision,
      needsDecision: one.needsDecision,
    })),
  ];
}

/** The evidence of a cause, and a pod's message, can quote its log. */
function ofWorkloads({ reply, causes }: Findings): StatusProblem[] {
  // compat(0.4.0): A server of an earlier release does not group its pods.
  const workloads =
    reply.failingWorkloads.length > 0
      ? reply.failingWorkloads
      : [
          ...reply.unhealthyWorkloads,
          ...reply.unhealthyPods.map(({ namespace, name, reason }) => ({
            namespace,
            name,
            kind: 'Pod',
            message: reason,
          })),
        ];
  return workloads.map(({ namespace, kind, name, message }) => {
    const reference = `${kind.toLowerCase()}/${name}`;
    const cause = causes.byWorkload.get(`${namespace}/${kind}/${name}`);
    return {
      id: `${kind.toLowerCase()}/${namespace}/${name}`,
      summary: `${reference} in ${namespace}: ${message}`,
      cause: cause?.summary,
      next: [cause?.next ?? [], `run balsactl why ${reference} -n ${namespace}`].flat().join('; '),
      namespace,
      mayFollowLostNode: true,
    };
  });
}

export function problemsOf(findings: Findings): StatusProblem[] {
  const rules = lacksQuorum(findings.reply) ? [ofStore] : [ofStore, ofNodes, ofVolumes, ofWorkloads];
  return [...new Map(rules.flatMap((rule) => rule(findings)).map((problem) => [problem.id, problem])).values()];
}
