import {
  apiservices,
  certificatesigningrequests,
  customresourcedefinitions,
  deviceclasses,
  endpointslices,
  eventsGroupevents,
  flowschemas,
  leases,
  poddisruptionbudgets,
  priorityclasses,
  prioritylevelconfigurations,
  resourceclaims,
  resourceclaimtemplates,
  resourceslices,
  runtimeclasses,
} from '../../apimachinery/types/resources.ts';
import { decodeNestedSchemas } from '../customresources/nested-schemas.ts';
import {
  prepareRequestApproval,
  prepareRequestForCreate,
  prepareRequestForUpdate,
  prepareRequestStatus,
} from './csr-strategy.ts';
import { defaultCustomResourceDefinition } from './defaults/apiextensions.ts';
import { defaultApiService } from './defaults/apiregistration.ts';
import { defaultCertificateSigningRequest } from './defaults/certificates.ts';
import { defaultLease } from './defaults/coordination.ts';
import { defaultFlowSchema, defaultPriorityLevel } from './defaults/flowcontrol.ts';
import { defaultDisruptionBudget } from './defaults/policy.ts';
import { defaultResourceClaim, defaultResourceClaimTemplate, defaultResourceSlice } from './defaults/resource.ts';
import { defaultPriorityClass } from './defaults/scheduling.ts';
import { defaultEndpointSlice } from './defaults/service.ts';
import { defineRow } from './define-row.ts';
import { markDefinitionDeleted, prepareDefinitionForUpdate } from './definition-strategy.ts';
import { eventsStoredAsCore } from './event-storage.ts';
import type { ResourceRow } from './resource-row.ts';
import { eventFields, requestFields, sliceFields } from './selectable-fields.ts';
import { separateStatus } from './status-separation.ts';

const emptyStatus = { initialStatus: () => ({}), statusKeeps: 'metadata' } as const;

/** The groups that serve only a kind or two each. */
export const smallGroupRows: readonly ResourceRow[] = [
  defineRow(apiservices, {
    categories: ['api-extensions'],
    storage: 'apiregistration.k8s.io/apiservices',
    allowUnconditionalUpdate: false,
    defaults: defaultApiService,
    ...separateStatus({ ...emptyStatus, statusKeeps: 'written metadata' }),
  }),
  defineRow(certificatesigningrequests, {
    shortNames: ['csr'],
    defaults: defaultCertificateSigningRequest,
    selectableFields: requestFields,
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
  defineRow(customresourcedefinitions, {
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
    prepareForUpdate: prepareDefinitionForUpdate,
    markDeleted: markDefinitionDeleted,
  }),
  defineRow(endpointslices, { hasGeneration: true, generationCounts: 'labels', defaults: defaultEndpointSlice }),
  defineRow(eventsGroupevents, {
    shortNames: ['ev'],
    allowCreateOnUpdate: true,
    stored: eventsStoredAsCore,
    selectableFields: eventFields,
    hasNoDependents: true,
  }),
  defineRow(flowschemas, {
    hasGeneration: true,
    defaults: defaultFlowSchema,
    // As requests are matched: by precedence, then by name.
    tableOrder: ({ metadata: left, spec }, { metadata: right, spec: other }) =>
      (spec.matchingPrecedence ?? 0) - (other.matchingPrecedence ?? 0) ||
      ((left.name ?? '') < (right.name ?? '') ? -1 : 1),
    ...separateStatus({ ...emptyStatus, statusKeeps: 'all metadata' }),
  }),
  defineRow(prioritylevelconfigurations, {
    hasGeneration: true,
    defaults: defaultPriorityLevel,
    ...separateStatus({ ...emptyStatus, statusKeeps: 'all metadata' }),
  }),
  defineRow(leases, { allowCreateOnUpdate: true, allowUnconditionalUpdate: false, defaults: defaultLease }),
  defineRow(poddisruptionbudgets, {
    shortNames: ['pdb'],
    hasGeneration: true,
    allowUnconditionalUpdate: false,
    defaults: defaultDisruptionBudget,
    ...separateStatus({
      initialStatus: () => ({ currentHealthy: 0, desiredHealthy: 0, disruptionsAllowed: 0, expectedPods: 0 }),
    }),
  }),
  defineRow(priorityclasses, {
    shortNames: ['pc'],
    hasGeneration: true,
    generationIgnores: new Set(['metadata', 'description', 'globalDefault']),
    defaults: defaultPriorityClass,
  }),
  defineRow(deviceclasses, { returnsDeleted: true, hasGeneration: true }),
  defineRow(resourceclaims, { returnsDeleted: true, defaults: defaultResourceClaim, ...separateStatus(emptyStatus) }),
  defineRow(resourceclaimtemplates, { returnsDeleted: true, defaults: defaultResourceClaimTemplate }),
  defineRow(resourceslices, {
    returnsDeleted: true,
    hasGeneration: true,
    defaults: defaultResourceSlice,
    selectableFields: sliceFields,
  }),
  defineRow(runtimeclasses, { allowCreateOnUpdate: true, allowUnconditionalUpdate: false }),
];
