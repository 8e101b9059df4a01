import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { rated } from '../explanation.ts';
import type { Check } from '../walk.ts';
import { since, some } from '../words.ts';
import { changeTemplate } from './pod-owner.ts';

/** A pod completes only once all its containers have ended. */
export const checkLingering: Check<Pod> = (pod, walk) => {
  const statuses = pod.status?.containerStatuses ?? [];
  const done = statuses.filter(({ state }) => state?.terminated?.exitCode === 0);
  const running = some(statuses.filter(({ state }) => state?.running).map(({ name }) => name));
  if (pod.spec.restartPolicy === 'Always' || done.length === 0 || running === '') return undefined;
  const waitedMs = Math.min(...done.map(({ state }) => since(state?.terminated?.finishedAt, walk.facts)));
  return {
    ...rated('SidecarRuns', waitedMs),
    summary: `container ${some(done.map(({ name }) => name))} has finished, but the pod cannot complete while ${running} runs`,
    ...changeTemplate(pod, walk, `if ${running} is a sidecar, move it to initContainers with restartPolicy: Always`),
  };
};
