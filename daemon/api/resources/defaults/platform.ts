import { formatTime } from '../../../apimachinery/time.ts';
import type { CustomResourceDefinition } from '../../../apimachinery/types/apiextensions-v1.ts';
import type { APIService } from '../../../apimachinery/types/apiregistration-v1.ts';
import type { CertificateSigningRequest } from '../../../apimachinery/types/certificates-v1.ts';
import type { Lease } from '../../../apimachinery/types/coordination-v1.ts';
import type { FlowSchema, PriorityLevelConfiguration } from '../../../apimachinery/types/flowcontrol-v1.ts';
import type { PodDisruptionBudget } from '../../../apimachinery/types/policy-v1.ts';
import type {
  DeviceRequest,
  DeviceToleration,
  ResourceClaim,
  ResourceClaimTemplate,
  ResourceSlice,
} from '../../../apimachinery/types/resource-v1.ts';
import type { PriorityClass } from '../../../apimachinery/types/scheduling-v1.ts';

export function defaultPriorityClass(priorityClass: PriorityClass): void {
  priorityClass.preemptionPolicy ??= 'PreemptLowerPriority';
  priorityClass.value ??= 0;
}

export function defaultLease(lease: Lease): void {
  lease.spec ??= {};
  // Of coordinated leader election, which is off in the original too.
  if (lease.spec.strategy !== undefined) delete lease.spec.strategy;
  if (lease.spec.preferredHolder !== undefined) delete lease.spec.preferredHolder;
}

export function defaultDisruptionBudget(budget: PodDisruptionBudget): void {
  budget.spec ??= {};
  budget.status ??= { currentHealthy: 0, desiredHealthy: 0, disruptionsAllowed: 0, expectedPods: 0 };
}

export function defaultCertificateSigningRequest(request: CertificateSigningRequest): void {
  request.status ??= {};
}

export function defaultApiService(service: APIService): void {
  service.status ??= {};
  if (service.spec?.service !== undefined) service.spec.service.port ??= 443;
}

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

export function defaultFlowSchema(schema: FlowSchema): void {
  schema.spec ??= { priorityLevelConfiguration: { name: '' } };
  schema.spec.matchingPrecedence ||= 1000;
  schema.status ??= {};
}

export function defaultPriorityLevel(level: PriorityLevelConfiguration): void {
  level.spec ??= { type: '' };
  level.status ??= {};
  const { exempt, limited } = level.spec;
  if (level.spec.type === 'Exempt' || exempt !== undefined) {
    level.spec.exempt ??= {};
    level.spec.exempt.nominalConcurrencyShares ??= 0;
    level.spec.exempt.lendablePercent ??= 0;
  }
  if (limited !== undefined) {
    limited.nominalConcurrencyShares ??= 30;
    limited.lendablePercent ??= 0;
    const { queuing } = limited.limitResponse ?? {};
    if (queuing !== undefined) {
      queuing.handSize ||= 8;
      queuing.queues ||= 64;
      queuing.queueLengthLimit ||= 50;
    }
  }
}

function defaultTolerations({ tolerations = [] }: { tolerations?: DeviceToleration[] }): void {
  for (const toleration of tolerations) toleration.operator ||= 'Equal';
}

function defaultDeviceRequests(requests: readonly DeviceRequest[] | null | undefined): void {
  for (const { exactly, firstAvailable = [] } of requests ?? []) {
    for (const wanted of exactly === undefined ? firstAvailable : [exactly, ...firstAvailable]) {
      wanted.allocationMode ||= 'ExactCount';
      if (wanted.allocationMode === 'ExactCount') wanted.count ||= 1;
      defaultTolerations(wanted);
    }
  }
}

export function defaultResourceSlice({ spec }: ResourceSlice): void {
  for (const { taints = [] } of spec.devices ?? []) for (const taint of taints) taint.timeAdded ??= formatTime();
}

export function defaultResourceClaim(claim: ResourceClaim): void {
  claim.spec ??= {};
  claim.spec.devices ??= {};
  claim.status ??= {};
  defaultDeviceRequests(claim.spec.devices.requests);
  for (const result of claim.status.allocation?.devices?.results ?? []) defaultTolerations(result);
}

export function defaultResourceClaimTemplate(template: ResourceClaimTemplate): void {
  template.spec ??= { spec: {} };
  template.spec.spec ??= {};
  template.spec.spec.devices ??= {};
  defaultDeviceRequests(template.spec.spec.devices.requests);
}
