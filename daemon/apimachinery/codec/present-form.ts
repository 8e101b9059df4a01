import type { KubernetesObject } from '../resource.ts';
import { isCustomSchema } from './custom-schemas.ts';
import { DecodeError, decodeObject } from './decode.ts';

/**
 * What an older Balsa or another server has stored may have `hostNetwork: false`, or lack what is always there now. Whoever compares it
 * with what comes in would see a change where there is none.
 */
export function inPresentForm<T extends KubernetesObject>(definition: string, object: T): T {
  if (isCustomSchema(definition)) return object;
  try {
    return decodeObject<T>(definition, object).object;
  } catch (error) {
    // It can still be read and deleted.
    if (error instanceof DecodeError) return object;
    throw error;
  }
}
