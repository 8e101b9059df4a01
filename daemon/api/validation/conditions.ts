import { labelKeyErrors } from '../../apimachinery/label-syntax.ts';
import { conditionReason } from '../../apimachinery/name-syntax.ts';
import type { Condition } from '../../apimachinery/types/meta-v1.ts';
import { duplicate, type Errors, invalid, invalidAll, requireChoice, required, tooLong } from './field-error.ts';

const statuses = ['False', 'True', 'Unknown'];
const mostReasonLength = 1024;
const mostMessageLength = 32 * 1024;

/** Conditions in the form that newer kinds have in common: each type once, and each with its reason. */
export function validateConditions(conditions: readonly Condition[] | undefined, field: string, errors: Errors): void {
  const seen = new Set<string>();
  for (const [index, condition] of (conditions ?? []).entries()) {
    const at = `${field}[${index}]`;
    const { type = '', status = '', reason = '', message = '', observedGeneration = 0 } = condition;
    if (seen.has(type)) duplicate(errors, at, type);
    seen.add(type);
    if (type === '') required(errors, `${at}.type`, 'is required');
    else invalidAll(errors, `${at}.type`, type, labelKeyErrors(type));
    requireChoice(status, statuses, `${at}.status`, errors);
    if (observedGeneration < 0) {
      invalid(errors, `${at}.observedGeneration`, observedGeneration, 'must be greater than or equal to zero');
    }
    if (!condition.lastTransitionTime) required(errors, `${at}.lastTransitionTime`);
    if (reason === '') required(errors, `${at}.reason`);
    else invalidAll(errors, `${at}.reason`, reason, conditionReason(reason));
    if (Buffer.byteLength(reason) > mostReasonLength) tooLong(errors, `${at}.reason`, mostReasonLength);
    if (Buffer.byteLength(message) > mostMessageLength) tooLong(errors, `${at}.message`, mostMessageLength);
  }
}
