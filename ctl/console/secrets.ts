import { isObject } from '../../daemon/apimachinery/json-value.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Secret } from '../../daemon/apimachinery/types/core-v1.ts';
import type { FieldChange } from '../history/index.ts';

// All annotations count as values: `kubectl apply` and other tools copy the whole Secret into one.

export const placeholder = '(hidden)';

export const isSecret = ({ apiVersion, kind }: KubernetesObject): boolean => apiVersion === 'v1' && kind === 'Secret';

function hidden(value: unknown): unknown {
  if (value === undefined) return undefined;
  return isObject(value) ? Object.fromEntries(Object.keys(value).map((key) => [key, placeholder])) : placeholder;
}

export function withoutSecretValues(object: KubernetesObject): KubernetesObject {
  if (!isSecret(object)) return object;
  const { metadata, data } = object as Secret;
  return {
    ...object,
    metadata: { ...metadata, annotations: hidden(metadata.annotations) },
    data: hidden(data),
  } as Secret;
}

/** A Secret's diff that tells only which keys changed. */
export const hideSecretChanges = (diff: readonly FieldChange[]): FieldChange[] =>
  diff.map(({ path, before, after }) =>
    /^(data|stringData|metadata\.annotations)\b/.test(path)
      ? { path, before: hidden(before), after: hidden(after) }
      : { path, before, after },
  );

/** Throws if an edit has moved a placeholder to another key, where it would be stored as the value. */
export function refusePlaceholders({ data, stringData, metadata }: Secret): void {
  const entries = [data, stringData, metadata.annotations].flatMap((values) => Object.entries(values ?? {}));
  const [key] = entries.find(([, value]) => value === placeholder) ?? [];
  if (key !== undefined) throw new Error(`${key}: ${placeholder} keeps a value only under its old key; type the value`);
}
