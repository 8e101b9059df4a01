import { dns1035Label, dns1123Subdomain } from '../../../apimachinery/name-syntax.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionNames,
} from '../../../apimachinery/types/apiextensions-v1.ts';
import { validateCrdUpdate, validateVersions } from '../../customresources/crd-validation.ts';
import { type Errors, invalid, invalidAll, requireChoice, required } from '../field-error.ts';

export function validateCustomResourceDefinitionUpdate(
  next: CustomResourceDefinition,
  old: CustomResourceDefinition,
  errors: Errors,
): void {
  validateCustomResourceDefinition(next, errors, old);
  if (next.spec !== undefined && old.spec !== undefined) validateCrdUpdate(next, old, errors);
}

/** The frame of a CRD; what its schemas may say is the business of the part that serves custom resources. */
export function validateCustomResourceDefinition(
  { metadata, spec }: CustomResourceDefinition,
  errors: Errors,
  old?: CustomResourceDefinition,
): void {
  if (spec === undefined) {
    required(errors, 'spec');
    return;
  }
  const { group, names, scope, versions = [] } = spec;
  const expected = `${names?.plural ?? ''}.${group ?? ''}`;
  for (const field of ['generateName', 'name'] as const) {
    if (old !== undefined || !metadata[field] || metadata[field] === expected) continue;
    invalid(errors, `metadata.${field}`, metadata[field], 'must be spec.names.plural+"."+spec.group');
  }
  if (!group) required(errors, 'spec.group');
  else {
    invalidAll(errors, 'spec.group', group, dns1123Subdomain(group));
    if (!group.includes('.') && dns1123Subdomain(group).length === 0)
      invalid(errors, 'spec.group', group, 'should be a domain with at least one dot');
  }
  requireChoice(scope, ['Cluster', 'Namespaced'], 'spec.scope', errors);
  if (versions.filter((version) => version.storage).length !== 1) {
    invalid(
      errors,
      'spec.versions',
      versions.length === 0
        ? null
        : versions.map(({ name, served, storage }) => ({ Name: name, Served: served, Storage: storage })),
      'must have exactly one version marked as storage version',
    );
  }
  for (const [index, version] of versions.entries()) {
    invalidAll(errors, `spec.versions[${index}].name`, version.name, dns1035Label(version.name ?? ''));
    if (version.schema?.openAPIV3Schema === undefined) {
      required(errors, `spec.versions[${index}].schema.openAPIV3Schema`);
    }
  }
  validateVersions({ metadata, spec }, errors, old);
  for (const name of kindNames) if (!names?.[name]) required(errors, `spec.names.${name}`);
  validateNames(names, 'spec.names', errors);
  if (old === undefined && !versions.some(({ storage }) => storage)) {
    invalid(errors, 'status.storedVersions', null, 'must have at least one stored version');
  }
}

const kindNames = ['plural', 'singular', 'kind', 'listKind'] as const;

function validateNames(names: CustomResourceDefinitionNames | undefined, at: string, errors: Errors): void {
  const validate = (field: string, value: string, isMixed = false) => {
    const problems = dns1035Label(isMixed ? value.toLowerCase() : value).join(',');
    if (problems !== '')
      invalid(errors, field, value, (isMixed ? 'may have mixed case, but should otherwise match: ' : '') + problems);
  };
  for (const name of kindNames)
    if (names?.[name]) validate(`${at}.${name}`, names[name], name === 'kind' || name === 'listKind');
  for (const name of ['shortNames', 'categories'] as const) {
    for (const [index, value] of (names?.[name] ?? []).entries()) validate(`${at}.${name}[${index}]`, value);
  }
  if (names?.kind && names.kind === names.listKind)
    invalid(errors, `${at}.listKind`, names.listKind, 'kind and listKind may not be the same');
}

export function validateCrdStatus(
  { status }: CustomResourceDefinition,
  _old: CustomResourceDefinition,
  errors: Errors,
): void {
  validateNames(status?.acceptedNames, 'status.acceptedNames', errors);
}
