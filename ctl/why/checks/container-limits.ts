// The limits that the kubelet has seen a container hit: memory, processes, space and open files.
import { diagnosisOf, type ReportedDiagnosis } from '../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import type { ContainerStateTerminated } from '../../../daemon/apimachinery/types/core-v1.ts';
import { type Cause, rated } from '../explanation.ts';
import type { Check, Walk } from '../walk.ts';
import { failedRun, restarts, type Subject } from './container-subject.ts';
import { remedyStep } from './diagnosis.ts';
import { changeTemplate } from './pod-owner.ts';

/** The condition's time says which run it is about. */
export function limitAtEnd({ pod, spec }: Subject, run: ContainerStateTerminated | undefined) {
  const limit = diagnosisOf(pod, 'LimitReached', spec.name);
  return limit && Date.parse(limit.time) === Date.parse(run?.finishedAt ?? '') ? limit : undefined;
}

function limitNow({ pod, spec, status }: Subject): ReportedDiagnosis | undefined {
  const limit = diagnosisOf(pod, 'LimitReached', spec.name);
  return limit && Date.parse(limit.time) > Date.parse(status.state?.running?.startedAt ?? '') ? limit : undefined;
}

const isOfMemory = ({ reason }: ReportedDiagnosis): boolean =>
  reason.includes('Memory') && reason !== 'SharedMemoryFull';

export const outOfMemory: Check<Subject> = (subject, walk) => {
  const { pod, spec, title } = subject;
  const run = failedRun(subject, walk);
  const hit = limitAtEnd(subject, run);
  const found = { ...rated('OOMKilled'), evidence: restarts(subject) };
  const killed = `${title} was killed for lack of memory (OOMKilled)`;
  if (hit && isOfMemory(hit) && hit.reason !== 'MemoryLimitReached') {
    const failure = run?.reason === 'OOMKilled' ? killed : `${title} has no memory left to run in`;
    return { ...found, summary: `${failure}: ${hit.finding}`, ...remedyStep(hit, pod, walk) };
  }
  if (run?.reason !== 'OOMKilled') return undefined;

  const limit = spec.resources?.limits?.['memory'] ?? pod.spec.resources?.limits?.['memory'];
  const next = limit
    ? 'raise resources.limits.memory, or make the program use less'
    : 'the node ran out of memory: set resources.requests.memory to what the program needs';
  return {
    ...found,
    summary: `${killed}, ${limit ? `at its limit of ${limit} (resources.limits.memory)` : 'without a limit of its own'}`,
    ...changeTemplate(pod, walk, next),
  };
};

/**
 * Adds to a failure the limit that the same run has hit. The kernel does not say that the limit is why the program gave up,
 * so the log stays in the evidence, and a failure that has another explanation keeps that one.
 */
export function withLimit(failure: Cause, limit: ReportedDiagnosis | undefined, { pod }: Subject, walk: Walk): Cause {
  if (limit === undefined) return failure;
  if (failure.isExplained) return { ...failure, evidence: [...(failure.evidence ?? []), `also, ${limit.finding}`] };
  const { next, command } = remedyStep(limit, pod, walk);
  return { ...failure, summary: `${failure.summary}; ${limit.finding}`, isExplained: true, next, command };
}

export const withLimitNow = (failure: Cause, subject: Subject, walk: Walk): Cause =>
  withLimit(failure, limitNow(subject), subject, walk);

/** A container at a limit may stay ready, and fail at its work. */
export const atLimit: Check<Subject> = (subject, walk) => {
  const limit = limitNow(subject);
  if (limit === undefined) return undefined;
  const state = isOfMemory(limit) ? 'runs on after one of its processes was killed for lack of memory:' : 'runs, but';
  return {
    ...rated('LimitReached'),
    summary: `${subject.title} ${state} ${limit.finding}`,
    isExplained: true,
    ...remedyStep(limit, subject.pod, walk),
  };
};
