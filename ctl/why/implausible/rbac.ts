/** A pod's ServiceAccount, against the RoleBindings and Roles beside it. */

import { apiFacts } from '../../../daemon/apimachinery/codec/schema.ts';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import type { ClusterRole, PolicyRule, Role, RoleBinding } from '../../../daemon/apimachinery/types/rbac-v1.ts';
import * as resources from '../../../daemon/apimachinery/types/resources.ts';
import { typoOf } from '../../../daemon/lib/near-name.ts';
import type { Facts } from '../facts.ts';
import { didYouMean, namesOf } from '../near-miss.ts';
import { shortName, some } from '../words.ts';
import { type Doubt, type Inspection, logged } from './doubt.ts';

const quiet = { quiet: true };
const verbs = ['get', 'list', 'watch', 'create', 'update', 'patch', 'delete', 'deletecollection'];
const otherVerbs = ['*', 'use', 'bind', 'escalate', 'impersonate', 'approve', 'sign', 'proxy'];
/** The API's answer, as most clients pass it on. */
const refusal = /\b40[13]\b|forbidden|unauthori[sz]ed|\/serviceaccount\//i;

const builtIn = (): { group: string; resource: string }[] =>
  Object.keys(apiFacts.resources).map((key) => ({ group: key.split('/')[0]!, resource: key.split('/')[2]! }));

/** RBAC accepts any word, and one that means nothing grants nothing. */
function ruleFlaws(role: Role | ClusterRole): string[] {
  const known = builtIn();
  return (role.rules ?? []).flatMap(({ apiGroups = [], resources: named = [], verbs: granted }) => {
    const ofGroups = known.filter(({ group }) => apiGroups.includes(group)).map(({ resource }) => resource);
    const isBuiltIn = apiGroups.every((one) => known.some(({ group }) => group === one || typoOf(one, [group])));
    const ofResources = (isBuiltIn ? named : []).flatMap((name) => {
      const [resource = ''] = name.split('/');
      const home = known.find((one) => one.resource === resource)?.group;
      if (resource === '*' || ofGroups.includes(resource)) return [];
      if (home !== undefined)
        return `has the apiGroups "${apiGroups.join('", "')}" for ${resource}, which are in "${home}"`;
      const near = typoOf(resource, ofGroups);
      return near ? `has ${resource} in its resources; did you mean ${near}?` : [];
    });
    const unknown = granted.filter((verb) => ![...verbs, ...otherVerbs].includes(verb) && typoOf(verb, verbs));
    return [...ofResources, ...unknown.map((verb) => `has ${verb} in its verbs; did you mean ${typoOf(verb, verbs)}?`)];
  });
}

function roleOf({ metadata, roleRef }: RoleBinding, facts: Facts): Role | ClusterRole | null | undefined {
  return roleRef.kind === 'Role'
    ? facts.get(resources.roles, metadata.namespace, roleRef.name, quiet)
    : facts.get(resources.clusterroles, undefined, roleRef.name, quiet);
}

const accountsOf = ({ metadata, subjects = [] }: RoleBinding) =>
  subjects
    .filter(({ kind }) => kind === 'ServiceAccount')
    .map(({ name, namespace }) => ({ name, namespace: namespace || metadata.namespace }));

function ofOwnBinding(binding: RoleBinding, facts: Facts): Omit<Doubt, 'weight'>[] {
  const role = roleOf(binding, facts);
  const { kind, name } = binding.roleRef;
  if (role !== null)
    return (role ? ruleFlaws(role) : []).map((flaw) => ({
      summary: `${kind} ${name} of its ServiceAccount ${flaw}`,
      next: 'correct the rule',
      object: role,
    }));
  const hint = didYouMean(name, namesOf(facts, resources.roles, binding.metadata.namespace));
  const summary = `the roleRef of its ${shortName(binding)} names ${kind} ${name}, which does not exist${hint}`;
  return [
    {
      summary,
      missing: { kind, name },
      next: `create the ${kind}, or create the binding again with another roleRef`,
      object: binding,
    },
  ];
}

/** A binding whose subject is nearly this account, and does not exist. */
function nearBinding(
  account: string,
  namespace: string,
  bindings: readonly RoleBinding[],
  facts: Facts,
): Omit<Doubt, 'weight'> | undefined {
  for (const binding of bindings) {
    const near = accountsOf(binding).find(
      (one) =>
        (one.name === account && one.namespace !== namespace) ||
        (one.namespace === namespace && typoOf(one.name, [account])),
    );
    if (near === undefined || facts.get(resources.serviceaccounts, near.namespace, near.name, quiet) !== null) continue;
    const summary = `it runs as ServiceAccount ${namespace}/${account}, but ${shortName(binding)} has ${near.namespace}/${near.name} in its subjects, which does not exist`;
    return {
      summary,
      missing: { kind: 'ServiceAccount', name: near.name },
      next: `correct the subject's ${near.name === account ? 'namespace' : 'name'}`,
      object: binding,
    };
  }
  return undefined;
}

/** Why an account has no binding: one that is meant for it names another, or it is meant to be another. */
function withoutBinding({ metadata: { namespace }, spec }: Pod, bindings: readonly RoleBinding[], facts: Facts) {
  const account = spec.serviceAccountName ?? 'default';
  const used = facts.list(resources.pods, { namespace, ...quiet })?.map((pod) => pod.spec.serviceAccountName);
  const strays = bindings.filter(
    (binding) => !accountsOf(binding).some((one) => one.namespace === namespace && used?.includes(one.name)),
  );
  const idle = facts
    .list(resources.roles, { namespace, ...quiet })
    ?.filter(({ metadata }) => !bindings.some(({ roleRef }) => roleRef.name === metadata.name));
  const described = (binding: RoleBinding): string =>
    `${shortName(binding)} has the subjects ${some(binding.subjects?.map((one) => `${one.kind} ${one.namespace ? `${one.namespace}/` : ''}${one.name}`) ?? []) || 'none'}`;
  return {
    missing: { kind: 'RoleBinding', name: account },
    summary: `it runs with the serviceAccountName ${account}, which no RoleBinding or ClusterRoleBinding names`,
    evidence: [
      ...(strays.length > 0 ? strays : bindings).slice(0, 3).map(described),
      ...(idle ?? []).slice(0, 3).map((role) => `no RoleBinding refers to ${shortName(role)}`),
    ],
    next: "correct serviceAccountName or the binding's subjects, or create a binding with the rights that it should have",
  };
}

function ruleText({ apiGroups, resources: named, resourceNames, verbs: granted }: PolicyRule): string {
  return `verbs ${granted} on resources ${named ?? 'none'}${resourceNames ? ` with resourceNames ${resourceNames}` : ''} in apiGroups "${apiGroups ?? ''}"`;
}

/** No command grants anything: a line of a log must not choose rights. */
export const rights: Inspection = ({ pod, container, settings, complaints, suspicion, walk: { facts } }) => {
  const line = complaints.find((one) => refusal.test(one));
  const callsApi = settings.some(({ text }) =>
    /kubernetes\.default|KUBERNETES_SERVICE_HOST|\/serviceaccount\/token|\bkubectl /.test(text),
  );
  const isRefused = line !== undefined && (callsApi || /system:serviceaccount:|\/serviceaccount\//.test(line));
  const { namespace } = pod.metadata;
  const { serviceAccountName: account = 'default' } = pod.spec;
  if (suspicion === undefined && !isRefused) return [];
  const weight = isRefused ? 'likely' : 'possible';
  const hasToken = container.volumeMounts?.some(({ mountPath }) => mountPath.endsWith('/serviceaccount'));
  if (!hasToken && (isRefused || callsApi)) {
    const summary = `it calls the API without a token: automountServiceAccountToken is false in the pod or in ServiceAccount ${account}`;
    return [{ weight, summary, evidence: [logged(line)], next: 'set automountServiceAccountToken to true' }];
  }
  const bindings = facts.list(resources.rolebindings, { namespace, ...quiet });
  const clusterWide = facts.list(resources.clusterrolebindings, quiet) ?? [];
  if (bindings === undefined) return [];
  const own = [...bindings, ...clusterWide].filter((binding) =>
    accountsOf(binding).some((one) => one.name === account && one.namespace === namespace),
  );
  const flaws = own.flatMap((binding) => ofOwnBinding(binding, facts));
  if (flaws.length > 0) return flaws.map((flaw) => ({ ...flaw, weight, evidence: [logged(line)] }));
  if (!isRefused && !callsApi) return [];
  const near = nearBinding(account, namespace ?? '', [...bindings, ...clusterWide], facts);
  if (near !== undefined) return [{ ...near, weight: isRefused ? 'proven' : weight, evidence: [logged(line)] }];
  if (own.length === 0) {
    const { evidence, ...doubt } = withoutBinding(pod, bindings, facts);
    return [{ ...doubt, weight, evidence: [...evidence, logged(line)] }];
  }
  const roles = own.flatMap((binding) => roleOf(binding, facts) ?? []);
  const grants = roles.flatMap(
    (role) => `${shortName(role)} has the rules: ${some(role.rules?.map(ruleText) ?? []) || 'none'}`,
  );
  const summary = `the API refuses its ServiceAccount ${account}, whose roles lack a right`;
  if (isRefused)
    return {
      weight,
      summary,
      evidence: [logged(line), ...grants.slice(0, 3)],
      next: 'add the right to the rules of a role, if it should have it',
      object: roles.length === 1 ? roles[0] : null,
    };
  return grants.slice(0, 3).map((grant) => ({ weight, summary: grant, next: 'add the right' }));
};
