import { isTraefiksClass } from '../../apimachinery/balsa/traefik.ts';
import { traefikAdvice, traefikAnnotationsOf } from '../../apimachinery/balsa/traefik-annotations.ts';
import { isOurClass, isOurs } from '../../apimachinery/ingress-class.ts';
import type { Ingress } from '../../apimachinery/types/networking-v1.ts';
import { ingressclasses } from '../../apimachinery/types/resources.ts';
import type { Registry } from '../registry/registry.ts';
import type { AdmissionPlugin } from './admission.ts';

/** Warns of Traefik's annotations on an Ingress or Service that the built-in proxy would serve without them. Refuses nothing. */
export function traefikAnnotationWarnings(registry: () => Registry): AdmissionPlugin {
  return {
    name: 'TraefikAnnotations',
    operations: ['CREATE', 'UPDATE'],
    resources: ['ingresses.networking.k8s.io', 'services'],
    validate({ row, subresource, object, warn }) {
      if (subresource !== '' || object === undefined) return;
      const kind = row.handle.kind === 'Service' ? 'Service' : 'Ingress';
      const keys = traefikAnnotationsOf(kind, object).flatMap(({ key, isHonoured }) => (isHonoured ? [] : key));
      if (keys.length === 0) return;
      const classes = registry().allCached(ingressclasses);
      const isServedHere =
        kind === 'Ingress'
          ? isOurs(object as Ingress, classes)
          : classes.some(isOurClass) && !classes.some(isTraefiksClass);
      if (isServedHere) warn(`Balsa's Ingress proxy does not honour ${keys.slice(0, 5).join(', ')}. ${traefikAdvice}`);
    },
  };
}
