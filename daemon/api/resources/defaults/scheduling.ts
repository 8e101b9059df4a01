import type { PriorityClass } from '../../../apimachinery/types/scheduling-v1.ts';

export function defaultPriorityClass(priorityClass: PriorityClass): void {
  priorityClass.preemptionPolicy ??= 'PreemptLowerPriority';
  priorityClass.value ??= 0;
}
