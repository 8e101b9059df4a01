import { times } from '../../apimachinery/cel/cost.ts';
import { CelCompileError } from '../../apimachinery/cel/errors.ts';
import type { Program } from '../../apimachinery/cel/program.ts';
import { goFixed, goJson } from '../../apimachinery/go-value.ts';
import type { ValidationRule } from '../../apimachinery/types/apiextensions-v1.ts';
import { type Errors, forbidden, invalid, required, validateChoice } from '../validation/field-error.ts';
import { type JsonSchema, stepsAlong } from './json-schema.ts';
import { type CompiledRule, compileRules } from './rule-compilation.ts';
import { hasRules } from './rules.ts';
import { mostOccurrences, sizesWithin } from './schema-sizes.ts';

const reasons = ['FieldValueDuplicate', 'FieldValueForbidden', 'FieldValueInvalid', 'FieldValueRequired'];

/** The highest estimated cost of one expression, and of all expressions of a schema. */
const expressionLimit = 10_000_000;
const schemaLimit = 100_000_000;
/** This number of the most expensive expressions is named when a schema costs too much. */
const mostNamed = 4;

/** A rule's position in the schema. */
interface RulePosition {
  /** How many values the rule is run for at worst; undefined: nothing around them has a limit. */
  readonly occurrences: number | undefined;
  /** The outermost list whose elements cannot be told apart between two versions of an object. */
  readonly uncorrelated: string | undefined;
}

/** Estimated costs by the field of the expression. */
type Costs = Map<string, number>;

function tooExpensive(errors: Errors, field: string, what: string, cost: number, limit: number): void {
  const factor = cost / limit;
  if (factor <= 1) return;
  const often = factor > 100 ? 'more than 100' : goFixed(factor, factor < 1.5 ? 6 : 1);
  const hint =
    'try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared';
  forbidden(errors, field, `${what} exceeds budget by factor of ${often}x (${hint})`);
}

function checkCosts(costs: Costs, path: string, errors: Errors): void {
  for (const [field, cost] of costs) {
    tooExpensive(errors, field, `estimated ${field.split('.').at(-1)} cost`, cost, expressionLimit);
  }
  const total = [...costs.values()].reduce((sum, cost) => sum + cost, 0);
  if (total <= schemaLimit) return;
  const expensive = [...costs].filter(([, cost]) => cost > schemaLimit / 100).sort(([, a], [, b]) => b - a);
  for (const [field] of expensive.slice(0, mostNamed)) {
    forbidden(
      errors,
      field,
      'contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema',
    );
  }
  const what = 'x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema';
  tooExpensive(errors, path, what, total, schemaLimit);
}

/**
 * Pushes what is wrong with the rules (`x-kubernetes-validations`) of a structural schema. Those of a schema that `isKnown`
 * may cost what they do: it was let in before. Of a schema that `isFaulty` only their form is looked at.
 */
export function checkRules(
  root: JsonSchema,
  path: string,
  errors: Errors,
  { isKnown = false, isFaulty = false },
): void {
  if (!hasRules(root)) return;
  const costs: Costs = new Map();
  const walk = (schema: JsonSchema, at: string, place: RulePosition): void => {
    const { items, properties = {}, additionalProperties } = schema;
    const more = (most: number | undefined) =>
      most === undefined || place.occurrences === undefined ? undefined : place.occurrences * most;
    if (items !== undefined) {
      const isKeyed = schema['x-kubernetes-list-type'] === 'map';
      const uncorrelated = place.uncorrelated ?? (isKeyed ? undefined : at);
      walk(items, `${at}.items`, { occurrences: more(schema.maxItems), uncorrelated });
    }
    if (typeof additionalProperties === 'object') {
      walk(additionalProperties, `${at}.additionalProperties`, { ...place, occurrences: more(schema.maxProperties) });
    }
    for (const [name, property] of Object.entries(properties)) walk(property, `${at}.properties[${name}]`, place);
    const rules = schema['x-kubernetes-validations'] ?? [];
    if (rules.length === 0) return;
    const before = errors.length;
    for (const [index, rule] of rules.entries()) {
      checkForm(rule, schema, `${at}.x-kubernetes-validations[${index}]`, errors);
    }
    // Expressions over a schema that is wrong would only be told to be wrong themselves.
    if (isFaulty || errors.length > before) return;
    const compiled = compileRules(schema, schema === root, isKnown);
    if (compiled === undefined) {
      const why = 'failed to construct type information for x-kubernetes-validations rules';
      const detail = `Internal error: internal error: ${why}: unable to convert structural schema to CEL declarations`;
      errors.push({ type: 'InternalError', field: `${at}.x-kubernetes-validations`, detail });
      return;
    }
    const occurrences = place.occurrences ?? mostOccurrences(schema);
    const sizes = sizesWithin(schema, schema === root);
    for (const [index, rule] of compiled.entries()) {
      const field = `${at}.x-kubernetes-validations[${index}]`;
      checkExpressions(rule, field, place, errors, (name, program) => {
        costs.set(`${field}.${name}`, times(program.estimate(sizes), name === 'rule' ? occurrences : 1));
      });
    }
  };
  walk(root, path, { occurrences: 1, uncorrelated: undefined });
  if (!isKnown) checkCosts(costs, path, errors);
}

const hasNewline = (text: string) => /[\n\r]/.test(text);

function checkForm(rule: ValidationRule, schema: JsonSchema, at: string, errors: Errors): void {
  const { message = '', messageExpression = '', fieldPath = '', reason } = rule;
  const text = rule.rule?.trim() ?? '';
  if (text === '') required(errors, `${at}.rule`, 'rule is not specified');
  else if (message !== '' && message.trim() === '') {
    invalid(errors, `${at}.message`, message, 'must be non-empty if specified');
  } else if (hasNewline(message.trim())) {
    invalid(errors, `${at}.message`, message, 'must not contain line breaks');
  } else if (hasNewline(text) && message === '') {
    required(errors, `${at}.message`, 'message must be specified if rule contains line breaks');
  }
  if (messageExpression !== '' && messageExpression.trim() === '') {
    required(errors, `${at}.messageExpression`, 'messageExpression must be non-empty if specified');
  }
  validateChoice(reason, reasons, `${at}.reason`, errors);
  if (fieldPath === '') return;
  if (fieldPath.trim() === '') {
    invalid(errors, `${at}.fieldPath`, fieldPath, 'must be non-empty if specified');
  }
  if (hasNewline(fieldPath)) invalid(errors, `${at}.fieldPath`, fieldPath, 'must not contain line breaks');
  if (stepsAlong(schema, fieldPath) === undefined) {
    invalid(errors, `${at}.fieldPath`, fieldPath, 'must be a valid path');
  }
}

/** A rule as upstream shows it: its own form as JSON, escaped as Go does. */
function shownRule({ rule, message = '', messageExpression = '', fieldPath = '', ...others }: ValidationRule): string {
  const { reason: Reason = null, optionalOldSelf: OptionalOldSelf = null } = others;
  const texts = { Rule: rule, Message: message, MessageExpression: messageExpression };
  return goJson({ ...texts, Reason, FieldPath: fieldPath, OptionalOldSelf });
}

function checkExpressions(
  { rule, program, message, isTransition }: CompiledRule,
  at: string,
  { uncorrelated }: RulePosition,
  errors: Errors,
  charge: (name: string, program: Program) => void,
): void {
  const parts = program instanceof CelCompileError ? { rule: program } : { rule: program, messageExpression: message };
  for (const [name, part] of Object.entries(parts)) {
    if (part instanceof CelCompileError) {
      errors.push({
        type: 'FieldValueInvalid',
        field: `${at}.${name}`,
        detail: `Invalid value: ${shownRule(rule)}: ${part.message}`,
      });
    } else if (part !== undefined) charge(name, part);
  }
  if (isTransition && uncorrelated !== undefined) {
    const why = `oldSelf cannot be used on the uncorrelatable portion of the schema within ${uncorrelated}`;
    invalid(errors, `${at}.rule`, rule.rule, why);
  }
  if (!isTransition && rule.optionalOldSelf !== undefined) {
    invalid(errors, `${at}.optionalOldSelf`, rule.optionalOldSelf, 'may not be set if oldSelf is not used in rule');
  }
}
