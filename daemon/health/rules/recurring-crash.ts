// An application that crashes every few minutes is down, also between two crashes. The kubelet counts the crashes.
import { crashWindowMs, keepsCrashingType } from '../../apimachinery/balsa/pod-health-conditions.ts';
import { findCondition } from '../../apimachinery/conditions.ts';
import { statusesOf } from '../../apimachinery/pod-containers.ts';
import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { own } from '../../lib/own-keys.ts';

export interface RecurringCrash {
  readonly container: string;
  readonly since: number | undefined;
  /** In Balsa's own words: the node chooses only among them. */
  readonly cause: string;
}

const endings: Readonly<Record<string, string>> = {
  OOMKilled: 'runs out of memory',
  KilledByProbe: 'is killed for failing its liveness probe',
};

/** The containers of the pod that keep crashing. */
export function recurringCrashesOf(pod: Pod, now: number): RecurringCrash[] {
  return statusesOf(pod).flatMap(({ name, lastState }) => {
    const condition = findCondition(pod.status?.conditions, keepsCrashingType(name));
    const run = lastState?.terminated;
    if (condition?.status !== 'True' || run === undefined) return [];
    // The condition stays while its kubelet is away.
    if (!(now - Date.parse(run.finishedAt ?? '') <= crashWindowMs)) return [];
    const spec = [...pod.spec.containers, ...(pod.spec.initContainers ?? [])].find((one) => one.name === name);
    if (spec === undefined) return [];

    const ending = own(endings, condition.reason ?? '') ?? `ends with exit code ${Number(run.exitCode)}`;
    const since = Date.parse(condition.lastTransitionTime ?? '') || undefined;
    return [
      { container: name, since, cause: `container ${name} runs for a while and then ${ending}, again and again` },
    ];
  });
}
