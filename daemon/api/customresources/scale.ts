import { goValue } from '../../apimachinery/go-value.ts';
import { isObject, type JsonObject } from '../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import type { CustomResourceSubresourceScale } from '../../apimachinery/types/apiextensions-v1.ts';
import type { ScalePaths } from '../resources/resource-descriptor.ts';
import { type Errors, invalid } from '../validation/field-error.ts';

/** Where a custom resource has its replicas and its selector: simple paths of fields, as `.spec.replicas`. */

const mostReplicas = 2 ** 31 - 1;

function stepsOf(path: string): string[] {
  return path.replace(/^\./, '').split('.');
}

/** Go's name of the type that it holds a JSON value in. */
function goType(value: unknown): string {
  if (Array.isArray(value)) return '[]interface {}';
  if (typeof value === 'bigint') return 'int64';
  if (typeof value === 'number') return Number.isInteger(value) ? 'int64' : 'float64';
  if (typeof value === 'boolean') return 'bool';
  return typeof value === 'string' ? 'string' : 'map[string]interface {}';
}

/** The value at a path; a problem instead where something else is in the way of it, or in place of it. */
function read(object: object, path: string, type: 'int64' | 'string'): { value?: unknown; problem?: string } {
  const steps = stepsOf(path);
  let value: unknown = object;
  const refuse = (count: number, wanted: string) => ({
    problem: `.${steps.slice(0, count).join('.')} accessor error: ${goValue(value)} is of the type ${goType(value)}, expected ${wanted}`,
  });
  for (const [index, step] of steps.entries()) {
    if (value === null || value === undefined) return {};
    if (!isObject(value)) return refuse(index + 1, 'map[string]interface{}');
    value = value[step];
  }
  if (value === undefined) return {};
  return goType(value) === type && value !== null ? { value } : refuse(steps.length, type);
}

export function customScale(scale: CustomResourceSubresourceScale): ScalePaths<KubernetesObject> {
  const { specReplicasPath, statusReplicasPath, labelSelectorPath } = scale;
  const steps = stepsOf(specReplicasPath);
  return {
    path: steps,
    replicas: (object) => read(object, specReplicasPath, 'int64').value as number | undefined,
    statusReplicas: (object) => (read(object, statusReplicasPath, 'int64').value as number | undefined) ?? 0,
    selector: (object) =>
      labelSelectorPath ? ((read(object, labelSelectorPath, 'string').value as string | undefined) ?? '') : '',
    setReplicas: (object, replicas) => {
      let at = object as JsonObject;
      for (const step of steps.slice(0, -1)) {
        at[step] ??= {};
        at = at[step] as JsonObject;
      }
      at[steps[steps.length - 1]!] = replicas;
    },
  };
}

/** Validates the fields that the scale subresource uses, whatever the schema allows for them. */
export function validateScale(object: object, scale: CustomResourceSubresourceScale, errors: Errors): void {
  for (const path of [scale.specReplicasPath, scale.statusReplicasPath]) {
    const { value = 0, problem } = read(object, path, 'int64');
    if (problem !== undefined) invalid(errors, path, 0, problem);
    else if ((value as number) < 0) invalid(errors, path, value, 'should be a non-negative integer');
    else if ((value as number) > mostReplicas) {
      invalid(errors, path, value, `should be less than or equal to ${mostReplicas}`);
    }
  }
  const { problem } = scale.labelSelectorPath ? read(object, scale.labelSelectorPath, 'string') : {};
  if (problem !== undefined) invalid(errors, scale.labelSelectorPath!, '', problem);
}
