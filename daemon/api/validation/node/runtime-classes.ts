import { equalJson } from '../../../apimachinery/json-value.ts';
import { dns1123Label } from '../../../apimachinery/name-syntax.ts';
import type { RuntimeClass } from '../../../apimachinery/types/node-v1.ts';
import { validateResourceRequirements } from '../core/resources.ts';
import { validateTolerations } from '../core/scheduling.ts';
import { duplicate, type Errors, immutableMessage, invalid, invalidAll } from '../field-error.ts';
import { validateLabels } from '../object-meta.ts';

export function validateRuntimeClass({ handler, overhead, scheduling }: RuntimeClass, errors: Errors): void {
  invalidAll(errors, 'handler', handler ?? '', dns1123Label(handler));
  if (overhead?.podFixed !== undefined) validateResourceRequirements({ limits: overhead.podFixed }, 'overhead', errors);
  validateLabels(scheduling?.nodeSelector, 'scheduling.nodeSelector', errors);
  // The path is upstream's.
  validateTolerations(scheduling?.tolerations, 'scheduling.tolerations.tolerations', errors);
  const { tolerations = [] } = scheduling ?? {};
  for (const [index, toleration] of tolerations.entries()) {
    const isSame = (other: object) => equalJson(other, toleration, new Set(['tolerationSeconds']));
    if (tolerations.findIndex(isSame) < index) duplicate(errors, `scheduling.tolerations[${index}]`, toleration);
  }
}

export function validateRuntimeClassUpdate(now: RuntimeClass, old: RuntimeClass, errors: Errors): void {
  validateRuntimeClass(now, errors);
  if (now.handler !== old.handler) invalid(errors, 'handler', now.handler, immutableMessage);
}
