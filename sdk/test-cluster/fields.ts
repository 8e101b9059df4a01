import { inspect } from 'node:util';
import { own } from '../../daemon/lib/own-keys.ts';

export interface FieldRule {
  /** Completes "must be". */
  readonly expected: string;
  readonly accepts: (value: unknown) => boolean;
}

export const text: FieldRule = { expected: 'a string', accepts: (value) => typeof value === 'string' };
export const flag: FieldRule = { expected: 'true or false', accepts: (value) => typeof value === 'boolean' };

/** Returns a user's object if all of its fields are known and valid. Throws a TypeError that starts with `where`. */
export function checkFields<T>(value: unknown, rules: Readonly<Record<keyof T, FieldRule>>, where: string): T {
  const known = Object.keys(rules).join(', ');
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new TypeError(`${where} must be an object with some of ${known}, not ${inspect(value)}`);
  for (const [name, field] of Object.entries(value)) {
    const rule = own<FieldRule>(rules, name);
    if (rule === undefined) throw new TypeError(`${where}: unknown field ${JSON.stringify(name)}; there are ${known}`);
    if (field !== undefined && !rule.accepts(field))
      throw new TypeError(`${where}: ${name} must be ${rule.expected}, not ${inspect(field)}`);
  }
  return value as T;
}
