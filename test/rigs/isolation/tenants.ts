// The users who administer one namespace each, under a Pod Security level.
import { join } from 'node:path';
import { readPair } from '../../../daemon/pki/pki.ts';
import { issue } from '../../../daemon/transport/tls/certificate.ts';
import { eventually } from '../../harness/test-node.ts';
import type { Caller } from './caller.ts';
import type { Cluster } from './cluster.ts';
import { type Api, type Resource, resourcesFor } from './discovery.ts';
import type { CallerFactory } from './rig.ts';

export interface Tenant {
  /** Named after its Pod Security level. */
  readonly namespace: 'restricted' | 'baseline';
  readonly caller: Caller;
  readonly creatable: readonly Resource[];
  readonly updatable: readonly Resource[];
  /** Whether a NetworkPolicy that the tenant cannot change denies its pods all egress. */
  readonly isConfined: boolean;
}

const rbac = '/apis/rbac.authorization.k8s.io/v1';

/** Gives a user or a service account the rules in a namespace, or without one in the whole cluster. */
export async function grant(admin: Caller, subject: object, name: string, rules: object[], namespace?: string) {
  await admin.must('POST', `${rbac}/clusterroles`, { metadata: { name }, rules });
  const bindings = namespace === undefined ? 'clusterrolebindings' : `namespaces/${namespace}/rolebindings`;
  const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name };
  await admin.must('POST', `${rbac}/${bindings}`, { metadata: { name }, roleRef, subjects: [subject] });
}

export async function createTenant(
  { admin, server }: Cluster,
  api: Api,
  callerFor: CallerFactory,
  namespace: Tenant['namespace'],
): Promise<Tenant> {
  const isConfined = namespace === 'restricted';
  const labels = { 'pod-security.kubernetes.io/enforce': namespace };
  await admin.must('POST', '/api/v1/namespaces', { metadata: { name: namespace, labels } });
  const { rules } = await admin.get(`${rbac}/clusterroles/admin`);
  if (isConfined) {
    for (const rule of rules) rule.resources = rule.resources.map((name) => name.replace('networkpolicies', 'none'));
    const policy = { metadata: { name: 'no-egress' }, spec: { podSelector: {}, policyTypes: ['Egress'] } };
    await admin.must('POST', `/apis/networking.k8s.io/v1/namespaces/${namespace}/networkpolicies`, policy);
  }
  await grant(admin, { kind: 'User', name: namespace }, `tenant-${namespace}`, rules, namespace);
  const ca = readPair(join(server.dataDir, 'pki'), 'ca')!;
  const pair = await issue(ca, { commonName: namespace, usages: ['client'], days: 30 }, new Date());
  const caller = callerFor(`the ${namespace} user`, { pair });
  await eventually('a service account', () => caller.get(`/api/v1/namespaces/${namespace}/serviceaccounts/default`));
  const [creatable, updatable] = await Promise.all(
    ['create', 'update'].map((verb) => resourcesFor(caller, api, verb, namespace)),
  );
  return { namespace, caller, creatable, updatable, isConfined };
}
