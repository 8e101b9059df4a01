// An autoscaler that cannot measure or scale its target leaves it at its size when the load comes.

import { timeOf } from '../../apimachinery/time.ts';
import type { HorizontalPodAutoscaler } from '../../apimachinery/types/autoscaling-v2.ts';
import { horizontalpodautoscalers } from '../../apimachinery/types/resources.ts';
import { askWhy, subjectText } from '../problem.ts';
import type { ObjectRule } from '../rule.ts';

/** New pods, and those of a node that has rebooted, have no metrics at first. */
const graceMs = 300_000;

/** By the type of the condition that is false. */
const causes: ReadonlyMap<string, string> = new Map([
  ['AbleToScale', 'it cannot read or change the size of its target'],
  ['ScalingActive', "it gets no metrics, or its target's containers lack requests"],
]);

/** ScalingDisabled means that the target was scaled to zero. */
const failureOf = ({ status }: HorizontalPodAutoscaler) =>
  status?.conditions?.find((one) => causes.has(one.type) && one.status === 'False' && one.reason !== 'ScalingDisabled');

/** Whether the autoscaler works, or has failed for so short a time that it may only lack the metrics of new pods. */
export const mayBeScaling = (scaler: HorizontalPodAutoscaler, now: number): boolean => {
  const failure = failureOf(scaler);
  return failure === undefined || now < timeOf(failure.lastTransitionTime) + graceMs;
};

export const autoscalerRule: ObjectRule<HorizontalPodAutoscaler> = {
  name: 'autoscalers',
  judges: horizontalpodautoscalers,
  prepare: (facts) => (scaler) => {
    if (mayBeScaling(scaler, facts.now)) return [];

    const { namespace, name = '' } = scaler.metadata;
    const failure = failureOf(scaler)!;
    const object = { kind: 'HorizontalPodAutoscaler', namespace, name };
    return [
      {
        id: `horizontalpodautoscaler/${namespace}/${name}`,
        kind: 'NotScaling',
        object,
        level: 'will-break',
        since: timeOf(failure.lastTransitionTime),
        summary: `${subjectText(object)} does not scale`,
        cause: causes.get(failure.type)!,
        next: askWhy(object),
        namespace,
      },
    ];
  },
};
