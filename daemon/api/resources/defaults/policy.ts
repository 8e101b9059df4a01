import type { PodDisruptionBudget } from '../../../apimachinery/types/policy-v1.ts';

export function defaultDisruptionBudget(budget: PodDisruptionBudget): void {
  budget.spec ??= {};
  budget.status ??= { currentHealthy: 0, desiredHealthy: 0, disruptionsAllowed: 0, expectedPods: 0 };
}
