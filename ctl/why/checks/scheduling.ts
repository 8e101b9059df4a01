import { findCondition } from '../../../daemon/apimachinery/conditions.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { type Check, firstOf } from '../walk.ts';
import { count, patchCommand, since, some } from '../words.ts';
import { refusalsOf } from './node-refusals.ts';
import { editTemplate } from './pod-owner.ts';

/** How long a scheduler may take to look at a new pod. */
const schedulingMs = 30_000;

const gated: Check<Pod> = (pod) => {
  const gates = pod.spec.schedulingGates ?? [];
  if (gates.length === 0) return undefined;
  return {
    id: 'SchedulingGates',
    severity: 'fault',
    summary: `the scheduling gate ${some(gates.map(({ name }) => name))} keeps it from the scheduler`,
    next: 'check the controller that should lift the gate, or lift it yourself',
    command: patchCommand(pod, { spec: { schedulingGates: null } }),
  };
};

const preempting: Check<Pod> = ({ status }) =>
  status?.nominatedNodeName
    ? { id: 'Starting', severity: 'waiting', summary: `it waits for room on node ${status.nominatedNodeName}` }
    : undefined;

const unschedulable: Check<Pod> = (pod, walk) => {
  const condition = findCondition(pod.status?.conditions, 'PodScheduled');
  if (condition?.status !== 'False') return undefined;
  const found = { id: 'Unschedulable', severity: 'fault', summary: 'no node can take it' } as const;
  const refusals = refusalsOf(pod, walk.facts);
  if (refusals === undefined)
    return {
      ...found,
      evidence: [condition.message?.replace(/ preemption: .*/s, '') ?? ''],
      next: 'relax what the pod asks for, or add a node that offers it',
      command: editTemplate(pod, walk),
    };
  const groups = new Map<string, string[]>();
  for (const { node, objections } of refusals) {
    const text = objections.map((objection) => objection.text).join('; ');
    if (!groups.get(text)?.push(node)) groups.set(text, [node]);
  }
  // The node with the fewest objections is the easiest to win.
  const [nearest] = refusals.reduce((a, b) => (b.objections.length < a.objections.length ? b : a)).objections;
  return {
    ...found,
    evidence: [...groups].map(([text, names]) =>
      names.length > 3 ? `${count(names.length, 'node')} (${some(names, 2)}): ${text}` : `${names.join(', ')}: ${text}`,
    ),
    next: nearest?.next,
    command: nearest?.command ?? editTemplate(pod, walk),
  };
};

const unseen: Check<Pod> = ({ metadata, spec }, { facts }) => {
  const isLate = since(metadata.creationTimestamp, facts) > schedulingMs;
  return {
    id: 'NoScheduler',
    severity: isLate ? 'fault' : 'waiting',
    summary: `the scheduler ${spec.schedulerName} has not looked at it${isLate ? '' : ' yet'}`,
    ...(spec.schedulerName === 'default-scheduler'
      ? isLate && { next: 'check that the cluster has a leader whose scheduler runs', command: 'balsactl status' }
      : { next: 'run that scheduler, or remove schedulerName' }),
  };
};

const checkUnscheduled = firstOf(gated, preempting, unschedulable, unseen);

export const checkScheduling: Check<Pod> = (pod, walk) => (pod.spec.nodeName ? undefined : checkUnscheduled(pod, walk));
