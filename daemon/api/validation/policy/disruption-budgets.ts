import { notNegative } from '../../../apimachinery/name-syntax.ts';
import type { PodDisruptionBudget } from '../../../apimachinery/types/policy-v1.ts';
import { validatePodCount } from '../apps/workloads.ts';
import { validateConditions } from '../conditions.ts';
import { type Errors, invalid, validateChoice } from '../field-error.ts';
import { validateLabelSelector } from '../label-selector.ts';
import { shownBudget } from '../server-form.ts';

/** Counts of pods, and conditions that say what they mean. */
export function validateDisruptionStatus(
  { status }: PodDisruptionBudget,
  _old: PodDisruptionBudget,
  errors: Errors,
): void {
  validateConditions(status?.conditions, 'status.conditions', errors);
  for (const name of ['disruptionsAllowed', 'currentHealthy', 'desiredHealthy', 'expectedPods'] as const) {
    const count = status?.[name] ?? 0;
    if (count < 0) invalid(errors, `status.${name}`, count, notNegative);
  }
}

export function validateDisruptionBudget({ spec }: PodDisruptionBudget, errors: Errors): void {
  const { minAvailable, maxUnavailable, selector, unhealthyPodEvictionPolicy } = spec;
  if (minAvailable !== undefined && maxUnavailable !== undefined) {
    invalid(errors, 'spec', shownBudget(spec), 'minAvailable and maxUnavailable cannot be both set');
  }
  validatePodCount(minAvailable, 'spec.minAvailable', errors);
  validatePodCount(maxUnavailable, 'spec.maxUnavailable', errors);
  validateLabelSelector(selector, 'spec.selector', errors);
  const policies = ['AlwaysAllow', 'IfHealthyBudget'];
  validateChoice(unhealthyPodEvictionPolicy, policies, 'spec.unhealthyPodEvictionPolicy', errors);
}
