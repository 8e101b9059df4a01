import { equalJson } from '../../apimachinery/json-value.ts';
import { apiVersionOf, type KubernetesObject } from '../../apimachinery/resource.ts';
import type { ParamKind, ParamRef } from '../../apimachinery/types/admissionregistration-v1.ts';
import type { AuthorizerChain } from '../authorization/authorizer.ts';
import type { Registry } from '../registry/registry.ts';
import { refuseInvalid } from '../registry/write-request.ts';
import type { AdmissionPlugin, AdmissionRequest } from './admission.ts';

const group = 'admissionregistration.k8s.io';

/** The policies that each kind of binding refers to. */
const policiesOf: Readonly<Record<string, string>> = {
  validatingadmissionpolicybindings: 'validatingadmissionpolicies',
  mutatingadmissionpolicybindings: 'mutatingadmissionpolicies',
};

interface Params {
  readonly paramKind?: ParamKind;
  readonly paramRef?: ParamRef;
  readonly policyName?: string;
}

function paramsOf(object: KubernetesObject | undefined): Params {
  const { paramKind, paramRef, policyName } = (object as { spec?: Params } | undefined)?.spec ?? {};
  return { ...(paramKind && { paramKind }), ...(paramRef && { paramRef, policyName: policyName ?? '' }) };
}

/** Returns the resource of a parameter kind. Unknown parts are `*`, because a later policy or CRD could make them anything. */
function resourceOf(registry: Registry, kind: ParamKind | undefined) {
  if (kind?.apiVersion === undefined) return { group: '*', version: '*', resource: '*' };
  const row = registry.rows.find(({ handle }) => apiVersionOf(handle) === kind.apiVersion && handle.kind === kind.kind);
  const [version = '', group = ''] = kind.apiVersion.split('/').reverse();
  return { group, version, resource: row?.handle.resource ?? '*' };
}

/**
 * A policy's messages and mutations can show its parameters, such as a Secret. The user who chooses the parameters must
 * be allowed to read them.
 */
export function policyParamsAccess(registry: () => Registry, authorizer: () => AuthorizerChain): AdmissionPlugin {
  const may = (
    { identity }: AdmissionRequest,
    verb: string,
    kind: ParamKind | undefined,
    namespace: string,
    name: string,
  ) =>
    authorizer().allows({
      identity,
      verb,
      resource: { ...resourceOf(registry(), kind), subresource: '', namespace, name },
    });
  return {
    name: 'PolicyParamsAccess',
    operations: ['CREATE', 'UPDATE'],
    resources: Object.entries(policiesOf)
      .flat()
      .map((resource) => `${resource}.${group}`),
    async validate(request) {
      const { row, name, object, old, identity } = request;
      const params = paramsOf(object);
      if (equalJson(params, paramsOf(old))) return;
      const refuse = (field: string, why: string) =>
        refuseInvalid(row, name, [
          { type: 'FieldValueForbidden', field, detail: `Forbidden: user "${identity.name}" ${why}` },
        ]);
      const { paramKind, paramRef, policyName = '' } = params;
      if (paramKind !== undefined && !(await may(request, 'get', paramKind, '*', '*'))) {
        const shown = `kind=${paramKind.kind}, apiVersion=${paramKind.apiVersion}`;
        refuse('spec.paramKind', `must have "get" permission on all objects of the referenced paramKind (${shown})`);
      }
      if (paramRef === undefined) return;
      const policies = registry().require(group, 'v1', policiesOf[row.handle.resource]!);
      const kind = paramsOf((await registry().objects.current(policies, policyName))?.object).paramKind;
      const { group: kindGroup, resource } = resourceOf(registry(), kind);
      // `paramRef.namespace` has no effect for a cluster-scoped kind. Access to such a kind is therefore checked
      // cluster-wide, so that a RoleBinding in that namespace is not enough.
      const isNamespaced = registry().rows.some(
        ({ handle }) => handle.namespaced && handle.group === kindGroup && handle.resource === resource,
      );
      const verb = paramRef.name ? 'get' : 'list';
      if (await may(request, verb, kind, isNamespaced ? (paramRef.namespace ?? '') : '', paramRef.name ?? '')) return;
      const advice = resource === '*' ? `; create the policy ${policyName} and the CRD of its paramKind first` : '';
      refuse('spec.paramRef', `does not have "${verb}" permission on the object referenced by paramRef${advice}`);
    },
  };
}
