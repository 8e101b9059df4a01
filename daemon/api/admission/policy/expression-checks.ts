import { CelCompileError } from '../../../apimachinery/cel/errors.ts';
import { Program, tryCompile } from '../../../apimachinery/cel/program.ts';
import { type CelType, dyn, typeText } from '../../../apimachinery/cel/types.ts';
import { qualifiedName } from '../../../apimachinery/name-syntax.ts';
import type {
  MatchCondition,
  MutatingAdmissionPolicy,
  ValidatingAdmissionPolicy,
  Variable,
} from '../../../apimachinery/types/admissionregistration-v1.ts';
import { own } from '../../../lib/own-keys.ts';
import { duplicate, type Errors, invalid, required } from '../../validation/field-error.ts';
import { admissionEnvironment, type ExpressionScope } from './environment.ts';
import { type CrdLookup, typeOfResource } from './object-types.ts';

const identifier = /^[A-Za-z_][A-Za-z0-9_]*$/;

/** Returns the scope of a policy's expressions: its declared variables with their `types`, and its parameters, if any. */
function seenBy(paramKind: unknown, types?: Readonly<Record<string, CelType>>): ExpressionScope {
  return {
    params: paramKind === undefined ? undefined : dyn,
    variables: types && { name: 'kubernetes.variables', of: [], field: (name) => own(types, name) },
  };
}

/** Pushes why an expression cannot be had, or returns its type; `types`: what it may yield. */
function checkExpression(
  expression: string | undefined,
  field: string,
  place: ExpressionScope,
  types: readonly string[],
  errors: Errors,
): CelType {
  const written = expression?.trim() ?? '';
  if (written === '') {
    required(errors, field, `${field.split('.').at(-1)} is not specified`);
    return dyn;
  }
  const program = tryCompile(written, admissionEnvironment(place));
  if (program instanceof CelCompileError) {
    invalid(errors, field, written, `compilation failed: ${program.message}`);
    return dyn;
  }
  const { type } = program;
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

/** Returns what expressions see that may use the variables. */
function checkVariables(variables: readonly Variable[], paramKind: unknown, errors: Errors): ExpressionScope {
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
      checkExpression(messageExpression, `${at}.messageExpression`, { ...seen, isMessage: true }, ['string'], errors);
    }
  }
  for (const [index, { valueExpression }] of auditAnnotations.entries()) {
    const field = `spec.auditAnnotations[${index}].valueExpression`;
    checkExpression(valueExpression, field, seen, ['string', 'null_type'], errors);
  }
}

const returnTypes: Readonly<Record<string, string>> = { jsonPatch: 'list(JSONPatch)', applyConfiguration: 'Object' };

/** The expressions of a MutatingAdmissionPolicy. */
export function checkMutatingPolicy({ spec }: MutatingAdmissionPolicy, errors: Errors): void {
  const { variables = [], matchConditions = [], mutations = [] } = spec ?? {};
  checkMatchConditions(matchConditions, 'spec.matchConditions', errors, spec?.paramKind);
  const seen = checkVariables(variables, spec?.paramKind, errors);
  for (const [index, { jsonPatch, applyConfiguration }] of mutations.entries()) {
    for (const [name, part] of Object.entries({ jsonPatch, applyConfiguration })) {
      if (part === undefined) continue;
      checkExpression(
        part.expression,
        `spec.mutations[${index}].${name}.expression`,
        { ...seen, isMutation: true },
        [returnTypes[name]!],
        errors,
      );
    }
  }
}

/**
 * Type-checks a policy's expressions against the kinds that it matches. Mismatches are only warnings in its status,
 * because it may match other kinds too.
 */
export function typeWarnings(
  { spec }: ValidatingAdmissionPolicy,
  crdNamed: CrdLookup = () => undefined,
): { fieldRef: string; warning: string }[] {
  const kinds = (spec.matchConstraints?.resourceRules ?? []).flatMap(({ apiGroups, apiVersions, resources }) =>
    (apiGroups ?? []).flatMap((group) =>
      (apiVersions ?? []).flatMap((version) =>
        (resources ?? []).flatMap((resource) => {
          const type = typeOfResource(group, version, resource, crdNamed);
          return type === undefined ? [] : [{ group, version, ...type }];
        }),
      ),
    ),
  );
  const warnings = new Map<string, string[]>();
  for (const { group, version, kind, object } of kinds) {
    const types: Record<string, CelType> = {};
    const environment = admissionEnvironment({ ...seenBy(spec.paramKind, types), object });
    for (const { name, expression } of spec.variables ?? []) {
      const program = tryCompile(expression, environment);
      types[name] = program instanceof Program ? program.type : dyn;
    }
    const about = `${group === '' ? '' : `${group}/`}${version}, Kind=${kind}`;
    for (const [index, { expression, messageExpression }] of (spec.validations ?? []).entries()) {
      for (const [name, text] of Object.entries({ expression, messageExpression })) {
        const problem = text ? tryCompile(text, environment) : undefined;
        if (!(problem instanceof CelCompileError)) continue;
        const fieldRef = `spec.validations[${index}].${name}`;
        warnings.getOrInsert(fieldRef, []).push(`${about}: ${problem.message}`);
      }
    }
  }
  return [...warnings].map(([fieldRef, texts]) => ({ fieldRef, warning: texts.join('\n') }));
}
