import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import { readSingleMap } from '../../../daemon/apimachinery/yaml-reader.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { simulateAnnotation } from '../simulations.ts';

export const annotationOf = ({ metadata }: KubernetesObject): string =>
  metadata?.annotations?.[simulateAnnotation] ?? '';

/** Returns what an object's annotation asks for, or why that is invalid. */
export function readSimulation<T>(object: KubernetesObject, check: (value: unknown) => T): T | string {
  const text = annotationOf(object);
  try {
    return check(text === '' ? {} : (readSingleMap(text, simulateAnnotation, 'plain') ?? {}));
  } catch (error) {
    return errorMessage(error);
  }
}
