// Compares what each user, group and service account may do in the old cluster and in the new one.
import { uncovered } from '../../../daemon/api/authorization/policy-rule.ts';
import { labelSelectorMatcher } from '../../../daemon/apimachinery/label-selector.ts';
import type { PolicyRule } from '../../../daemon/apimachinery/types/rbac-v1.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { describeObject } from '../export-file.ts';
import type { Fates } from '../fates.ts';
import {
  defaultPolicy,
  isComponent,
  isRbac,
  type Policy,
  policyOf,
  type RbacObject,
  roleNameOf,
  subjectsOf,
  withRightsOfComponents,
} from './policy.ts';

export interface Grant {
  readonly subject: string;
  /** The namespace in which the rights apply. Undefined means the whole cluster. */
  readonly namespace: string | undefined;
  readonly role: string;
  readonly rules: readonly PolicyRule[];
}

/** Returns a role's rules. Aggregated roles are resolved here, because the controller may not have done so yet. */
function rulesOf(policy: Policy, role: RbacObject | undefined, seen = new Set<RbacObject>()): readonly PolicyRule[] {
  if (role === undefined || seen.has(role)) return [];
  seen.add(role);
  const selectors = role.aggregationRule?.clusterRoleSelectors?.map((selector) => labelSelectorMatcher(selector));
  if (selectors === undefined) return role.rules ?? [];
  return [...policy.values()]
    .filter(({ kind, metadata }) => kind === 'ClusterRole' && selectors.some((one) => one.matches(metadata?.labels)))
    .flatMap((part) => rulesOf(policy, part, seen));
}

export const grantsOf = (policy: Policy): Grant[] =>
  [...policy.values()].flatMap((binding) => {
    const [role, namespace] = [roleNameOf(binding), binding.metadata?.namespace];
    const rules = rulesOf(policy, policy.get(role));
    return subjectsOf(binding).map((subject) => ({ subject, namespace, role, rules }));
  });

/** The groups that a subject is always in. */
function groupsOf(subject: string): string[] {
  if (/^\w+ system:(unauthenticated|anonymous)$/.test(subject)) return ['Group system:unauthenticated'];
  const namespace = /^ServiceAccount ([^/]+)/.exec(subject)?.[1];
  const ofAccounts = namespace ? ['Group system:serviceaccounts', `Group system:serviceaccounts:${namespace}`] : [];
  return ['Group system:authenticated', ...ofAccounts];
}

const targetOf = ({ nonResourceURLs, apiGroups, resources, resourceNames }: PolicyRule): string =>
  nonResourceURLs?.[0] ??
  `${resources?.[0]}${apiGroups?.[0] ? `.${apiGroups[0]}` : ''}${resourceNames ? ` named ${resourceNames[0]}` : ''}`;

/** Returns the wanted rights that are missing, such as `get,list pods secrets; create deployments.apps`. Empty if `owned` has all. */
function missingRights(owned: readonly PolicyRule[], wanted: readonly PolicyRule[]): string {
  const same = new Set(owned.map((rule) => JSON.stringify(rule)));
  try {
    const missing = uncovered(
      owned,
      wanted.filter((rule) => !same.has(JSON.stringify(rule))),
    );
    const verbsOf = (rules: readonly PolicyRule[]): string =>
      [...new Set(rules.flatMap(({ verbs }) => verbs))].sort().join();
    return [...Map.groupBy(Map.groupBy(missing, targetOf), ([, rules]) => verbsOf(rules))]
      .map(
        ([verbs, targets]) =>
          `${verbs} ${targets
            .map(([target]) => target)
            .sort()
            .join(' ')}`,
      )
      .sort()
      .join('; ');
  } catch (error) {
    return `unknown rights: ${errorMessage(error)}`;
  }
}

function grantsMissingIn(others: readonly Grant[], grants: readonly Grant[], verb: string): string[] {
  const bySubject = Map.groupBy(others, ({ subject }) => subject);
  return grants.flatMap(({ subject, namespace, role, rules }) => {
    const owned = [subject, ...groupsOf(subject)]
      .flatMap((name) => bySubject.get(name) ?? [])
      .filter((other) => other.namespace === undefined || other.namespace === namespace)
      .flatMap((other) => other.rules);
    const missing = missingRights(owned, rules);
    return missing === '' ? [] : `${subject} ${verb}${namespace ? ` in ${namespace}` : ''}, by ${role}: ${missing}`;
  });
}

const objectsWhere = ({ objects }: Fates, ...fates: string[]): RbacObject[] =>
  objects.filter(({ fate }) => fates.includes(fate.is)).map(({ object }) => object);

export const oldPolicyOf = (fates: Fates): Policy => policyOf(objectsWhere(fates, 'moves', 'replaced').filter(isRbac));

/** Returns the roles and bindings that a new cluster will have after the import: Balsa's defaults and the imported ones. */
export const expectedPolicyOf = (fates: Fates): Policy =>
  policyOf([...defaultPolicy().values(), ...objectsWhere(fates, 'moves').filter(isRbac).map(withRightsOfComponents)]);

/** Describes the rights that change, in one line for each subject and role. The components of both control planes are left out. */
export function accessChanges(fates: Fates, policy: Policy): string[] {
  const namesOf = (fate: string) => new Set(objectsWhere(fates, fate).map(describeObject));
  const [moving, replaced, oldPolicy] = [namesOf('moves'), namesOf('replaced'), oldPolicyOf(fates)];
  // A cluster without any role does not use RBAC.
  if (oldPolicy.size === 0) return [];
  const isOfUser = ({ subject }: Grant): boolean =>
    subject.startsWith('ServiceAccount kube-system/')
      ? moving.has(subject)
      : !isComponent(subject) && !replaced.has(subject);
  const [before, after] = [grantsOf(oldPolicy), grantsOf(policy)];
  return [
    ...grantsMissingIn(before, after.filter(isOfUser), 'gains'),
    ...grantsMissingIn(after, before.filter(isOfUser), 'loses'),
  ].sort();
}
