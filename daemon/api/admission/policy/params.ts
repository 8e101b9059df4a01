import { labelSelectorMatcher } from '../../../apimachinery/label-selector.ts';
import { apiVersionOf, type KubernetesObject } from '../../../apimachinery/resource.ts';
import type { ParamKind, ParamRef } from '../../../apimachinery/types/admissionregistration-v1.ts';
import type { Registry } from '../../registry/registry.ts';
import { PolicyEvaluationError } from './evaluation.ts';

/** A binding cannot give its policy the parameters. Unless failures are ignored, this denies, whatever the binding's actions. */
export class BindingError extends PolicyEvaluationError {
  constructor(problem: string) {
    super(`failed to configure binding: ${problem}`);
  }
}

/**
 * The parameter objects that a binding gives its policy for a request: one evaluation each. `undefined` in the list stands
 * for none at all. An empty list: the binding has nothing to say.
 */
export function paramsOf(
  registry: Registry,
  kind: ParamKind | undefined,
  ref: ParamRef | undefined,
  requestNamespace: string,
): readonly (KubernetesObject | undefined)[] {
  if (kind === undefined || ref === undefined) return [undefined];
  const row = registry.rows.find(({ handle }) => apiVersionOf(handle) === kind.apiVersion && handle.kind === kind.kind);
  if (row === undefined) {
    throw new PolicyEvaluationError(
      `failed to find resource referenced by paramKind: '${kind.apiVersion}, Kind=${kind.kind}'`,
    );
  }
  const namespace = row.handle.namespaced ? ref.namespace || requestNamespace : '';
  if (row.handle.namespaced && namespace === '') {
    throw new BindingError('cannot use namespaced paramRef in policy binding that matches cluster-scoped resources');
  }
  const matcher = ref.selector === undefined ? undefined : labelSelectorMatcher(ref.selector);
  const found = registry.hub
    .cacheOf(row)
    .list(namespace)
    .filter((stored) =>
      ref.name ? stored.name === ref.name : matcher?.matches(stored.viewAs(row).selectableBy(row).labels) === true,
    )
    .map((stored) => stored.viewAs(row).object);
  if (found.length === 0 && ref.parameterNotFoundAction !== 'Allow') {
    throw new BindingError('no params found for policy binding with `Deny` parameterNotFoundAction');
  }
  return found;
}
