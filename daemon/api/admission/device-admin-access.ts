import type { ResourceClaim, ResourceClaimTemplate } from '../../apimachinery/types/resource-v1.ts';
import type { Registry } from '../registry/registry.ts';
import { refuseInvalid } from '../registry/write-request.ts';
import type { AdmissionPlugin } from './admission.ts';

const label = 'resource.kubernetes.io/admin-access';

/** The fields of a claim, or of a template for claims, that ask for or grant access to devices that others are using. */
function adminFields({ spec, status }: Partial<ResourceClaim & ResourceClaimTemplate> = {}): string[] {
  const { requests } = (spec?.spec ?? spec)?.devices ?? {};
  const { results = [] } = status?.allocation?.devices ?? {};
  return [
    ...(requests ?? []).flatMap(({ exactly }, index) =>
      exactly?.adminAccess ? [`spec.devices.requests[${index}].adminAccess`] : [],
    ),
    ...results.flatMap(({ adminAccess }, index) =>
      adminAccess ? [`status.allocation.devices.results[${index}].adminAccess`] : [],
    ),
  ];
}

/** Only namespaces that an administrator has labelled get such access (KEP-5018). */
export function deviceAdminAccess(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'DeviceAdminAccess',
    operations: ['CREATE', 'UPDATE'],
    resources: ['resourceclaims.resource.k8s.io', 'resourceclaimtemplates.resource.k8s.io'],
    async validate({ row, namespace, name, object, old }) {
      const field = adminFields(object).find((one) => !adminFields(old).includes(one));
      if (field === undefined) return;
      const stored = await registry().reads.get(registry().require('', 'v1', 'namespaces'), '', namespace);
      if (stored.object.metadata?.labels?.[label] === 'true') return;
      const detail = `Forbidden: admin access to devices requires the \`${label}: true\` label on the containing namespace`;
      refuseInvalid(row, name, [{ type: 'FieldValueForbidden', field, detail }]);
    },
  };
}
