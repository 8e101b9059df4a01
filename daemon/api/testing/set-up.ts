// Objects that many tests of the API need before they can begin.
import { findCondition } from '../../apimachinery/conditions.ts';
import type { APIService, ServiceReference } from '../../apimachinery/types/apiregistration-v1.ts';
import type { PolicyRule, Subject } from '../../apimachinery/types/rbac-v1.ts';
import type { Answer, TestingHttp } from './http.ts';

export const crds = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const rbac = '/apis/rbac.authorization.k8s.io/v1';
const admission = '/apis/admissionregistration.k8s.io/v1';

/** Binds a ClusterRole to a user or another subject, everywhere or in one namespace. Returns the binding's path. */
export async function bindRole(
  http: TestingHttp,
  role: string,
  to: string | Subject,
  namespace?: string,
): Promise<string> {
  const subject = typeof to === 'string' ? { kind: 'User', name: to } : to;
  const path = namespace === undefined ? `${rbac}/clusterrolebindings` : `${rbac}/namespaces/${namespace}/rolebindings`;
  const name = `${role}-${subject.name}`;
  await http.create(path, { metadata: { name }, roleRef: { kind: 'ClusterRole', name: role }, subjects: [subject] });
  return `${path}/${name}`;
}

/** Creates a ClusterRole, and binds it as `bindRole` does. */
export async function grantRole(
  http: TestingHttp,
  role: string,
  rules: readonly PolicyRule[],
  to: string | Subject,
  namespace?: string,
): Promise<string> {
  await http.create(`${rbac}/clusterroles`, { metadata: { name: role }, rules });
  return bindRole(http, role, to, namespace);
}

/** The rules of a webhook or a policy for resources of the core group. */
export const coreRules = (resources: readonly string[], operations: readonly string[] = ['CREATE']): object[] => [
  { apiGroups: [''], apiVersions: ['v1'], operations, resources },
];

/** Creates a ValidatingAdmissionPolicy and its binding, both of this name. */
export async function enforcePolicy(
  http: TestingHttp,
  name: string,
  resourceRules: readonly object[],
  spec: object,
  action = 'Deny',
): Promise<void> {
  const metadata = { name };
  const [policy, binding] = [
    { matchConstraints: { resourceRules }, ...spec },
    { policyName: name, validationActions: [action] },
  ];
  await http.create(`${admission}/validatingadmissionpolicies`, { metadata, spec: policy });
  await http.create(`${admission}/validatingadmissionpolicybindings`, { metadata, spec: binding });
}

/** Resolves when a watch shows the CRD as `isWanted` wants it: by default, established. */
export async function untilCrd(http: TestingHttp, name: string, isWanted = isEstablished): Promise<void> {
  for await (const { object } of http.watch(`${crds}?watch=true&fieldSelector=metadata.name=${name}`)) {
    if (isWanted(object)) return;
  }
  throw new Error(`the watch of ${name} ended`);
}

const isEstablished = (crd: Answer['body']): boolean =>
  findCondition(crd.status?.conditions, 'Established')?.status === 'True';

/** An APIService whose server is trusted without a check. */
export const apiService = (group: string, version: string, service: ServiceReference): APIService => ({
  metadata: { name: `${version}.${group}` },
  spec: { group, version, service, insecureSkipTLSVerify: true, groupPriorityMinimum: 1, versionPriority: 1 },
});

/** The status of a Node that says where its kubelet listens. */
export const kubeletAt = (address: string, Port: number, type = 'InternalIP') => ({
  addresses: [{ type, address }],
  daemonEndpoints: { kubeletEndpoint: { Port } },
});
