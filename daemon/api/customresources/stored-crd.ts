import type { JsonObject } from '../../apimachinery/json-value.ts';

interface Former extends JsonObject {
  readonly spec: JsonObject & { readonly versions: JsonObject[]; readonly conversion?: JsonObject };
}

/**
 * A CustomResourceDefinition of `v1beta1`, which nobody serves any more and kube-apiserver still stores, in `v1`. What all versions have
 * in common is said once there.
 */
export function fromStoredCrd(stored: object): object {
  const {
    version: _first,
    validation,
    subresources,
    additionalPrinterColumns,
    selectableFields,
    ...spec
  } = (stored as Former).spec;
  const versions = spec.versions.map((version) => {
    const columns = (version['additionalPrinterColumns'] ?? additionalPrinterColumns) as JsonObject[] | undefined;
    return {
      ...{ schema: validation, subresources, selectableFields, ...version },
      additionalPrinterColumns: columns?.map(({ JSONPath: jsonPath, ...column }) => ({ ...column, jsonPath })),
    };
  });
  const { strategy, webhookClientConfig: clientConfig, conversionReviewVersions } = spec.conversion ?? {};
  const conversion = { strategy, webhook: clientConfig && { clientConfig, conversionReviewVersions } };
  return { ...stored, spec: { ...spec, versions, conversion } };
}
