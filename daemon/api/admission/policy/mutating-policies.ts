import { ApiError } from '../../../apimachinery/api-error.ts';
import { toCel } from '../../../apimachinery/cel/json-values.ts';
import { copyJson, equalJson } from '../../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../../apimachinery/resource.ts';
import type {
  MutatingAdmissionPolicy,
  MutatingAdmissionPolicyBinding,
} from '../../../apimachinery/types/admissionregistration-v1.ts';
import type { Registry } from '../../registry/registry.ts';
import type { ResourceDescriptor } from '../../resources/resource-descriptor.ts';
import { forbidden } from '../../status-errors.ts';
import type { AdmissionPlugin, AdmissionRequest } from '../admission.ts';
import { objectView } from '../object-view.ts';
import { Evaluation, matchConditionsHold, PolicyEvaluationError } from './evaluation.ts';
import { matchResources } from './match-resources.ts';
import { mutated } from './mutations.ts';
import { paramsOf } from './params.ts';
import type { AdmissionVariables } from './variables.ts';

const group = 'admissionregistration.k8s.io';

/** MutatingAdmissionPolicy: changes that policies in CEL make to objects on their way in, one binding after the other. */
export class MutatingPolicies {
  readonly #registry: () => Registry;
  readonly #variables: () => AdmissionVariables;

  constructor(registry: () => Registry, variables: () => AdmissionVariables) {
    this.#registry = registry;
    this.#variables = variables;
  }

  readonly plugin: AdmissionPlugin = {
    name: 'MutatingAdmissionPolicy',
    operations: ['CREATE', 'UPDATE'],
    seesAll: true,
    admit: (request, again) => this.#admit(request, again),
  };

  /** True when the object has been changed. Again, those are asked that want it. */
  #admit(request: AdmissionRequest, again: boolean): boolean {
    const registry = this.#registry();
    const bindings = registry.hub.cacheOf(registry.require(group, 'v1', 'mutatingadmissionpolicybindings')).list('');
    if (bindings.length === 0 || request.object === undefined) return false;
    const before = copyJson(request.object);
    const policies = registry.hub.cacheOf(registry.require(group, 'v1', 'mutatingadmissionpolicies'));
    for (const { object } of bindings) {
      const binding = object as MutatingAdmissionPolicyBinding;
      const policy = policies.get(binding.spec.policyName ?? '')?.object as MutatingAdmissionPolicy | undefined;
      if (policy === undefined || (again && policy.spec.reinvocationPolicy !== 'IfNeeded')) continue;
      this.#apply(policy, binding, request);
    }
    return !equalJson(before, request.object);
  }

  #apply(policy: MutatingAdmissionPolicy, binding: MutatingAdmissionPolicyBinding, request: AdmissionRequest): void {
    const registry = this.#registry();
    const shown = matchResources(registry, policy.spec.matchConstraints, request);
    if (shown === undefined) return;
    const { matchResources: narrower } = binding.spec;
    if (narrower !== undefined && matchResources(registry, narrower, request) === undefined) return;
    try {
      for (const params of paramsOf(registry, policy.spec.paramKind, binding.spec.paramRef, request.namespace)) {
        this.#mutate(policy, request, shown, params);
      }
    } catch (error) {
      if (!(error instanceof PolicyEvaluationError)) throw error;
      if (policy.spec.failurePolicy === 'Ignore') return;
      const message = `policy '${policy.metadata.name}' with binding '${binding.metadata.name}' denied request: ${error.message}`;
      const { status } = forbidden(request.row.handle, request.name, message);
      throw new ApiError({
        ...status,
        message,
        reason: 'Invalid',
        details: { ...status.details, causes: [{ message }] },
      });
    }
  }

  /** Each mutation sees what those before it have made. */
  #mutate(
    policy: MutatingAdmissionPolicy,
    request: AdmissionRequest,
    shown: ResourceDescriptor,
    params: KubernetesObject | undefined,
  ): void {
    const { matchConditions = [], variables: declared = [], mutations = [] } = policy.spec;
    const variables = () => ({ ...this.#variables().of(request, shown), params: toCel(params) });
    if (!matchConditionsHold(matchConditions, variables())) return;
    const view = objectView(request, shown);
    for (const mutation of mutations) {
      view.take(
        mutated(mutation, view.show(request.object)!, new Evaluation(variables(), declared), view.kind.definition),
      );
    }
  }
}
