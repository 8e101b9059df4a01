import type { PriorityClass } from '../../../apimachinery/types/scheduling-v1.ts';
import { type Errors, forbidden, immutableMessage, invalid, notSupported, required } from '../field-error.ts';

/** Above this, priorities are the system's own. */
const highestUserPriority = 1_000_000_000;

export function validatePriorityClass({ metadata, value, preemptionPolicy }: PriorityClass, errors: Errors): void {
  const { name = '' } = metadata;
  if (name.startsWith('system-')) {
    if (name !== 'system-node-critical' && name !== 'system-cluster-critical') {
      forbidden(
        errors,
        'metadata.name',
        `priority class names with 'system-' prefix are reserved for system use only. error: ${name} is not a known system priority class`,
      );
    }
  } else if ((value ?? 0) > highestUserPriority) {
    forbidden(errors, 'value', `maximum allowed value of a user defined priority is ${highestUserPriority}`);
  }
  if (preemptionPolicy === '') required(errors, 'preemptionPolicy');
  else if (preemptionPolicy !== undefined && !['PreemptLowerPriority', 'Never'].includes(preemptionPolicy)) {
    notSupported(errors, 'preemptionPolicy', preemptionPolicy, ['PreemptLowerPriority', 'Never']);
  }
}

export function validatePriorityClassUpdate(now: PriorityClass, old: PriorityClass, errors: Errors): void {
  if (now.value !== old.value) forbidden(errors, 'value', 'may not be changed in an update.');
  if (now.preemptionPolicy !== old.preemptionPolicy)
    invalid(errors, 'preemptionPolicy', now.preemptionPolicy, immutableMessage);
}
