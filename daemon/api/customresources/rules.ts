import { Optional } from '@marcbachmann/cel-js';
import { own } from '../../apimachinery/own-keys.ts';
import type { ValidationRule } from '../../apimachinery/types/apiextensions-v1.ts';
import { CostBudget } from '../cel/cost.ts';
import { CelCompiler, type CelProgram } from '../cel/environment.ts';
import { CelCostError, CelRuntimeError } from '../cel/errors.ts';
import { equalJson } from '../patch/json-value.ts';
import type { FieldError } from '../resources/resource-row.ts';
import type { Errors } from '../validation/field-error.ts';
import { celValue } from './cel-value.ts';
import { type Fractions, fractionError, fractionsIn } from './fractions.ts';
import { fieldPath, isJsonObject, type JsonSchema, propertySchema } from './json-schema.ts';

interface CompiledRule {
  readonly rule: ValidationRule;
  readonly program: CelProgram;
  readonly messageProgram: CelProgram | undefined;
  /** Looks at the old value too: runs on updates only, unless the old value is optional. */
  readonly transition: boolean;
}

const plain = new CelCompiler({ self: 'dyn' });
const withOld = new CelCompiler({ self: 'dyn', oldSelf: 'dyn' });
const withOptionalOld = new CelCompiler({ self: 'dyn', oldSelf: 'optional' });

export function compileRule(rule: ValidationRule): CompiledRule {
  const transition = /\boldSelf\b/.test(rule.rule);
  const compiler = rule.optionalOldSelf === true ? withOptionalOld : transition ? withOld : plain;
  const program = compiler.compile(rule.rule);
  const { messageExpression = '' } = rule;
  const messageCompiler = compiler === plain && /\boldSelf\b/.test(messageExpression) ? withOld : compiler;
  const messageProgram = messageExpression === '' ? undefined : messageCompiler.compile(messageExpression);
  return { rule, program, messageProgram, transition };
}

const compiledOf = new WeakMap<JsonSchema, readonly CompiledRule[]>();

function rulesOf(schema: JsonSchema): readonly CompiledRule[] {
  let rules = compiledOf.get(schema);
  if (rules === undefined) {
    rules = (schema['x-kubernetes-validations'] ?? []).map(compileRule);
    compiledOf.set(schema, rules);
  }
  return rules;
}

const withRules = new WeakMap<JsonSchema, boolean>();

/** Whether the schema has rules anywhere. */
export function hasRules(schema: JsonSchema | undefined): boolean {
  if (schema === undefined) return false;
  let known = withRules.get(schema);
  if (known === undefined) {
    const additional = typeof schema.additionalProperties === 'object' ? schema.additionalProperties : undefined;
    known =
      (schema['x-kubernetes-validations']?.length ?? 0) > 0 ||
      hasRules(schema.items) ||
      hasRules(additional) ||
      Object.values(schema.properties ?? {}).some(hasRules);
    withRules.set(schema, known);
  }
  return known;
}

/** The budget of an object is spent: the rules that are left are not run. */
class OutOfBudget extends Error {
  override readonly name = 'OutOfBudget';
}

/**
 * Runs the rules of `x-kubernetes-validations` over an object that fits its schema. `old` is the object before an update,
 * undefined when there was none.
 */
export function validateRules(object: unknown, old: unknown, schema: JsonSchema, errors: Errors): void {
  try {
    validateNode(object, old, schema, '', true, { errors, budget: new CostBudget(), fractions: fractionsIn(object) });
  } catch (error) {
    if (!(error instanceof OutOfBudget)) throw error;
  }
}

interface Run {
  readonly errors: Errors;
  readonly budget: CostBudget;
  readonly fractions: Fractions | undefined;
}

/** `isResource`: metadata is readable. `unreadable`: why no rule can read the value. */
function validateNode(
  value: unknown,
  old: unknown,
  schema: JsonSchema | undefined,
  path: string,
  isResource: boolean,
  run: Run,
  unreadable?: Error,
): void {
  if (schema === undefined || value === null || value === undefined || !hasRules(schema)) return;
  const rules = rulesOf(schema);
  if (rules.length > 0) {
    const self = celValue(value, schema, isResource, run.fractions);
    const oldSelf = old === undefined ? undefined : celValue(old, schema, isResource);
    const unchanged = old !== undefined && equalJson(value, old);
    for (const compiled of rules) {
      // What was stored under older rules may stay as it is.
      if (unchanged && !compiled.transition) continue;
      if (unreadable !== undefined) {
        run.errors.push(failure(schema, path, `${unreadable.message} evaluating rule: ${nameOf(compiled.rule)}`));
      } else runRule(compiled, value, self, oldSelf, schema, path, run);
    }
  }
  if (typeof value !== 'object') return;
  const fractions = run.fractions?.get(value);
  const errorAt = (key: string, known: JsonSchema | undefined) =>
    fractions?.has(key) === true ? fractionError(known) : undefined;
  if (Array.isArray(value)) {
    for (const [index, item] of value.entries()) {
      const before = correlated(old, item, schema);
      const error = errorAt(String(index), schema.items);
      validateNode(item, before, schema.items, `${path}[${index}]`, false, run, error);
    }
    return;
  }
  if (!isJsonObject(value)) return;
  for (const name of Object.keys(value)) {
    const known = propertySchema(schema, name);
    const before = isJsonObject(old) ? (old[name] ?? undefined) : undefined;
    const at = schema.properties === undefined ? `${path}[${name}]` : fieldPath(path, name);
    validateNode(value[name], before, known, at, false, run, errorAt(name, known));
  }
}

/** The old element with the same keys: only lists declared as maps have one. */
function correlated(old: unknown, item: unknown, schema: JsonSchema): unknown {
  const keys = schema['x-kubernetes-list-map-keys'];
  if (schema['x-kubernetes-list-type'] !== 'map' || keys === undefined) return undefined;
  if (!Array.isArray(old) || !isJsonObject(item)) return undefined;
  return old.find((before) => isJsonObject(before) && keys.every((key) => equalJson(before[key], item[key])));
}

const reasons: Readonly<Record<string, FieldError['type']>> = {
  FieldValueInvalid: 'FieldValueInvalid',
  FieldValueForbidden: 'FieldValueForbidden',
  FieldValueRequired: 'FieldValueRequired',
  FieldValueDuplicate: 'FieldValueDuplicate',
};

const nameOf = (rule: ValidationRule) => rule.message?.trim() || rule.rule.trim();

/** A rule that could not be run, with the type of what it was for. */
function failure(schema: JsonSchema, path: string, why: string): FieldError {
  const shown = JSON.stringify(schema.type ?? '');
  return { type: 'FieldValueInvalid', field: path || '<nil>', detail: `Invalid value: ${shown}: ${why}` };
}

function runRule(
  { rule, program, messageProgram, transition }: CompiledRule,
  value: unknown,
  self: unknown,
  oldSelf: unknown,
  schema: JsonSchema,
  path: string,
  { errors, budget }: Run,
): void {
  const optional = rule.optionalOldSelf === true;
  if (transition && !optional && oldSelf === undefined) return;
  const variables = transition || optional ? { self, oldSelf: optional ? optionalOf(oldSelf) : oldSelf } : { self };
  const field = path === '' ? '<nil>' : path;
  const at = rule.fieldPath === undefined ? field : `${path}${rule.fieldPath}`.replace(/^\./, '');
  const invalid = (why: string) => errors.push(failure(schema, path, why));
  const named = nameOf(rule);
  let holds: unknown;
  try {
    holds = program.evaluate(variables, budget);
  } catch (error) {
    if (error instanceof CelCostError) {
      invalid(
        `'${error.message}': no further validation rules will be run due to call cost exceeds limit for rule: ${named}`,
      );
      throw new OutOfBudget();
    }
    if (!(error instanceof CelRuntimeError)) throw error;
    invalid(
      error.message.startsWith('no such overload')
        ? `'${error.message}': call arguments did not match a supported operator, function or macro signature for rule: ${named}`
        : `${error.message} evaluating rule: ${named}`,
    );
  }
  if (budget.isSpent) {
    invalid('validation failed due to running out of cost budget, no further validation rules will be run');
    throw new OutOfBudget();
  }
  if (holds === undefined || holds === true) return;
  const message =
    evaluateMessage(messageProgram, { oldSelf, ...variables }, budget) ??
    (rule.message?.trim() ? rule.message.trim() : `failed rule: ${rule.rule.trim()}`);
  const type = own(reasons, rule.reason ?? '') ?? 'FieldValueInvalid';
  // What failed is shown when it is short.
  const found = typeof value === 'object' ? '' : `: ${JSON.stringify(value)}`;
  const details: Partial<Record<FieldError['type'], string>> = {
    FieldValueForbidden: `Forbidden: ${message}`,
    FieldValueRequired: `Required value: ${message}`,
    FieldValueDuplicate: `Duplicate value${found}`,
  };
  errors.push({ type, field: at, detail: details[type] ?? `Invalid value${found}: ${message}` });
}

/** Of the text that an expression makes, one short line is taken. */
const maxMessageBytes = 5 * 1024;

function evaluateMessage(
  program: CelProgram | undefined,
  variables: Record<string, unknown>,
  budget: CostBudget,
): string | undefined {
  if (program === undefined) return undefined;
  try {
    const value = program.evaluate(variables, budget);
    const text = typeof value === 'string' ? value.trim() : '';
    return text === '' || text.includes('\n') || Buffer.byteLength(text) > maxMessageBytes ? undefined : text;
  } catch (error) {
    if (error instanceof CelRuntimeError || error instanceof CelCostError) return undefined;
    throw error;
  }
}

function optionalOf(value: unknown): Optional {
  return value === undefined ? Optional.none() : Optional.of(value);
}
