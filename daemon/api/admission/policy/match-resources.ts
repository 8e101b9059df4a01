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
  const { resourceRules, excludeResourceRules, namespaceSelector, objectSelector, matchPolicy } = match ?? {};
  return matchRequest(
    registry,
    {
      rules: resourceRules === undefined || resourceRules.length === 0 ? anything : resourceRules,
      ...(excludeResourceRules === undefined ? {} : { exclude: excludeResourceRules }),
      ...(namespaceSelector === undefined ? {} : { namespaceSelector }),
      ...(objectSelector === undefined ? {} : { objectSelector }),
      ...(matchPolicy === undefined ? {} : { matchPolicy }),
    },
    request,
  );
}
