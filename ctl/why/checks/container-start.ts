import { diagnosisOf } from '../../../daemon/apimachinery/balsa/pod-diagnosis.ts';
import { rated } from '../explanation.ts';
import type { Check } from '../walk.ts';
import { limitAtEnd, outOfMemory, withLimit } from './container-limits.ts';
import { failedRun, restarts, type Subject } from './container-subject.ts';
import { causeOf, diagnosisText, remedyStep, unexplained } from './diagnosis.ts';
import { changeTemplate } from './pod-owner.ts';

const shownLines = 3;

/** A container that the kubelet or the runtime has refused, or whose run has ended at once for a reason that the kubelet has found. */
export const cannotStart: Check<Subject> = (subject, walk) => {
  const { pod, spec, status, title } = subject;
  const { waiting, terminated } = status.state ?? {};
  const run = failedRun(subject, walk);
  // Docker's word for StartError is ContainerCannotRun.
  const wasRefused = run?.reason === 'StartError' || run?.reason === 'ContainerCannotRun';
  const refusal = waiting?.reason?.endsWith('Error') ? waiting : wasRefused ? run : undefined;
  const diagnosis = (refusal ?? run) && diagnosisOf(pod, 'StartFailed', spec.name);
  const limit = diagnosis === undefined && wasRefused ? limitAtEnd(subject, run) : undefined;
  if (limit !== undefined) {
    const refused = {
      ...rated('CannotStart'),
      summary: `${title} cannot start`,
      evidence: [refusal?.message ?? ''],
    } as const;
    return outOfMemory(subject, walk) ?? withLimit(refused, limit, subject, walk);
  }
  if (diagnosis === undefined) {
    const summary = `${title} cannot start, for a reason that is not known`;
    const next = `${unexplained}: compare it with the container's command, mounts, securityContext and limits`;
    const found = { ...rated('CannotStart'), summary, evidence: [refusal?.message ?? ''] };
    return refusal && { ...found, ...changeTemplate(pod, walk, next) };
  }
  const log = refusal ? undefined : walk.facts.logTail(pod, spec.name, !terminated, { tailLines: shownLines });
  return {
    ...rated(causeOf(diagnosis) ?? 'CannotStart'),
    summary: `${title} cannot start ${diagnosisText(diagnosis, pod, spec)}`,
    evidence: refusal
      ? [refusal.message ?? '']
      : [[`exit code ${run?.exitCode}`, ...restarts(subject)].join(', '), ...(log ?? [])],
    ...remedyStep(diagnosis, pod, walk),
  };
};
