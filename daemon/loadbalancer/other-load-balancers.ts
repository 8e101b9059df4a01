import type { Service } from '../apimachinery/types/core-v1.ts';
import { own } from '../lib/own-keys.ts';

/** Load balancers that serve every Service without a class, by the API group of their CRDs. */
const otherLoadBalancers: Readonly<Record<string, string>> = {
  'metallb.io': 'MetalLB',
  'purelb.io': 'PureLB',
};

export const installedLoadBalancer = (customGroups: readonly string[]): string | undefined =>
  customGroups.flatMap((group) => own(otherLoadBalancers, group) ?? [])[0];

/** The field managers that have written the Service's addresses. */
export const addressWriters = ({ metadata }: Service): string[] =>
  (metadata.managedFields ?? [])
    .filter(
      ({ subresource, fieldsV1 }) => subresource === 'status' && JSON.stringify(fieldsV1 ?? {}).includes('"f:ingress"'),
    )
    .map(({ manager = '' }) => manager);
