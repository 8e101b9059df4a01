import { goJson, goQuoted } from '../../apimachinery/go-value.ts';
import type { FieldError } from '../resources/resource-descriptor.ts';
import { longestRefusal } from '../status-errors.ts';

/**
 * Broken rules, worded as Kubernetes' `field` package words them. Validators push into one list: what is right costs
 * nothing but the check.
 */
export type Errors = FieldError[];

/** A value as an error message shows it: text quoted, everything else as JSON. */
function shown(value: unknown, errors: Errors): string {
  const before = shownLengths.get(errors) ?? 0;
  // No refusal gets this far, and a rule may show a whole list once for each of its elements.
  if (before > longestRefusal) return '';
  const text = typeof value === 'string' ? goQuoted(value) : goJson(value ?? null);
  shownLengths.set(errors, before + text.length);
  return text;
}

const shownLengths = new WeakMap<Errors, number>();

const withDetail = (head: string, detail: string) => (detail === '' ? head : `${head}: ${detail}`);

export function required(errors: Errors, field: string, detail = ''): void {
  errors.push({ type: 'FieldValueRequired', field, detail: withDetail('Required value', detail) });
}

export function invalid(errors: Errors, field: string, value: unknown, detail: string): void {
  errors.push({
    type: 'FieldValueInvalid',
    field,
    detail: withDetail(`Invalid value: ${shown(value, errors)}`, detail),
  });
}

/** For a value that is too long or too dull to show. */
export function invalidUnshown(errors: Errors, field: string, detail: string): void {
  errors.push({ type: 'FieldValueInvalid', field, detail: withDetail('Invalid value', detail) });
}

export function forbidden(errors: Errors, field: string, detail: string): void {
  errors.push({ type: 'FieldValueForbidden', field, detail: withDetail('Forbidden', detail) });
}

export function duplicate(errors: Errors, field: string, value: unknown): void {
  errors.push({ type: 'FieldValueDuplicate', field, detail: `Duplicate value: ${shown(value, errors)}` });
}

export function notFound(errors: Errors, field: string, value: unknown): void {
  errors.push({ type: 'FieldValueNotFound', field, detail: `Not found: ${shown(value, errors)}` });
}

export function notSupported(errors: Errors, field: string, value: unknown, supported: readonly string[]): void {
  const list = supported.map(goQuoted).join(', ');
  errors.push({
    type: 'FieldValueNotSupported',
    field,
    detail: withDetail(
      `Unsupported value: ${shown(value === undefined ? '' : value, errors)}`,
      list === '' ? '' : `supported values: ${list}`,
    ),
  });
}

export function tooLong(errors: Errors, field: string, most: number, unit: 'byte' | 'character' = 'byte'): void {
  const units = most === 1 ? unit : `${unit}s`;
  errors.push({ type: 'FieldValueTooLong', field, detail: `Too long: may not be more than ${most} ${units}` });
}

export function tooMany(errors: Errors, field: string, actual: number, most: number): void {
  const items = most === 1 ? 'item' : 'items';
  errors.push({ type: 'FieldValueTooMany', field, detail: `Too many: ${actual}: must have at most ${most} ${items}` });
}

export function tooShort(errors: Errors, field: string, least: number): void {
  const units = least === 1 ? 'character' : 'characters';
  errors.push({ type: 'FieldValueTooShort', field, detail: `Too short: must be at least ${least} ${units}` });
}

export function tooFew(errors: Errors, field: string, actual: number, least: number): void {
  const items = least === 1 ? 'item' : 'items';
  errors.push({ type: 'FieldValueTooFew', field, detail: `Too few: ${actual}: must have at least ${least} ${items}` });
}

/** Pushes one `Invalid value` for each message: the way name and format checks report. */
export function invalidAll(errors: Errors, field: string, value: unknown, messages: readonly string[]): void {
  for (const message of messages) invalid(errors, field, value, message);
}

export const immutableMessage = 'field is immutable';

/** A value that may be left out, and is one of a few otherwise. */
export function validateChoice(
  value: string | undefined,
  supported: readonly string[],
  field: string,
  errors: Errors,
): void {
  if (value !== undefined && !supported.includes(value)) notSupported(errors, field, value, supported);
}

/** A value that must be one of a few. */
export function requireChoice(
  value: string | undefined,
  supported: readonly string[],
  field: string,
  errors: Errors,
): void {
  if (!value) required(errors, field);
  else validateChoice(value, supported, field, errors);
}

/** The indexes of the keys that have been there before. */
export function repeatedAt(keys: readonly unknown[]): ReadonlySet<number> {
  const seen = new Set<unknown>();
  const repeated = new Set<number>();
  for (const [index, key] of keys.entries()) {
    if (seen.has(key)) repeated.add(index);
    seen.add(key);
  }
  return repeated;
}

/** Refuses duplicates among the `keys` of the list `field`. `within` is the key's path in an element, such as `.name`. */
export function refuseRepeated(keys: readonly unknown[], field: string, errors: Errors, within = ''): void {
  for (const index of repeatedAt(keys)) duplicate(errors, `${field}[${index}]${within}`, keys[index]);
}

/** A text that may be left out, and passes `check` otherwise, be it empty. */
export function validateOptional(
  value: string | undefined,
  check: (value: string) => readonly string[],
  field: string,
  errors: Errors,
): void {
  if (value !== undefined) invalidAll(errors, field, value, check(value));
}

/** A text that may not be empty, and passes `check`. */
export function validateRequired(
  value: string | undefined,
  check: (value: string) => readonly string[],
  field: string,
  errors: Errors,
): void {
  if (!value) required(errors, field);
  else invalidAll(errors, field, value, check(value));
}
