import type { KubernetesObject } from '../resource.ts';
import { isCustomSchema } from './custom-schemas.ts';
import { DecodeError, decodeObject } from './decode.ts';

/**
 * Normalizes an object that an older Balsa or another server has stored, such as one with `hostNetwork: false`.
 * Otherwise a comparison with an update would find changes that are none.
 */
export function inPresentForm<T extends KubernetesObject>(definition: string, object: T): T {
  if (isCustomSchema(definition)) return object;
  try {
    return decodeObject<T>(definition, object).object;
  } catch (error) {
    // An object that cannot be decoded is returned unchanged, so that it can still be read and deleted.
    if (error instanceof DecodeError) return object;
    throw error;
  }
}
