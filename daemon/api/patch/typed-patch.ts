import { ApiError } from '../../apimachinery/api-error.ts';
import { fieldOf, keyElement, type Shape } from '../../apimachinery/codec/value-shape.ts';
import { isObject } from '../../apimachinery/json-value.ts';
import { apiVersionOf, type KubernetesObject, type Resource } from '../../apimachinery/resource.ts';
import { badRequest } from '../status-errors.ts';
import { elementText } from './field-set.ts';
import { mistypedFields } from './mistyped.ts';

/** A configuration that is no value of its type; the message says where and why. */
export class TypedPatchError extends Error {
  override readonly name = 'TypedPatchError';
}

/** The refusal of an apply, which upstream answers as an error of its own: 500, and no reason. */
export function typedPatchFailure({ apiVersion = '', kind = '', metadata }: KubernetesObject, why: string): ApiError {
  const groupVersion = apiVersion.includes('/') ? apiVersion : `/${apiVersion}`;
  const about = `${metadata?.namespace ?? ''}/${metadata?.name ?? ''}; ${groupVersion}, Kind=${kind}`;
  const message = `failed to create typed patch object (${about}): ${why}`;
  return new ApiError({ kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Failure', message, code: 500 });
}

const listed = (problems: readonly string[]): string =>
  problems.length === 1 ? problems[0]! : ['errors:', ...problems].join('\n  ');

/** A configuration says what it is, in the version that it is applied in. */
export function refuseOtherType(config: unknown, wanted: Pick<Resource, 'group' | 'version' | 'kind'>): void {
  const { apiVersion = '', kind = '' } = (config ?? {}) as { apiVersion?: unknown; kind?: unknown };
  if (apiVersion === apiVersionOf(wanted) && kind === wanted.kind) return;
  const groupVersion = String(apiVersion).includes('/') ? apiVersion : `/${apiVersion}`;
  throw badRequest(`invalid object type: ${groupVersion}, Kind=${kind}`);
}

/** Refuses a configuration, as it was sent, with values that are not of the types that the schema has. */
export function refuseMistyped(sent: KubernetesObject, shape: Shape): void {
  const problems = mistypedFields(sent, shape);
  if (problems.length > 0) throw typedPatchFailure(sent, listed(problems));
}

/** Refuses fields that the schema does not have; `unknown`: their places, such as `spec.containers[0].foo`. */
export function refuseUndeclared(config: object, shape: Shape, unknown: readonly string[]): void {
  if (unknown.length === 0) return;
  const problems = unknown.map((place) => `${typedPath(config, shape, place)}: field not declared in schema`);
  throw new TypedPatchError(listed(problems));
}

/** `.spec.containers[name="a"].foo` of `spec.containers[0].foo`: elements of keyed lists are told by their keys. */
function typedPath(config: unknown, shape: Shape, place: string): string {
  let path = '';
  let value = config;
  let at: Shape = shape;
  for (const [, index, name = ''] of place.matchAll(/\[(\d+)\]|([^.[\]]+)/g)) {
    if (index === undefined) {
      const field = fieldOf(at, name);
      path += elementText(field.element);
      value = isObject(value) ? value[name] : undefined;
      at = field.shape;
      continue;
    }
    value = Array.isArray(value) ? value[Number(index)] : undefined;
    const key = at.kind === 'keyed' && isObject(value) ? keyElement(at, value) : undefined;
    path += key === undefined ? `[${index}]` : elementText(key);
    at = at.kind === 'keyed' ? at.element : at;
  }
  return path;
}
