import type { JsonObject } from '../../apimachinery/json-value.ts';
import { dns1123Subdomain } from '../../apimachinery/name-syntax.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import type { CustomResourceSubresourceScale } from '../../apimachinery/types/apiextensions-v1.ts';
import type { FieldError, WriteContext } from '../resources/resource-descriptor.ts';
import type { Errors } from '../validation/field-error.ts';
import { validateObjectMeta } from '../validation/object-meta.ts';
import { Correlation } from './correlation.ts';
import { validateEmbedded } from './embedded-resources.ts';
import { fieldPath, type JsonSchema } from './json-schema.ts';
import { hasRules, validateRules } from './rules.ts';
import { validateScale } from './scale.ts';
import { validateListTypes, validateValue } from './schema-validation.ts';

/** Errors after which rules would only add noise: the value does not have the form they count on. */
const blocking: ReadonlySet<FieldError['type']> = new Set([
  'FieldValueNotSupported',
  'FieldValueRequired',
  'FieldValueTooLong',
  'FieldValueTooMany',
  'FieldValueTypeInvalid',
]);

const notChecked: FieldError = {
  type: 'FieldValueInvalid',
  field: '<nil>',
  detail:
    'Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation',
};

/** A write to the status is held against that part of the schema alone, and its messages name places from there. */
function statusErrors(
  { status }: JsonObject,
  schema: JsonSchema | undefined,
  before: Correlation | undefined,
): FieldError[] {
  const errors: Errors = [];
  if (status !== undefined && schema !== undefined)
    validateValue(status, schema, '', errors, before?.field('status', status));
  return errors.map((error) => ({
    ...error,
    field: error.field === '<nil>' ? 'status' : fieldPath('status', error.field),
  }));
}

function listTypeErrors(object: unknown, schema: JsonSchema): Errors {
  const errors: Errors = [];
  validateListTypes(object, schema, '', errors);
  return errors;
}

/** The validation of a version's objects, against its schema and what holds for all objects. `old`: undefined for a new one. */
export function objectValidation(
  handle: Resource,
  schema: JsonSchema,
  scale: CustomResourceSubresourceScale | undefined,
) {
  return (
    object: KubernetesObject,
    old: KubernetesObject | undefined,
    { subresource, warn }: WriteContext,
  ): FieldError[] => {
    const errors: Errors = [];
    validateObjectMeta(object, handle.namespaced, dns1123Subdomain, errors, true);
    const before = old && new Correlation(object, old);
    if (subresource === 'status')
      errors.push(...statusErrors(object as JsonObject, schema.properties?.['status'], before));
    else {
      validateValue(object, schema, '', errors, before);
      validateEmbedded(object, schema, '', errors);
    }
    if (scale !== undefined) validateScale(object, scale, errors);
    const repeated = listTypeErrors(object, schema);
    // An object that had such a fault before may have any.
    if (repeated.length > 0 && listTypeErrors(old, schema).length === 0) errors.push(...repeated);
    if (!hasRules(schema)) return errors;
    // A missing name is reported elsewhere.
    if (!object.metadata?.name || errors.some(({ type }) => blocking.has(type))) return [...errors, notChecked];
    validateRules(object, old, schema, errors, { isResource: true, warn });
    return errors;
  };
}
