import { own } from '../../../apimachinery/own-keys.ts';
import type {
  MatchCondition,
  MutatingAdmissionPolicy,
  ValidatingAdmissionPolicy,
  Variable,
} from '../../../apimachinery/types/admissionregistration-v1.ts';
import { CelCompileError } from '../../cel/errors.ts';
import { typeOfExpression } from '../../cel/expression-type.ts';
import { messagesAsMaps } from '../../cel/message-literals.ts';
import { type CelType, dyn, typeNamed, typeText } from '../../cel/types.ts';
import { apiFacts, definitionOfKind } from '../../codec/schema.ts';
import { duplicate, type Errors, invalid, required } from '../../validation/field-error.ts';
import { qualifiedName } from '../../validation/names.ts';
import { admissionCompiler } from './match-conditions.ts';
import { namespaceType, requestType, typeOfDefinition } from './object-types.ts';

const identifier = /^[A-Za-z_][A-Za-z0-9_]*$/;

type Variables = ReadonlyMap<string, CelType>;

const plainVariables: Variables = new Map([
  ['object', dyn],
  ['oldObject', dyn],
  ['request', requestType],
  ['namespaceObject', namespaceType],

  ['authorizer', typeNamed('kubernetes.authorization.Authorizer')],
]);

/** What expressions see of a policy that has declared variables of these `types`, and maybe a kind of parameters. */
function seenBy(paramKind: unknown, types?: Readonly<Record<string, CelType>>, object: CelType = dyn): Variables {
  const seen = new Map(plainVariables).set('object', object);
  if (paramKind !== undefined) seen.set('params', dyn);
  if (types !== undefined)
    seen.set('variables', { name: 'kubernetes.variables', of: [], field: (name) => own(types, name) });
  return seen;
}

/** Pushes why an expression cannot be had, or yields its type; `types`: what it may yield. */
function checkExpression(
  expression: string | undefined,
  field: string,
  variables: Variables,
  types: readonly string[],
  errors: Errors,
  hasMessages = false,
): CelType {
  const written = expression?.trim() ?? '';
  if (written === '') {
    required(errors, field, `${field.split('.').at(-1)} is not specified`);
    return dyn;
  }
  const text = hasMessages ? messagesAsMaps(written) : written;
  const { problem, type = dyn } = typeOfExpression(text, variables, hasMessages);
  try {
    if (problem !== undefined) throw new CelCompileError(problem);
    admissionCompiler.compile(text);
  } catch (error) {
    if (!(error instanceof CelCompileError)) throw error;
    invalid(errors, field, written, `compilation failed: ${error.message}`);
    return dyn;
  }
  const name = typeText(type).replace(/^null$/, 'null_type');
  if (types.length > 0 && !types.includes(name)) {
    const wanted = types.length === 1 ? types[0] : `one of [${types.join(' ')}]`;
    invalid(errors, field, written, `must evaluate to ${wanted} but got ${name}`);
  }
  return type;
}

export function checkMatchConditions(
  conditions: readonly MatchCondition[],
  at: string,
  errors: Errors,
  paramKind?: object,
): void {
  const names = new Set<string>();
  for (const [index, { name, expression }] of conditions.entries()) {
    const path = `${at}[${index}]`;
    if (!expression?.trim()) required(errors, `${path}.expression`);
    else checkExpression(expression, `${path}.expression`, seenBy(paramKind), ['bool'], errors);
    if (!name) required(errors, `${path}.name`);
    else {
      for (const why of qualifiedName(name)) invalid(errors, `${path}.name`, name, why);
      if (names.has(name)) duplicate(errors, `${path}.name`, name);
      names.add(name);
    }
  }
}

/** Yields what expressions see that may use the variables. */
function checkVariables(variables: readonly Variable[], paramKind: unknown, errors: Errors): Variables {
  const types: Record<string, CelType> = {};
  for (const [index, { name, expression }] of variables.entries()) {
    const at = `spec.variables[${index}]`;
    if (!name) required(errors, `${at}.name`, 'name is not specified');
    else if (!identifier.test(name)) invalid(errors, `${at}.name`, name, 'must be a valid CEL identifier');

    // A variable sees those before it.
    types[name] = checkExpression(expression, `${at}.expression`, seenBy(paramKind, types), [], errors);
  }
  return seenBy(paramKind, variables.length === 0 ? undefined : types);
}

/** The expressions of a ValidatingAdmissionPolicy. */
export function checkValidatingPolicy({ spec }: ValidatingAdmissionPolicy, errors: Errors): void {
  const { variables = [], matchConditions = [], validations = [], auditAnnotations = [] } = spec ?? {};
  checkMatchConditions(matchConditions, 'spec.matchConditions', errors, spec?.paramKind);
  const seen = checkVariables(variables, spec?.paramKind, errors);
  for (const [index, { expression, messageExpression }] of validations.entries()) {
    const at = `spec.validations[${index}]`;
    checkExpression(expression, `${at}.expression`, seen, ['bool'], errors);
    if (messageExpression) {
      checkExpression(messageExpression, `${at}.messageExpression`, seen, ['string'], errors);
    }
  }
  for (const [index, { valueExpression }] of auditAnnotations.entries()) {
    const field = `spec.auditAnnotations[${index}].valueExpression`;
    checkExpression(valueExpression, field, seen, ['string', 'null_type'], errors);
  }
}

/** The expressions of a MutatingAdmissionPolicy. */
export function checkMutatingPolicy({ spec }: MutatingAdmissionPolicy, errors: Errors): void {
  const { variables = [], matchConditions = [], mutations = [] } = spec ?? {};
  checkMatchConditions(matchConditions, 'spec.matchConditions', errors, spec?.paramKind);
  const seen = checkVariables(variables, spec?.paramKind, errors);
  for (const [index, { jsonPatch, applyConfiguration }] of mutations.entries()) {
    for (const [name, part] of Object.entries({ jsonPatch, applyConfiguration })) {
      if (part === undefined) continue;
      checkExpression(part.expression, `spec.mutations[${index}].${name}.expression`, seen, [], errors, true);
    }
  }
}

/**
 * What the types of the objects that a policy is for say about its expressions: no fault, for the same policy may be for
 * others too, but shown in its status.
 */
export function typeWarnings({ spec }: ValidatingAdmissionPolicy): { fieldRef: string; warning: string }[] {
  const kinds = (spec.matchConstraints?.resourceRules ?? []).flatMap(({ apiGroups, apiVersions, resources }) =>
    (apiGroups ?? []).flatMap((group) =>
      (apiVersions ?? []).flatMap((version) =>
        (resources ?? []).flatMap((resource) => {
          const kind = apiFacts.resources[`${group}/${version}/${resource}`]?.kind;
          return kind === undefined ? [] : [{ group, version, kind }];
        }),
      ),
    ),
  );
  const warnings = new Map<string, string[]>();
  for (const { group, version, kind } of kinds) {
    const object = typeOfDefinition(definitionOfKind(group, version, kind) ?? '');
    const types: Record<string, CelType> = {};
    for (const { name, expression } of spec.variables ?? []) {
      types[name] = typeOfExpression(expression, seenBy(spec.paramKind, types, object)).type ?? dyn;
    }
    const seen = seenBy(spec.paramKind, types, object);
    const about = `${group === '' ? '' : `${group}/`}${version}, Kind=${kind}`;
    for (const [index, { expression, messageExpression }] of (spec.validations ?? []).entries()) {
      for (const [name, text] of Object.entries({ expression, messageExpression })) {
        const problem = text ? typeOfExpression(text, seen).problem : undefined;
        if (problem === undefined) continue;
        const fieldRef = `spec.validations[${index}].${name}`;
        warnings.set(fieldRef, [...(warnings.get(fieldRef) ?? []), `${about}: ${problem}`]);
      }
    }
  }
  return [...warnings].map(([fieldRef, texts]) => ({ fieldRef, warning: texts.join('\n') }));
}
