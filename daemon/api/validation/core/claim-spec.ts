import { equalJson } from '../../../apimachinery/json-value.ts';
import { aboveZero, dns1123Label, dns1123Subdomain } from '../../../apimachinery/name-syntax.ts';
import { tryParseQuantity } from '../../../apimachinery/quantity.ts';
import type {
  PersistentVolumeClaim,
  PersistentVolumeClaimTemplate,
  TypedObjectReference,
} from '../../../apimachinery/types/core-v1.ts';
import { type Errors, forbidden, invalid, invalidAll, notSupported, required, validateChoice } from '../field-error.ts';
import { validateLabelSelector } from '../label-selector.ts';
import { validateTemplateMetadata } from '../object-meta.ts';

/** Validates a claim's spec: in a PersistentVolumeClaim, in a pod's ephemeral volume, and in a StatefulSet's templates. */

const accessModes = ['ReadOnlyMany', 'ReadWriteMany', 'ReadWriteOnce', 'ReadWriteOncePod'];
export const volumeModes = ['Block', 'Filesystem'];

/** `detail`: what is wrong with none. */
export function validateAccessModes(
  modes: readonly string[] | undefined,
  field: string,
  detail: string,
  errors: Errors,
): void {
  if (modes === undefined || modes.length === 0) required(errors, field, detail);
  for (const mode of modes ?? []) if (!accessModes.includes(mode)) notSupported(errors, field, mode, accessModes);
  if (modes?.includes('ReadWriteOncePod') && modes.length > 1) {
    forbidden(errors, field, 'may not use ReadWriteOncePod with other access modes');
  }
}

export function validateStorageRequest(text: string | undefined, field: string, errors: Errors): void {
  if (text === undefined) required(errors, field);
  else if ((tryParseQuantity(text)?.sign ?? 0) <= 0) invalid(errors, field, text, aboveZero);
}

type ClaimSpec = PersistentVolumeClaim['spec'];

/** Validates the source that a new volume is filled from: a claim, or an object of another group that a driver knows. */
function validateDataSource(source: TypedObjectReference, field: string, errors: Errors): void {
  const { apiGroup, kind, name, namespace } = source;
  if (!name) required(errors, `${field}.name`);
  if (!kind) required(errors, `${field}.kind`);
  if (apiGroup) invalidAll(errors, `${field}.apiGroup`, apiGroup, dns1123Subdomain(apiGroup));
  else if (kind !== 'PersistentVolumeClaim') {
    invalid(errors, field, kind ?? '', "must be 'PersistentVolumeClaim' when referencing the default apiGroup");
  }
  if (namespace) invalidAll(errors, `${field}.namespace`, namespace, dns1123Label(namespace));
}

/** Upstream shows the path of the field in place of a value, and a path has no JSON form. */
const pathAsValue = {};

function validateDataSources({ dataSource, dataSourceRef }: ClaimSpec, at: string, errors: Errors): void {
  if (dataSource !== undefined) validateDataSource(dataSource, `${at}.dataSource`, errors);
  if (dataSourceRef !== undefined) validateDataSource(dataSourceRef, `${at}.dataSourceRef`, errors);
  if (dataSource === undefined || dataSourceRef === undefined) return;
  const { namespace, ...rest } = dataSourceRef;
  if (namespace) {
    invalid(errors, at, pathAsValue, 'may not be specified when dataSourceRef.namespace is specified');
  } else if (!equalJson(rest, dataSource)) invalid(errors, at, pathAsValue, 'must match dataSourceRef');
}

/** `at`: where the spec is. */
export function validateClaimSpec(spec: ClaimSpec, at: string, errors: Errors): void {
  validateLabelSelector(spec.selector, `${at}.selector`, errors);
  validateAccessModes(spec.accessModes, `${at}.accessModes`, 'at least 1 access mode is required', errors);
  validateStorageRequest(spec.resources?.requests?.['storage'], `${at}.resources[storage]`, errors);
  if (spec.storageClassName) {
    invalidAll(errors, `${at}.storageClassName`, spec.storageClassName, dns1123Subdomain(spec.storageClassName));
  }
  validateChoice(spec.volumeMode, volumeModes, `${at}.volumeMode`, errors);
  validateDataSources(spec, at, errors);
  const attributes = spec.volumeAttributesClassName;
  if (attributes) invalidAll(errors, `${at}.volumeAttributesClassName`, attributes, dns1123Subdomain(attributes));
}

/** The claim that comes and goes with a pod: all it may have besides what it asks for are labels and annotations. */
export function validateClaimTemplate(template: PersistentVolumeClaimTemplate, at: string, errors: Errors): void {
  validateTemplateMetadata(template.metadata, `${at}.metadata`, errors);
  validateClaimSpec(template.spec ?? {}, `${at}.spec`, errors);
}

/** Refuses negative amounts. */
export function validateAmounts(amounts: Record<string, string> | undefined, field: string, errors: Errors): void {
  for (const [name, text] of Object.entries(amounts ?? {})) {
    const amount = tryParseQuantity(text);
    if (amount === undefined || amount.sign >= 0) continue;
    invalid(errors, `${field}[${name}]`, amount.toString(), 'must be a valid resource quantity');
  }
}
