import { own } from '../../lib/own-keys.ts';

/** The types of a file's fields: a list is its item's shape in brackets. */
export type Shape = 'string' | 'number' | 'boolean' | 'any' | readonly [Shape] | { readonly [field: string]: Shape };

/** A field of a configuration file that breaks a rule. */
export class FieldError extends Error {
  override readonly name = 'FieldError';
  readonly field: string;

  constructor(field: string, rule: string) {
    super(field === '' ? rule : `${field}: ${rule}`);
    this.field = field;
  }
}

/** Checks types and removes nulls, in place. `onUnknown` gets the path of each field that `shape` lacks. */
export function checkShape(value: unknown, shape: Shape, field: string, onUnknown: (path: string) => void): void {
  if (shape === 'any') return;
  const expected = typeof shape === 'string' ? shape : Array.isArray(shape) ? 'list' : 'object';
  const found = value === null ? 'null' : Array.isArray(value) ? 'list' : typeof value;
  if (found !== expected) throw new FieldError(field, `expected ${expected}, found ${found}`);
  if (typeof shape === 'string') return;
  const parts = value as Record<string, unknown>;
  for (const [key, part] of Object.entries(parts)) {
    const path = expected === 'list' ? `${field}[${key}]` : `${field}${field === '' ? '' : '.'}${key}`;
    const inner = own(shape as Record<string, Shape>, expected === 'list' ? '0' : key);
    if (inner === undefined) onUnknown(path);
    else if (part === null && expected === 'object') delete parts[key];
    else checkShape(part, inner, path, onUnknown);
  }
}

export function required<T>(value: T | undefined, field: string): T {
  if (value === undefined || value === '' || (Array.isArray(value) && value.length === 0))
    throw new FieldError(field, 'is required');
  return value;
}

export function oneOf<const T extends string>(value: string | undefined, choices: readonly T[], field: string): T {
  const found = choices.find((choice) => choice === value);
  if (found === undefined)
    throw new FieldError(field, `${JSON.stringify(value ?? '')} is not one of ${choices.join(', ')}`);
  return found;
}

export function requireUnique(values: readonly (string | undefined)[], field: string): void {
  const repeated = values.find((value, index) => value !== undefined && values.indexOf(value) !== index);
  if (repeated !== undefined) throw new FieldError(field, `${JSON.stringify(repeated)} occurs twice`);
}
