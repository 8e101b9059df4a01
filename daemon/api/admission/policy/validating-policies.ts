import { ApiError } from '../../../apimachinery/api-error.ts';
import { toCel } from '../../../apimachinery/cel/json-values.ts';
import { messageLine } from '../../../apimachinery/cel/message-line.ts';
import type {
  ValidatingAdmissionPolicy,
  ValidatingAdmissionPolicyBinding,
  Validation,
} from '../../../apimachinery/types/admissionregistration-v1.ts';
import type { Registry } from '../../registry/registry.ts';
import type { ResourceDescriptor } from '../../resources/resource-descriptor.ts';
import { forbidden } from '../../status-errors.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../admission.ts';
import { countPolicyCheck } from '../metrics.ts';
import { Evaluation, matchConditionsHold, PolicyEvaluationError } from './evaluation.ts';
import { matchResources } from './match-resources.ts';
import { BindingError, paramsOf } from './params.ts';
import type { AdmissionVariables } from './variables.ts';

const group = 'admissionregistration.k8s.io';
const failureAnnotation = 'validation.policy.admission.k8s.io/validation_failure';
const mostAudited = 50;

const codes: Readonly<Record<string, number>> = {
  Unauthorized: 401,
  Forbidden: 403,
  RequestEntityTooLarge: 413,
  Invalid: 422,
};

interface Failure {
  readonly message: string;
  readonly reason: string;
  /** Which of the policy's validations failed. */
  readonly index: number;
  /** The expression could not be evaluated. */
  readonly isError?: boolean;
  /** The request is refused, whatever the binding would do about a validation. */
  readonly isFinal?: boolean;
}

const failureOf = ({ message }: Error): Failure => ({ message, reason: 'Invalid', index: 0, isError: true });

type Binding = ValidatingAdmissionPolicyBinding;

/** ValidatingAdmissionPolicy: what policies in CEL say of the final object, through the bindings that put them to use. */
export class ValidatingPolicies {
  readonly #registry: () => Registry;
  readonly #variables: () => AdmissionVariables;

  constructor(registry: () => Registry, variables: () => AdmissionVariables) {
    this.#registry = registry;
    this.#variables = variables;
  }

  readonly plugin: AdmissionPlugin = {
    name: 'ValidatingAdmissionPolicy',
    operations: ['CREATE', 'UPDATE', 'DELETE', 'CONNECT'],
    seesAll: true,
    validate: (request) => this.#validate(request),
  };

  #validate(request: AdmissionRequest): void {
    const registry = this.#registry();
    const bindings = registry.hub.cacheOf(registry.require(group, 'v1', 'validatingadmissionpolicybindings')).list('');
    if (bindings.length === 0) return;
    const policies = registry.hub.cacheOf(registry.require(group, 'v1', 'validatingadmissionpolicies'));
    let refusal: Error | undefined;
    const audited: object[] = [];
    for (const { object } of bindings) {
      const binding = object as Binding;
      const policy = policies.get(binding.spec.policyName)?.object as ValidatingAdmissionPolicy | undefined;
      if (policy === undefined) continue;
      for (const failure of this.#failures(policy, binding, request)) {
        const { message, index, isError = false } = failure;
        const { validationActions } = binding.spec;
        for (const action of validationActions) {
          countPolicyCheck(policy.metadata.name!, binding.metadata.name!, action.toLowerCase(), isError);
        }
        if (validationActions.includes('Audit')) {
          const names = { policy: policy.metadata.name, binding: binding.metadata.name };
          audited.push({ message, ...names, expressionIndex: index, validationActions });
        }
        refusal ??= this.#act(policy, binding, failure, request);
      }
    }
    if (audited.length > 0) request.notes?.annotate(failureAnnotation, JSON.stringify(audited.slice(0, mostAudited)));
    if (refusal !== undefined) throw refusal;
  }

  /** Warns, or returns the error to refuse with. */
  #act(policy: ValidatingAdmissionPolicy, binding: Binding, failure: Failure, request: AdmissionRequest) {
    const who = `ValidatingAdmissionPolicy '${policy.metadata.name}' with binding '${binding.metadata.name}'`;
    const actions = failure.isFinal ? ['Deny'] : binding.spec.validationActions;
    if (actions.includes('Warn')) request.warn(`Validation failed for ${who}: ${failure.message}`);
    if (!actions.includes('Deny')) return undefined;
    return deny(request, `${who} denied request: ${failure.message}`, failure.reason);
  }

  #failures(policy: ValidatingAdmissionPolicy, binding: Binding, request: AdmissionRequest): Failure[] {
    const registry = this.#registry();
    const shown = matchResources(registry, policy.spec.matchConstraints, request);
    if (shown === undefined) return [];
    const { matchResources: narrower } = binding.spec;
    if (narrower !== undefined && matchResources(registry, narrower, request) === undefined) return [];
    try {
      return this.#evaluate(policy, binding, request, shown);
    } catch (error) {
      if (!(error instanceof PolicyEvaluationError)) throw error;
      if (policy.spec.failurePolicy === 'Ignore') return [];
      return [{ ...failureOf(error), isFinal: error instanceof BindingError }];
    }
  }

  #evaluate(
    policy: ValidatingAdmissionPolicy,
    binding: Binding,
    request: AdmissionRequest,
    shown: ResourceDescriptor,
  ): Failure[] {
    const { paramKind, matchConditions = [], variables: declared = [], validations = [], failurePolicy } = policy.spec;
    const base = this.#variables().of(request, shown);
    const failures: Failure[] = [];
    for (const params of paramsOf(this.#registry(), paramKind, binding.spec.paramRef, request.namespace)) {
      const variables = { ...base, params: toCel(params) };
      if (!matchConditionsHold(matchConditions, variables)) continue;
      const evaluation = new Evaluation(variables, declared);
      for (const [index, validation] of validations.entries()) {
        const failure = check(validation, evaluation);
        if (failure !== undefined) failures.push({ ...failure, index });
      }
      failures.push(...annotate(policy, request, evaluation));
    }
    return failurePolicy === 'Ignore' ? failures.filter(({ isError }) => !isError) : failures;
  }
}

const longestAnnotation = 10 * 1024;

/** `auditAnnotations`: what the policy says about the request in the audit log. Returns those that could not be computed. */
function annotate(
  { metadata, spec }: ValidatingAdmissionPolicy,
  { notes }: AdmissionRequest,
  evaluation: Evaluation,
): Failure[] {
  return (spec.auditAnnotations ?? []).flatMap(({ key, valueExpression }) => {
    const value = evaluation.of(valueExpression);
    if (value instanceof PolicyEvaluationError) return [{ ...failureOf(value), isFinal: true }];
    const text = typeof value === 'string' ? value.trim().slice(0, longestAnnotation) : '';
    if (text !== '') notes?.annotate(`${metadata.name}/${key}`, text);
    return [];
  });
}

function check(validation: Validation, evaluation: Evaluation): Omit<Failure, 'index'> | undefined {
  const { expression, message, messageExpression, reason = 'Invalid' } = validation;
  const outcome = evaluation.of(expression);
  if (outcome === true) return undefined;
  if (outcome instanceof PolicyEvaluationError) return failureOf(outcome);
  const computed = messageExpression ? messageLine(evaluation.of(messageExpression)) : undefined;
  return { message: computed ?? (message?.trim() || `failed expression: ${expression.trim()}`), reason };
}

function deny({ row, name }: AdmissionRequest, message: string, reason: string): ApiError {
  const { status } = forbidden(row.handle, name, message);
  const details = { ...status.details, causes: [...(status.details?.causes ?? []), { message }] };
  return new ApiError({ ...status, reason, code: codes[reason] ?? 422, details });
}
