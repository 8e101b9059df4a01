import { equalJson, isObject } from '../../apimachinery/json-value.ts';
import { type Errors, forbidden, invalid } from '../validation/field-error.ts';
import { prunedCopy } from './coerce.ts';
import { validateEmbedded } from './embedded-resources.ts';
import { type JsonSchema, schemasBelow } from './json-schema.ts';
import { validateRules } from './rules.ts';
import { validateValue } from './schema-validation.ts';

/** Checks that each default passes its own schema, and that the root's `apiVersion`, `kind` and `metadata` have none. */
export function validateDefaults(root: JsonSchema, rootPath: string, errors: Errors): void {
  const walk = (schema: JsonSchema, path: string, ownedBy: string | undefined): void => {
    if (schema.default !== undefined) {
      if (ownedBy !== undefined) forbidden(errors, `${path}.default`, `must not be set in top-level ${ownedBy}`);
      checkDefault(schema.default, schema, `${path}.default`, schema === root, errors);
    }
    for (const [step, below] of schemasBelow(schema)) {
      const field = schema === root ? /^properties\[(metadata|kind|apiVersion)\]$/.exec(step)?.[1] : undefined;
      walk(below, `${path}.${step}`, ownedBy ?? field);
    }
  };
  walk(root, rootPath, undefined);
}

function checkDefault(value: unknown, schema: JsonSchema, at: string, isRoot: boolean, errors: Errors): void {
  const isResource = isRoot || schema['x-kubernetes-embedded-resource'] === true;
  if (typeof value === 'object' && !equalJson(prunedCopy(value, schema, isResource), value)) {
    invalid(errors, at, value, 'must not have unknown fields');
  }
  const own: Errors = [];
  if (isObject(value)) validateEmbedded(value, schema, '', own);
  if (own.length === 0) validateValue(value, schema, '', own);
  // The default must pass the rules both as an unchanged value and as a new one.
  for (const old of [value, undefined])
    if (own.length === 0) validateRules(value, old, schema, own, { isResource, isNew: true });
  for (const { type, field, detail } of own) {
    const isWhole = field === '<nil>';
    // An error about the whole value has an empty field name, which leaves two spaces.
    const text = isWhole ? detail.replace(/: in body /, ':  in body ') : detail;
    errors.push({ type, field: isWhole ? at : `${at}.${field.replace(/^\./, '')}`, detail: text });
  }
}
