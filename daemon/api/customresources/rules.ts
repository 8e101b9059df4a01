import { CostBudget } from '../../apimachinery/cel/cost.ts';
import { CelCompileError, CelCostError, CelOverloadError, CelRuntimeError } from '../../apimachinery/cel/errors.ts';
import { messageLine } from '../../apimachinery/cel/message-line.ts';
import type { Program, Variables } from '../../apimachinery/cel/program.ts';
import { Optional, type Value } from '../../apimachinery/cel/values.ts';
import { stringifyExact } from '../../apimachinery/exact-json.ts';
import { isObject } from '../../apimachinery/json-value.ts';
import type { ValidationRule } from '../../apimachinery/types/apiextensions-v1.ts';
import type { FieldError } from '../resources/resource-descriptor.ts';
import type { Errors } from '../validation/field-error.ts';
import { celValue } from './cel-value.ts';
import { Correlation } from './correlation.ts';
import { type Fractions, fractionError, fractionsIn } from './fractions.ts';
import { fieldPath, type JsonSchema, propertySchema, schemasBelow, stepsAlong } from './json-schema.ts';
import { type CompiledRule, compileRules } from './rule-compilation.ts';

const compiledOf = new WeakMap<JsonSchema, readonly CompiledRule[]>();

function rulesOf(schema: JsonSchema, isResource: boolean, isNew: boolean): readonly CompiledRule[] {
  if (schema['x-kubernetes-validations'] === undefined) return [];
  if (isNew) return compileRules(schema, isResource, false) ?? [];
  return compiledOf.getOrInsertComputed(schema, () => compileRules(schema, isResource, true) ?? []);
}

const withRules = new WeakMap<JsonSchema, boolean>();

/** Whether the schema has rules anywhere. */
export function hasRules(schema: JsonSchema | undefined): boolean {
  if (schema === undefined) return false;
  let known = withRules.get(schema);
  if (known === undefined) {
    known =
      (schema['x-kubernetes-validations']?.length ?? 0) > 0 ||
      schemasBelow(schema).some(([, below]) => hasRules(below));
    withRules.set(schema, known);
  }
  return known;
}

/** The budget of an object is spent: the rules that are left are not run. */
class OutOfBudget extends Error {
  override readonly name = 'OutOfBudget';
}

export interface RuleOptions {
  /** The value is a whole object: rules see its type and its name. */
  readonly isResource: boolean;
  /** The rules are those of a CRD that has not been accepted yet. */
  readonly isNew?: boolean;
  /** Receives the failures of rules on values that an update has not changed. If absent, those are ordinary errors. */
  readonly warn?: (text: string) => void;
}

/**
 * Runs the rules of `x-kubernetes-validations` over a value that fits its schema. `old` is the value before an update,
 * undefined when there was none.
 */
export function validateRules(
  value: unknown,
  old: unknown,
  schema: JsonSchema,
  errors: Errors,
  options: RuleOptions,
): void {
  const run = { ...options, root: schema, errors, budget: new CostBudget(), fractions: fractionsIn(value) };
  try {
    validateNode({ value, schema, path: '', before: new Correlation(value, old) }, run);
  } catch (error) {
    if (!(error instanceof OutOfBudget)) throw error;
  }
}

interface Run extends RuleOptions {
  readonly root: JsonSchema;
  readonly errors: Errors;
  readonly budget: CostBudget;
  readonly fractions: Fractions | undefined;
}

/** A value that rules are about. */
interface Subject {
  readonly value: unknown;
  readonly schema: JsonSchema;
  readonly path: string;
  readonly before: Correlation;
  /** True if the value is an integer that was written as a fraction. */
  readonly isFraction?: boolean | undefined;
}

function validateNode(subject: Subject, run: Run): void {
  const { value, schema, path, before } = subject;
  if (value === null || value === undefined) return;
  let seen: Variables | undefined;
  const variables = (): Variables => {
    const unreadable = subject.isFraction ? fractionError(schema) : undefined;
    if (unreadable !== undefined) throw unreadable;
    const old = before.old ?? undefined;
    seen ??= { self: celValue(value, schema, run.fractions), oldSelf: old === undefined ? old : celValue(old, schema) };
    return seen;
  };
  for (const rule of rulesOf(schema, run.isResource && schema === run.root, run.isNew === true))
    runRule(rule, subject, variables, run);
  const fractions = typeof value === 'object' ? run.fractions?.get(value) : undefined;
  if (Array.isArray(value) && hasRules(schema.items)) {
    for (const [index, item] of value.entries()) {
      const isFraction = fractions?.has(String(index));
      validateNode(
        {
          value: item,
          schema: schema.items!,
          path: `${path}[${index}]`,
          before: before.item(item, schema),
          isFraction,
        },
        run,
      );
    }
  }
  if (!isObject(value)) return;
  for (const [name, item] of Object.entries(value)) {
    const known = propertySchema(schema, name);
    if (known === undefined || !hasRules(known)) continue;
    const at = schema.properties === undefined ? `${path}[${name}]` : fieldPath(path, name);
    validateNode(
      { value: item, schema: known, path: at, before: before.field(name, item), isFraction: fractions?.has(name) },
      run,
    );
  }
}

const nameOf = (rule: ValidationRule) => rule.message?.trim() || rule.rule.trim();

/** A rule that could not be run, with the type of what it was for. */
function failure({ schema, path }: Subject, why: string): FieldError {
  const shown = JSON.stringify(schema.type ?? '');
  return { type: 'FieldValueInvalid', field: path || '<nil>', detail: `Invalid value: ${shown}: ${why}` };
}

function attempt(program: Program, variables: () => Variables, budget: CostBudget): Value | CelRuntimeError {
  try {
    return program.evaluate(variables(), budget);
  } catch (error) {
    if (error instanceof CelRuntimeError) return error;
    throw error;
  }
}

function runRule(
  compiled: CompiledRule,
  subject: Subject,
  plain: () => Variables,
  { errors, budget, warn }: Run,
): void {
  const { rule, program, message, isTransition } = compiled;
  const giveUp = (why: string): never => {
    errors.push(failure(subject, why));
    throw new OutOfBudget();
  };
  if (program instanceof CelCompileError) {
    errors.push(failure(subject, `rule compile error: ${program.message}`));
    return;
  }
  const isOptional = rule.optionalOldSelf === true;
  if (isTransition && !isOptional && (subject.before.old ?? undefined) === undefined) return;
  const variables = isOptional ? () => ({ ...plain(), oldSelf: new Optional(plain()['oldSelf']) }) : plain;
  const outcome = attempt(program, variables, budget);
  if (budget.isSpent)
    giveUp('validation failed due to running out of cost budget, no further validation rules will be run');
  if (outcome === true) return;
  if (outcome instanceof CelCostError) {
    giveUp(
      `'${outcome.message}': no further validation rules will be run due to call cost exceeds limit for rule: ${nameOf(rule)}`,
    );
  }
  if (outcome instanceof CelRuntimeError) {
    const why =
      outcome instanceof CelOverloadError
        ? `'${outcome.message}': call arguments did not match a supported operator, function or macro signature for rule`
        : `${outcome.message} evaluating rule`;
    errors.push(failure(subject, `${why}: ${nameOf(rule)}`));
    return;
  }
  const computed =
    message === undefined || message instanceof CelCompileError ? '' : attempt(message, variables, budget);
  const error = violation(
    rule,
    subject,
    messageLine(computed) ?? (rule.message?.trim() || `failed rule: ${rule.rule.trim()}`),
  );
  // An unchanged value that breaks a newer rule gets only a warning.
  if (warn !== undefined && !isTransition && subject.before.isUnchanged) warn(`${error.field}: ${error.detail}`);
  else errors.push(error);
}

function violation(
  { reason, fieldPath: below = '' }: ValidationRule,
  { value, schema, path }: Subject,
  message: string,
): FieldError {
  const steps = stepsAlong(schema, below) ?? [];
  const field =
    steps.reduce((at, { name, isKey }) => (isKey ? `${at}[${name}]` : fieldPath(at, name)), path) || '<nil>';
  // The message quotes the failing value only if it is a scalar.
  const found = typeof value === 'object' ? '' : `: ${stringifyExact(value)}`;
  switch (reason) {
    case 'FieldValueForbidden':
      return { type: reason, field, detail: `Forbidden: ${message}` };
    case 'FieldValueRequired':
      return { type: reason, field, detail: `Required value: ${message}` };
    case 'FieldValueDuplicate':
      return { type: reason, field, detail: `Duplicate value${found}` };
    default:
      return { type: 'FieldValueInvalid', field, detail: `Invalid value${found}: ${message}` };
  }
}
