import { formatTime } from '../../../apimachinery/time.ts';
import type {
  DeviceRequest,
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
