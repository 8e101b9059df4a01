import { isObject, type JsonObject } from '../../apimachinery/json-value.ts';
import { dns1035Label, pathSegment } from '../../apimachinery/name-syntax.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { type Errors, invalid, invalidAll, required } from '../validation/field-error.ts';
import { validateObjectMeta } from '../validation/object-meta.ts';
import { fieldPath, type JsonSchema, propertySchema } from './json-schema.ts';

function checkResource(value: JsonObject, path: string, errors: Errors): void {
  const { apiVersion, kind, metadata } = value;
  for (const name of ['apiVersion', 'kind']) if (value[name] === undefined) required(errors, `${path}.${name}`);
  if (apiVersion === '') invalid(errors, `${path}.apiVersion`, apiVersion, 'must not be empty');
  else if (typeof apiVersion === 'string' && apiVersion.split('/').length > 2) {
    invalid(errors, `${path}.apiVersion`, apiVersion, `unexpected GroupVersion string: ${apiVersion}`);
  }
  if (kind === '') invalid(errors, `${path}.kind`, kind, 'must not be empty');
  else if (typeof kind === 'string') {
    const why = dns1035Label(kind.toLowerCase()).map(
      (one) => `may have mixed case, but should otherwise match: ${one}`,
    );
    invalidAll(errors, `${path}.kind`, kind, why);
  }
  if (!isObject(metadata)) return;
  const own: Errors = [];
  // Names inside of others are limited by nothing but what a path may hold.
  validateObjectMeta(value as unknown as KubernetesObject, metadata['namespace'] !== undefined, pathSegment, own);
  errors.push(...own.map((error) => ({ ...error, field: `${path}.${error.field}` })));
}

/** Pushes what is wrong with objects inside of an object (`x-kubernetes-embedded-resource`) as objects. */
export function validateEmbedded(value: unknown, schema: JsonSchema | undefined, path: string, errors: Errors): void {
  if (schema === undefined) return;
  if (Array.isArray(value)) {
    for (const [index, item] of value.entries()) validateEmbedded(item, schema.items, `${path}[${index}]`, errors);
  }
  if (!isObject(value)) return;
  if (schema['x-kubernetes-embedded-resource'] === true) checkResource(value, path, errors);
  for (const name of Object.keys(value)) {
    validateEmbedded(value[name], propertySchema(schema, name), fieldPath(path, name), errors);
  }
}
