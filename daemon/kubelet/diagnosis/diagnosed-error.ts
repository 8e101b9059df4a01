import { isApiError } from '../../apimachinery/api-error.ts';
import type { Diagnosis } from '../../apimachinery/balsa/pod-diagnosis.ts';
import { nearestName } from '../../lib/near-name.ts';

const diagnoses = new WeakMap<object, Diagnosis>();

/** Returns `error`, whose message stays Kubernetes' own, with a diagnosis attached. */
export function diagnosed<E>(error: E, diagnosis: Diagnosis | undefined): E {
  if (diagnosis !== undefined && error instanceof Error) diagnoses.set(error, diagnosis);
  return error;
}

/** The diagnosis of an error, or of the nearest of its causes. */
export const diagnosisIn = (error: unknown): Diagnosis | undefined =>
  error instanceof Error ? (diagnoses.get(error) ?? diagnosisIn(error.cause)) : undefined;

/** A pod chooses both sides, and the time is the product of their lengths. */
const maxComparedLength = 64;
const maxComparedNames = 3000;

/** `nearestName`, within a bounded time. */
export function similarName(wanted: string, names: readonly string[]): string | undefined {
  if (wanted.length > maxComparedLength) return undefined;
  return nearestName(wanted, names.filter(({ length }) => length <= maxComparedLength).slice(0, maxComparedNames));
}

/** `; did you mean x?`, or nothing. */
export function suggestion(wanted: string, names: readonly string[]): string {
  const near = similarName(wanted, names);
  return near === undefined ? '' : `; did you mean ${near}?`;
}

/** For `catch` on the read of a ConfigMap or Secret. Several pods may share the error, so each gets one of its own. */
export const ifObjectMissing =
  (kind: 'ConfigMap' | 'Secret', name: string, field: string) =>
  (cause: unknown): never => {
    if (!isApiError(cause, 'NotFound')) throw cause;
    throw diagnosed(new Error(cause.message), {
      reason: `${kind}NotFound`,
      field,
      finding: `${kind} ${name} does not exist`,
      remedy: "create it in the pod's namespace, correct the name, or mark the reference optional",
    });
  };

export const missingKey = (kind: string, name: string, key: string, field: string): Diagnosis => ({
  reason: 'KeyNotFound',
  field,
  finding: `${kind} ${name} has no key ${key}`,
  remedy: 'correct the reference, or add the key',
});
