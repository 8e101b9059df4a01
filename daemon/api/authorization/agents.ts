// What an agent's proxy, DNS, network and Ingress components may do. They write only events, and
// read no history: the leader writes the objects that nodes share. Every list and watch of pods is
// answered with the network view.
import { type AgentComponent, agentComponentOf } from '../../apimachinery/balsa/agent-identity.ts';
import type { PolicyRule } from '../../apimachinery/types/rbac-v1.ts';
import type { Attributes, AuthorizedResource, Authorizer, Decision } from './authorizer.ts';
import { ingressRules, networkRules, proxierRules } from './default-roles.ts';
import { ruleAllows } from './policy-rule.ts';
import { rule } from './rules.ts';

/** The rights of the components that run on an agent. They are in code, because a stored ClusterRole may have wider rules. */
const componentRules: Readonly<Record<AgentComponent, readonly PolicyRule[]>> = {
  'kube-proxy': proxierRules,
  coredns: [
    rule('', ['namespaces', 'services'], ['list', 'watch']),
    rule('discovery.k8s.io', ['endpointslices'], ['list', 'watch']),
    rule('', ['configmaps'], ['get', 'list', 'watch'], ['coredns-custom']),
  ],
  'balsa-network': networkRules,
  // For Secrets, see ingress-certificates.ts.
  'balsa-ingress': ingressRules,
};

const isResource = (resource: AuthorizedResource, plural: string): boolean =>
  resource.group === '' && resource.resource === plural;

/**
 * Whether the request lists or watches all objects, unfiltered. Agents get only reduced pods (the network view), and a
 * selector would let an agent probe the fields that were left out.
 */
const isWholeCollection = (
  verb: string,
  { namespace, name, fieldSelector, labelSelector }: AuthorizedResource,
): boolean => (verb === 'list' || verb === 'watch') && !(namespace || name || fieldSelector || labelSelector);

function authorizeComponent(component: AgentComponent, attributes: Attributes): Decision | undefined {
  const { verb, resource } = attributes;
  if (resource === undefined || !componentRules[component].some((each) => ruleAllows(each, attributes)))
    return undefined;
  if (isResource(resource, 'configmaps') && resource.namespace !== 'kube-system') return undefined;
  if (isResource(resource, 'pods') && !isWholeCollection(verb, resource))
    return { allowed: false, reason: 'an agent can only list and watch the network view of all pods' };
  return { allowed: true, reason: '' };
}

/**
 * Authorizes the requests of an agent's proxy, DNS, network and Ingress components. The kubelet's
 * requests go to the Node authorizer instead.
 */
export const agentAuthorizer: Authorizer = {
  authorize(attributes) {
    const component = agentComponentOf(attributes.identity);
    return component && authorizeComponent(component, attributes);
  },
};
