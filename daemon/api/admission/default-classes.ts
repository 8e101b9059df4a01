import { defaultClassName, defaultStorageClassAnnotations } from '../../apimachinery/default-class.ts';
import type { PersistentVolumeClaim } from '../../apimachinery/types/core-v1.ts';
import type { Ingress } from '../../apimachinery/types/networking-v1.ts';
import { ingressclasses, storageclasses } from '../../apimachinery/types/resources.ts';
import { namesClass } from '../../apimachinery/volume-match.ts';
import type { Registry } from '../registry/registry.ts';
import type { AdmissionPlugin } from './admission.ts';

/** A claim that names no storage class gets the default one. */
export function defaultStorageClass(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'DefaultStorageClass',
    operations: ['CREATE'],
    resources: ['persistentvolumeclaims'],
    admit({ object }) {
      const claim = object as PersistentVolumeClaim;
      if (claim.spec === undefined || namesClass(claim)) return;
      const found = defaultClassName(registry().allCached(storageclasses), defaultStorageClassAnnotations);
      if (found !== undefined) claim.spec.storageClassName = found;
    },
  };
}

/** An ingress that names no class gets the default one. */
export function defaultIngressClass(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'DefaultIngressClass',
    operations: ['CREATE'],
    resources: ['ingresses.networking.k8s.io'],
    admit({ object }) {
      const ingress = object as Ingress;
      if (ingress.spec?.ingressClassName !== undefined) return;
      if (ingress.metadata?.annotations?.['kubernetes.io/ingress.class'] !== undefined) return;
      const found = defaultClassName(registry().allCached(ingressclasses), [
        'ingressclass.kubernetes.io/is-default-class',
      ]);
      if (found !== undefined) ingress.spec = { ...ingress.spec, ingressClassName: found };
    },
  };
}
