import { own } from '../../apimachinery/own-keys.ts';
import type { ValidationRule } from '../../apimachinery/types/apiextensions-v1.ts';
import type { CelProgram } from '../cel/environment.ts';
import { CelCompileError } from '../cel/errors.ts';
import { typeOfExpression } from '../cel/expression-type.ts';
import { type CelType, typeNamed } from '../cel/types.ts';
import { type Errors, forbidden, invalid, notSupported, required } from '../validation/field-error.ts';
import type { JsonSchema } from './json-schema.ts';
import { estimateRule } from './rule-cost.ts';
import { ruleType } from './rule-types.ts';
import { compileRule, hasRules } from './rules.ts';
import { mostOccurrences } from './schema-sizes.ts';

const reasons = ['FieldValueDuplicate', 'FieldValueForbidden', 'FieldValueInvalid', 'FieldValueRequired'];

/** What one expression may cost at worst, and all of a schema together. */
const expressionLimit = 10_000_000;
const schemaLimit = 100_000_000;
/** So many of the most expensive expressions are named when a schema costs too much. */
const mostNamed = 4;

/** Where a rule stands. */
interface Place {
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
  const times = factor > 100 ? 'more than 100' : factor.toFixed(factor < 1.5 ? 6 : 1);
  const hint =
    'try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared';
  forbidden(errors, field, `${what} exceeds budget by factor of ${times}x (${hint})`);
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
 * may cost what they do: it was let in before.
 */
export function checkRules(root: JsonSchema, path: string, errors: Errors, isKnown = false): void {
  if (!hasRules(root)) return;
  const costs: Costs = new Map();
  const walk = (schema: JsonSchema, at: string, place: Place): void => {
    const { items, properties = {}, additionalProperties } = schema;
    const times = (most: number | undefined) =>
      most === undefined || place.occurrences === undefined ? undefined : place.occurrences * most;
    if (items !== undefined) {
      const isKeyed = schema['x-kubernetes-list-type'] === 'map';
      const uncorrelated = place.uncorrelated ?? (isKeyed ? undefined : at);
      walk(items, `${at}.items`, { occurrences: times(schema.maxItems), uncorrelated });
    }
    if (typeof additionalProperties === 'object') {
      walk(additionalProperties, `${at}.additionalProperties`, { ...place, occurrences: times(schema.maxProperties) });
    }
    for (const [name, property] of Object.entries(properties)) walk(property, `${at}.properties[${name}]`, place);
    const rules = schema['x-kubernetes-validations'] ?? [];
    if (rules.length === 0) return;
    const before = errors.length;
    for (const [index, rule] of rules.entries()) {
      checkForm(rule, schema, `${at}.x-kubernetes-validations[${index}]`, errors);
    }
    // Expressions over a schema that is wrong would only be told to be wrong themselves.
    if (errors.length > before) return;
    const self = ruleType(schema, newTypeName(), schema === root);
    if (self === undefined) {
      const why = 'failed to construct type information for x-kubernetes-validations rules';
      const detail = `Internal error: internal error: ${why}: unable to convert structural schema to CEL declarations`;
      errors.push({ type: 'InternalError', field: `${at}.x-kubernetes-validations`, detail });
      return;
    }
    for (const [index, rule] of rules.entries()) {
      checkExpressions(rule, schema, `${at}.x-kubernetes-validations[${index}]`, place, self, errors, costs);
    }
  };
  walk(root, path, { occurrences: 1, uncorrelated: undefined });
  if (!isKnown) checkCosts(costs, path, errors);
}

/** The type of `self` has a name that no rule can count on: it is another each time. */
const newTypeName = (): string => `selfType${process.hrtime()[1]}`;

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
  if (reason !== undefined && !reasons.includes(reason)) notSupported(errors, `${at}.reason`, reason, reasons);
  if (fieldPath === '') return;
  if (fieldPath.trim() === '') {
    invalid(errors, `${at}.fieldPath`, fieldPath, 'must be non-empty if specified');
  }
  if (hasNewline(fieldPath)) invalid(errors, `${at}.fieldPath`, fieldPath, 'must not contain line breaks');
  if (schemaAt(schema, fieldPath) === undefined) {
    invalid(errors, `${at}.fieldPath`, fieldPath, 'must be a valid path');
  }
}

/** The schema that `.spec.name` or `['with.dots']` leads to. */
export function schemaAt(schema: JsonSchema, path: string): JsonSchema | undefined {
  let here: JsonSchema | undefined = schema;
  let rest = path;
  while (rest !== '' && here !== undefined) {
    const step = /^(?:\.([^.[\]]+)|\['((?:[^'\\]|\\.)*)'\])/.exec(rest);
    if (step === null) return undefined;
    const name: string = step[1] ?? step[2]!.replace(/\\(.)/g, '$1');
    const next: JsonSchema | boolean | undefined =
      here.properties === undefined ? here.additionalProperties : own(here.properties, name);
    here = typeof next === 'object' ? next : undefined;
    rest = rest.slice(step[0].length);
  }
  return here;
}

/** A rule as the original shows it: its own form as JSON, escaped as Go does. */
function shownRule({ rule, message = '', messageExpression = '', fieldPath = '', ...others }: ValidationRule): string {
  const { reason: Reason = null, optionalOldSelf: OptionalOldSelf = null } = others;
  const texts = { Rule: rule, Message: message, MessageExpression: messageExpression };
  const shown = JSON.stringify({ ...texts, Reason, FieldPath: fieldPath, OptionalOldSelf });
  return shown.replace(/[<>&\u2028\u2029]/g, (sign) => `\\u${sign.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

function checkExpressions(
  rule: ValidationRule,
  schema: JsonSchema,
  at: string,
  place: Place,
  self: CelType,
  errors: Errors,
  costs: Costs,
): void {
  const oldSelf = rule.optionalOldSelf === true ? typeNamed('optional_type', self) : self;
  const variables = new Map([
    ['self', self],
    ['oldSelf', oldSelf],
  ]);
  const refuse = (field: string, why: string) =>
    errors.push({ type: 'FieldValueInvalid', field, detail: `Invalid value: ${shownRule(rule)}: ${why}` });
  /** The program, when it compiles to one of the types. */
  const compile = (expression: string, make: () => CelProgram | undefined, wanted: string): CelProgram | string => {
    const { problem, type } = typeOfExpression(expression, variables);
    if (problem !== undefined) return `compilation failed: ${problem}`;
    if (type?.name !== wanted) return '';
    try {
      return make()!;
    } catch (error) {
      if (!(error instanceof CelCompileError)) throw error;
      return `compilation failed: ${error.message}`;
    }
  };
  const program = compile(rule.rule, () => compileRule({ ...rule, messageExpression: '' }).program, 'bool');
  const refuseOptional = (): void => {
    if (rule.optionalOldSelf === undefined) return;
    const why = 'may not be set if oldSelf is not used in rule';
    invalid(errors, `${at}.optionalOldSelf`, rule.optionalOldSelf, why);
  };
  if (typeof program === 'string') {
    refuse(`${at}.rule`, program === '' ? 'cel expression must evaluate to a bool' : program);
    refuseOptional();
    return;
  }
  const occurrences = place.occurrences ?? mostOccurrences(schema);
  const checkCost = (name: 'rule' | 'messageExpression', { tree }: CelProgram): void => {
    costs.set(`${at}.${name}`, occurrences === 0 ? 0 : estimateRule(tree, schema) * occurrences);
  };
  checkCost('rule', program);
  if (/\boldSelf\b/.test(rule.rule)) {
    if (place.uncorrelated !== undefined) {
      const why = `oldSelf cannot be used on the uncorrelatable portion of the schema within ${place.uncorrelated}`;
      invalid(errors, `${at}.rule`, rule.rule, why);
    }
  } else refuseOptional();
  if (!rule.messageExpression) return;
  const message = compile(rule.messageExpression, () => compileRule(rule).messageProgram, 'string');
  if (typeof message !== 'string') {
    checkCost('messageExpression', message);
    return;
  }
  const why = message === '' ? 'messageExpression must evaluate to a string' : `messageExpression ${message}`;
  refuse(`${at}.messageExpression`, why);
}
