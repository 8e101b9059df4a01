import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { crdNameOf, helmchartconfigs, helmcharts, isManagedByBalsa } from '../../apimachinery/balsa/helm-chart.ts';
import type { KubernetesObject, Resource } from '../../apimachinery/resource.ts';
import { customresourcedefinitions } from '../../apimachinery/types/resources.ts';
import type { AuthorizerChain } from '../authorization/authorizer.ts';
import type { Registry } from '../registry/registry.ts';
import { type AdmissionPlugin, refusal } from './admission.ts';
import { isOnlyCollected } from './rbac-escalation.ts';

export const everything = { group: '*', version: '*', resource: '*', subresource: '', namespace: '', name: '' };

/** Charts are installed as cluster-admin, so a wildcard in one namespace's Role must not be enough to order one. */
export function helmChartAccess(registry: () => Registry, authorizer: () => AuthorizerChain): AdmissionPlugin {
  const read = async (
    { group, version, resource }: Resource,
    namespace: string,
    name: string,
  ): Promise<KubernetesObject | undefined> =>
    (await unlessNotFound(registry().reads.get(registry().require(group, version, resource), namespace, name)))?.object;
  return {
    name: 'HelmChartAccess',
    operations: ['CREATE', 'UPDATE', 'DELETE'],
    resources: [helmcharts, helmchartconfigs].map(crdNameOf),
    async validate(request) {
      const { identity, namespace, name, subresource, object, old } = request;
      if (subresource === 'status') return;
      // A deletion uninstalls or upgrades, and so does a new owner that is deleted. The garbage collector and the namespace controller pass.
      const isDeletion = object === undefined || (old !== undefined && isOnlyCollected(object, old));
      if (await authorizer().allows({ identity, verb: isDeletion ? 'delete' : '*', resource: everything })) return;
      const crd = await read(customresourcedefinitions, '', crdNameOf(helmcharts));
      // Another helm-controller's objects follow its own rules.
      if (crd !== undefined && ![crd, object, await read(helmcharts, namespace, name)].some(isManagedByBalsa)) return;
      throw refusal(
        request,
        'a chart is installed with all rights, so only a cluster-admin may write or delete this object; use `helm install` to install it with your own',
      );
    },
  };
}
