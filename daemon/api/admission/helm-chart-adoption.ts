import { unlessNotFound } from '../../apimachinery/api-error.ts';
import {
  crdNameOf,
  helmControllerName,
  helmcharts,
  isManagedByBalsa,
  k3sFinalizer,
  managedByAnnotation,
} from '../../apimachinery/balsa/helm-chart.ts';
import type { Registry } from '../registry/registry.ts';
import type { AdmissionPlugin } from './admission.ts';

const k3sControllerName = 'helm-controller';
/** The HelmChart stays Balsa's when its file is applied again. */
const adoptedAnnotation = 'helm.balsa.io/adopted';

/** A HelmChart that was saved from k3s is created with the claim of k3s's controller. A running controller claims by an update. */
export function helmChartAdoption(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'HelmChartAdoption',
    operations: ['CREATE', 'UPDATE'],
    resources: [crdNameOf(helmcharts)],
    async admit({ object, old, subresource }) {
      const { annotations, finalizers } = object?.metadata ?? {};
      if (subresource !== '' || annotations?.[managedByAnnotation] !== k3sControllerName) return;
      if (old !== undefined && !(isManagedByBalsa(old) && old.metadata?.annotations?.[adoptedAnnotation])) return;
      const crds = registry().require('apiextensions.k8s.io', 'v1', 'customresourcedefinitions');
      const crd = await unlessNotFound(registry().reads.get(crds, '', crdNameOf(helmcharts)));
      if (!isManagedByBalsa(crd?.object)) return;
      object!.metadata = {
        ...object!.metadata,
        annotations: { ...annotations, [managedByAnnotation]: helmControllerName, [adoptedAnnotation]: 'true' },
        ...(finalizers && { finalizers: finalizers.filter((name) => name !== k3sFinalizer) }),
      };
    },
  };
}
