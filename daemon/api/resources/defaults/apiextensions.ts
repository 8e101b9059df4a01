import type { CustomResourceDefinition } from '../../../apimachinery/types/apiextensions-v1.ts';

export function defaultCustomResourceDefinition(crd: CustomResourceDefinition): void {
  const { spec } = crd;
  if (spec?.names === undefined) return;
  spec.names.singular ||= (spec.names.kind ?? '').toLowerCase();
  spec.names.listKind ||= spec.names.kind ? `${spec.names.kind}List` : undefined;
  spec.conversion ??= { strategy: 'None' };
  const stored = spec.versions?.find(({ storage }) => storage);
  if (stored !== undefined && !crd.status?.storedVersions?.length)
    crd.status = { ...crd.status, storedVersions: [stored.name] };
  const { clientConfig, conversionReviewVersions } = spec.conversion.webhook ?? {};
  if (clientConfig === undefined && !conversionReviewVersions?.length) delete spec.conversion.webhook;
  const { service } = clientConfig ?? {};
  if (service !== undefined) service.port ??= 443;
}
