import {
  apiservices,
  certificatesigningrequests,
  clustertrustbundles,
  customresourcedefinitions,
  deviceclasses,
  devicetaintrules,
  endpointslices,
  eventsV1,
  flowschemas,
  leases,
  podcertificaterequests,
  poddisruptionbudgets,
  priorityclasses,
  prioritylevelconfigurations,
  resourceclaims,
  resourceclaimtemplates,
  resourceslices,
  runtimeclasses,
  storageversionmigrations,
} from '../../apimachinery/types/resources.ts';
import { decodeNestedSchemas } from '../customresources/nested-schemas.ts';
import { markCrdDeleted, prepareCrdForUpdate } from './crd-strategy.ts';
import {
  prepareRequestApproval,
  prepareRequestForCreate,
  prepareRequestForUpdate,
  prepareRequestStatus,
} from './csr-strategy.ts';
import { defaultCustomResourceDefinition } from './defaults/apiextensions.ts';
import { defaultApiService } from './defaults/apiregistration.ts';
import { defaultCertificateSigningRequest, defaultPodCertificateRequest } from './defaults/certificates.ts';
import { defaultLease } from './defaults/coordination.ts';
import { defaultFlowSchema, defaultPriorityLevel } from './defaults/flowcontrol.ts';
import { defaultDisruptionBudget } from './defaults/policy.ts';
import {
  defaultDeviceClass,
  defaultDeviceTaintRule,
  defaultResourceClaim,
  defaultResourceClaimTemplate,
  defaultResourceSlice,
} from './defaults/resource.ts';
import { defaultPriorityClass } from './defaults/scheduling.ts';
import { defaultEndpointSlice } from './defaults/service.ts';
import { defineResource } from './define-resource.ts';
import { prepareTaintRuleForUpdate } from './device-taint-strategy.ts';
import { eventsStoredAsCore } from './event-storage.ts';
import type { ResourceDescriptor } from './resource-descriptor.ts';
import { eventFields, podCertificateFields, signerFields, sliceFields } from './selectable-fields.ts';
import { separateStatus } from './status-separation.ts';

const emptyStatus = { initialStatus: () => ({}), statusKeeps: 'metadata' } as const;

/** The groups that serve only a kind or two each. */
export const smallGroupRows: readonly ResourceDescriptor[] = [
  defineResource(apiservices, {
    categories: ['api-extensions'],
    storage: 'apiregistration.k8s.io/apiservices',
    allowUnconditionalUpdate: false,
    defaults: defaultApiService,
    ...separateStatus({ ...emptyStatus, statusKeeps: 'written metadata' }),
  }),
  defineResource(certificatesigningrequests, {
    shortNames: ['csr'],
    defaults: defaultCertificateSigningRequest,
    selectableFields: signerFields,
    resetFields: {
      '': ['spec', 'status'],
      status: ['spec', 'status.conditions'],
      approval: ['spec', 'status.certificate'],
    },
    prepareForCreate: prepareRequestForCreate,
    prepareForUpdate: prepareRequestForUpdate,
    statusStrategy: { prepareForUpdate: prepareRequestStatus },
    subresourceStrategies: { approval: { prepareForUpdate: prepareRequestApproval } },
  }),
  defineResource(clustertrustbundles, {
    hasGeneration: true,
    allowUnconditionalUpdate: false,
    selectableFields: signerFields,
  }),
  defineResource(podcertificaterequests, {
    hasGeneration: true,
    allowUnconditionalUpdate: false,
    defaults: defaultPodCertificateRequest,
    selectableFields: podCertificateFields,
    ...separateStatus(emptyStatus),
  }),
  defineResource(customresourcedefinitions, {
    shortNames: ['crd', 'crds'],
    categories: ['api-extensions'],
    storage: 'apiextensions.k8s.io/customresourcedefinitions',
    hasGeneration: true,
    allowUnconditionalUpdate: false,
    defaults: (crd) => {
      decodeNestedSchemas(crd);
      defaultCustomResourceDefinition(crd);
    },
    ...separateStatus({
      initialStatus: ({ spec }) => ({
        conditions: null,
        acceptedNames: { plural: '', kind: '' },
        storedVersions: (spec?.versions ?? []).filter(({ storage }) => storage).map(({ name }) => name),
      }),
    }),
    prepareForUpdate: prepareCrdForUpdate,
    markDeleted: markCrdDeleted,
  }),
  defineResource(endpointslices, { hasGeneration: true, generationCounts: 'labels', defaults: defaultEndpointSlice }),
  defineResource(eventsV1, {
    shortNames: ['ev'],
    allowCreateOnUpdate: true,
    stored: eventsStoredAsCore,
    selectableFields: eventFields,
    hasNoDependents: true,
  }),
  defineResource(flowschemas, {
    hasGeneration: true,
    defaults: defaultFlowSchema,
    // As requests are matched: by precedence, then by name.
    tableOrder: ({ metadata: left, spec }, { metadata: right, spec: other }) =>
      (spec.matchingPrecedence ?? 0) - (other.matchingPrecedence ?? 0) ||
      ((left.name ?? '') < (right.name ?? '') ? -1 : 1),
    ...separateStatus({ ...emptyStatus, statusKeeps: 'all metadata' }),
  }),
  defineResource(prioritylevelconfigurations, {
    hasGeneration: true,
    defaults: defaultPriorityLevel,
    ...separateStatus({ ...emptyStatus, statusKeeps: 'all metadata' }),
  }),
  defineResource(leases, { allowCreateOnUpdate: true, allowUnconditionalUpdate: false, defaults: defaultLease }),
  defineResource(poddisruptionbudgets, {
    shortNames: ['pdb'],
    hasGeneration: true,
    allowUnconditionalUpdate: false,
    defaults: defaultDisruptionBudget,
    ...separateStatus({
      initialStatus: () => ({ currentHealthy: 0, desiredHealthy: 0, disruptionsAllowed: 0, expectedPods: 0 }),
    }),
  }),
  defineResource(priorityclasses, {
    shortNames: ['pc'],
    hasGeneration: true,
    generationIgnores: new Set(['metadata', 'description', 'globalDefault']),
    defaults: defaultPriorityClass,
  }),
  defineResource(deviceclasses, { returnsDeleted: true, hasGeneration: true, defaults: defaultDeviceClass }),
  defineResource(devicetaintrules, {
    hasGeneration: true,
    allowUnconditionalUpdate: false,
    defaults: defaultDeviceTaintRule,
    ...separateStatus(emptyStatus),
    prepareForUpdate: prepareTaintRuleForUpdate,
  }),
  defineResource(resourceclaims, {
    returnsDeleted: true,
    defaults: defaultResourceClaim,
    ...separateStatus(emptyStatus),
  }),
  defineResource(resourceclaimtemplates, { returnsDeleted: true, defaults: defaultResourceClaimTemplate }),
  defineResource(resourceslices, {
    returnsDeleted: true,
    hasGeneration: true,
    defaults: defaultResourceSlice,
    selectableFields: sliceFields,
  }),
  defineResource(runtimeclasses, { allowCreateOnUpdate: true, allowUnconditionalUpdate: false }),
  defineResource(storageversionmigrations, { allowUnconditionalUpdate: false, ...separateStatus(emptyStatus) }),
];
