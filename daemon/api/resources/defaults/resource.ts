// The fields that are deleted here are behind gates that upstream has off.
import { formatTime } from '../../../apimachinery/time.ts';
import type {
  DeviceClass,
  DeviceRequest,
  DeviceTaintRule,
  DeviceToleration,
  ResourceClaim,
  ResourceClaimTemplate,
  ResourceSlice,
} from '../../../apimachinery/types/resource-v1.ts';

function defaultTolerations({ tolerations = [] }: { tolerations?: DeviceToleration[] }): void {
  for (const toleration of tolerations) toleration.operator ||= 'Equal';
}

function defaultDeviceRequests(requests: readonly DeviceRequest[] | null | undefined): void {
  for (const { exactly, firstAvailable = [] } of requests ?? []) {
    for (const wanted of exactly === undefined ? firstAvailable : [exactly, ...firstAvailable]) {
      wanted.allocationMode ||= 'ExactCount';
      if (wanted.allocationMode === 'ExactCount') wanted.count ||= 1;
      defaultTolerations(wanted);
      delete wanted.derivedAttributes;
    }
  }
}

export function defaultResourceSlice({ spec }: ResourceSlice): void {
  for (const { taints = [] } of spec.devices ?? []) for (const taint of taints) taint.timeAdded ??= formatTime();

  delete spec.partitionTypeAttribute;
  for (const counter of spec.sharedCounters?.flatMap(({ counters }) => Object.values(counters ?? {})) ?? [])
    delete counter.consumptionPolicy;
  for (const consumed of spec.devices?.flatMap(({ consumesCounters }) => consumesCounters ?? []) ?? []) {
    delete consumed.compatibilityGroups;
    for (const counter of Object.values(consumed.counters ?? {})) delete counter.valueFrom;
  }
}

export function defaultDeviceClass({ spec }: DeviceClass): void {
  delete spec?.extendedResourceRequest;
}

export function defaultDeviceTaintRule(rule: DeviceTaintRule): void {
  const taint = { key: '', effect: '' };
  rule.spec ??= { taint };
  rule.spec.taint ??= taint;
  rule.spec.taint.timeAdded ??= formatTime();
}

export function defaultResourceClaim(claim: ResourceClaim): void {
  claim.spec ??= {};
  claim.spec.devices ??= {};
  claim.status ??= {};
  defaultDeviceRequests(claim.spec.devices.requests);
  for (const result of claim.status.allocation?.devices?.results ?? []) {
    defaultTolerations(result);
    delete result.consumedCounters;
  }
}

export function defaultResourceClaimTemplate(template: ResourceClaimTemplate): void {
  template.spec ??= { spec: {} };
  template.spec.spec ??= {};
  template.spec.spec.devices ??= {};
  defaultDeviceRequests(template.spec.spec.devices.requests);
}
