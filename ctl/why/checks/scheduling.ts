import { findCondition } from '../../../daemon/apimachinery/conditions.ts';
import { awaitsClaim } from '../../../daemon/apimachinery/resource-claims.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { nodes } from '../../../daemon/apimachinery/types/resources.ts';
import { isQueued } from '../../../daemon/health/rules/pod-trouble.ts';
import { type Refusal, refusalLines, volumeSpaceAdvice } from '../../scheduling/objections.ts';
import { refusalsOf } from '../../scheduling/simulation.ts';
import { type Advice, adviceFor } from '../advice.ts';
import { isFault, rated } from '../explanation.ts';
import { messagePatterns } from '../message-patterns.ts';
import { patchCommand, uncordonCommand } from '../remedies.ts';
import { type Check, firstOf } from '../walk.ts';
import { since, some } from '../words.ts';
import { changeTemplate } from './pod-owner.ts';
import { checkSurge } from './predecessor.ts';

const gated: Check<Pod> = (pod) => {
  const gates = pod.spec.schedulingGates ?? [];
  if (gates.length === 0) return undefined;
  return {
    ...rated(isQueued(pod) ? 'SchedulingGates/queued' : 'SchedulingGates'),
    summary: `the scheduling gate ${some(gates.map(({ name }) => name))} keeps it from the scheduler`,
    next: 'check the controller that should lift the gate, or lift it yourself',
    command: patchCommand(pod, { spec: { schedulingGates: null } }),
  };
};

const preempting: Check<Pod> = ({ status }) =>
  status?.nominatedNodeName
    ? {
        ...rated('Starting'),
        summary: `it waits for pods of lower priority to leave node ${status.nominatedNodeName}`,
      }
    : undefined;

const lacksVolume = ({ objections }: Refusal): number => Number(objections.some(({ lacksVolume }) => lacksVolume));

const isOnlyUnwell = ({ objections }: Refusal): boolean => objections.every(({ isOfNodeState }) => isOfNodeState);

/** The most promising node has the pod's volumes, and the fewest objections. */
const easiestFirst = (a: Refusal, b: Refusal): number =>
  Number(isOnlyUnwell(b)) - Number(isOnlyUnwell(a)) ||
  lacksVolume(a) - lacksVolume(b) ||
  a.objections.length - b.objections.length;

const summaries = messagePatterns.unschedulable;

/** By the scheduler's summary, where the reasons of each node are not known. */
const summaryAdvice: Advice = [
  [summaries.noNodes, 'join a node with the agent role'],
  [summaries.noStorage, volumeSpaceAdvice],
  [summaries.insufficient, "lower the pod's request for the insufficient resource, or add a node"],
  [summaries.volumeAffinity, 'see with balsactl status whether the node of its volume is down'],
  [summaries.affinity, "correct the pod's nodeSelector or affinity, or label a node"],
  [summaries.taint, 'if a node is down, bring it back; if its taint was set on purpose, tolerate or remove that'],
  [/^/, 'remove the quoted requirement from the pod, or add a node that meets it'],
];

const unschedulable: Check<Pod> = (pod, walk) => {
  const condition = findCondition(pod.status?.conditions, 'PodScheduled');
  if (condition?.status !== 'False') return undefined;
  const found = { ...rated('Unschedulable'), summary: 'no node can take it' };
  const refusals = refusalsOf(pod, walk.facts);
  if (refusals === undefined)
    return {
      ...found,
      evidence: [condition.message?.replace(summaries.aboutPreemption, '') ?? ''],
      ...changeTemplate(pod, walk, adviceFor(summaryAdvice, condition.message ?? '')!),
    };
  const sorted = refusals.toSorted(easiestFirst);
  const { next, isCordon, command = isCordon && uncordonCommand(sorted[0]!.node) } = sorted[0]!.objections[0]!;
  const unwell = sorted
    .filter(isOnlyUnwell)
    .slice(0, 3)
    .flatMap(({ node }) => walk.facts.get(nodes, undefined, node) ?? []);
  return [
    ...unwell.flatMap(walk.follow).filter(isFault),
    {
      ...found,
      evidence: refusalLines(sorted),
      ...(command ? { next, command } : changeTemplate(pod, walk, next)),
      ...checkSurge(pod, walk),
    },
  ];
};

const unseen: Check<Pod> = (pod, { facts }) => {
  const { metadata, spec } = pod;
  const template = spec.resourceClaims?.find((entry) => awaitsClaim(pod, entry))?.resourceClaimTemplateName;
  const rating = rated('NoScheduler', since(metadata.creationTimestamp, facts));
  const isLate = isFault(rating);
  return {
    ...rating,
    summary: `the scheduler ${spec.schedulerName} has not looked at it${isLate ? '' : ' yet'}`,
    ...(spec.schedulerName === 'default-scheduler'
      ? isLate && { next: 'check that the cluster has a leader whose scheduler runs', command: 'balsactl status' }
      : { next: 'run that scheduler, or remove schedulerName' }),
    ...(template && {
      summary: `it waits for its ResourceClaim from the ResourceClaimTemplate ${template}`,
      next: 'check that this template exists in its namespace',
      command: undefined,
    }),
  };
};

const checkUnscheduled = firstOf(gated, preempting, unschedulable, unseen);

export const checkScheduling: Check<Pod> = (pod, walk) => (pod.spec.nodeName ? undefined : checkUnscheduled(pod, walk));
