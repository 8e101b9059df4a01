import type { MatchResources } from '../../../apimachinery/types/admissionregistration-v1.ts';
import type { Registry } from '../../registry/registry.ts';
import type { ResourceDescriptor } from '../../resources/resource-descriptor.ts';
import type { AdmissionRequest } from '../admission.ts';
import { matchRequest } from '../webhook/matching.ts';

/** As `matchRequest`, for the match resources of a policy or of a binding; absent ones match everything. */
export function matchResources(
  registry: Registry,
  match: MatchResources | undefined,
  request: AdmissionRequest,
): ResourceDescriptor | undefined {
  const anything = [{ operations: ['*'], apiGroups: ['*'], apiVersions: ['*'], resources: ['*', '*/*'] }];
  const { resourceRules = [], excludeResourceRules: exclude, ...others } = match ?? {};
  return matchRequest(
    registry,
    { ...others, rules: resourceRules.length === 0 ? anything : resourceRules, exclude },
    request,
  );
}
