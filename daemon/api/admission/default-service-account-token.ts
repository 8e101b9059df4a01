import type { Pod, ServiceAccount } from '../../apimachinery/types/core-v1.ts';
import type { Registry } from '../registry/registry.ts';
import type { AdmissionPlugin } from './admission.ts';

/**
 * Keeps the token of the ServiceAccount `default` out of pods, unless the pod or the account asks for it. For `--profile cis`.
 * Runs before the ServiceAccount plugin, which mounts the token.
 */
export function defaultServiceAccountToken(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'DefaultServiceAccountToken',
    operations: ['CREATE'],
    resources: ['pods', 'serviceaccounts'],
    async admit({ row, namespace, name, subresource, object }) {
      if (namespace === 'kube-system' || subresource !== '') return;
      const accounts = registry().require('', 'v1', 'serviceaccounts');
      if (row.handle.resource === 'serviceaccounts') {
        if (name === 'default') (object as ServiceAccount).automountServiceAccountToken ??= false;
        return;
      }
      const { spec } = object as Pod;
      if (spec === undefined || (spec.serviceAccountName || 'default') !== 'default') return;
      // A ServiceAccount that was created before the profile was turned on lacks the field, so the field is set on the pod.
      const account = await registry().objects.current(accounts, `${namespace}/default`);
      if ((account?.object as ServiceAccount | undefined)?.automountServiceAccountToken === undefined)
        spec.automountServiceAccountToken ??= false;
    },
  };
}
