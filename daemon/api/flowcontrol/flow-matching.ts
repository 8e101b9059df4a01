import type { Identity } from '../../apimachinery/identity.ts';
import type {
  FlowSchema,
  NonResourcePolicyRule,
  ResourcePolicyRule,
  Subject,
} from '../../apimachinery/types/flowcontrol-v1.ts';
import type { RequestInfo, ResourceRequest } from '../filters/request-info.ts';

const holds = (list: readonly string[] | null | undefined, value: string): boolean =>
  !!list && (list.includes('*') || list.includes(value));

function isSubject({ kind, user, group, serviceAccount }: Subject, identity: Identity): boolean {
  if (kind === 'User') return user?.name === '*' || user?.name === identity.name;
  if (kind === 'Group') return group?.name === '*' || identity.groups.includes(group?.name ?? '');
  if (serviceAccount === undefined) return false;
  const prefix = `system:serviceaccount:${serviceAccount.namespace}:`;
  return serviceAccount.name === '*'
    ? identity.name.startsWith(prefix)
    : identity.name === prefix + serviceAccount.name;
}

function coversResource(rule: ResourcePolicyRule, verb: string, request: ResourceRequest): boolean {
  const { group, resource, subresource, namespace } = request;
  return (
    holds(rule.verbs, verb) &&
    holds(rule.apiGroups, group) &&
    holds(rule.resources, subresource === '' ? resource : `${resource}/${subresource}`) &&
    (namespace === '' ? rule.clusterScope === true : holds(rule.namespaces, namespace))
  );
}

function coversPath({ verbs, nonResourceURLs }: NonResourcePolicyRule, verb: string, path: string): boolean {
  return (
    holds(verbs, verb) &&
    nonResourceURLs.some(
      (url) => url === '*' || url === path || (url.endsWith('/*') && path.startsWith(url.slice(0, -1))),
    )
  );
}

/** Whether a flow schema is for a request: one of its rules names both who asks and what for. */
export function schemaMatches(
  { spec }: FlowSchema,
  identity: Identity,
  { verb, path, resource }: RequestInfo,
): boolean {
  return (spec.rules ?? []).some(
    ({ subjects, resourceRules, nonResourceRules }) =>
      subjects.some((subject) => isSubject(subject, identity)) &&
      (resource === undefined
        ? (nonResourceRules ?? []).some((rule) => coversPath(rule, verb, path))
        : (resourceRules ?? []).some((rule) => coversResource(rule, verb, resource))),
  );
}
