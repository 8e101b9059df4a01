import { isOurs } from '../../apimachinery/ingress-class.ts';
import type { Ingress, IngressClass } from '../../apimachinery/types/networking-v1.ts';
import type { Authorizer } from './authorizer.ts';
import type { CacheOf } from './node-references.ts';

const user = 'system:serviceaccount:kube-system:balsa-ingress';

/**
 * What RBAC cannot say: the nodes that serve Ingresses may list and watch, by name, the Secrets of type `kubernetes.io/tls`
 * that a served Ingress names. Every node of the cluster holds a certificate for this user.
 */
export function ingressCertificates(cacheOf: CacheOf): Authorizer {
  const objects = <T>(resource: string, namespace: string): T[] =>
    cacheOf('networking.k8s.io', resource)
      .list(namespace)
      .map(({ object }) => object as T);
  const isServed = (namespace: string, name: string): boolean =>
    objects<Ingress>('ingresses', namespace).some(
      (ingress) =>
        ingress.spec?.tls?.some(({ secretName }) => secretName === name) &&
        isOurs(ingress, objects<IngressClass>('ingressclasses', '')),
    );
  return {
    authorize({ identity, verb, resource }) {
      if (identity.name !== user || resource?.group !== '' || resource.resource !== 'secrets') return undefined;
      const { namespace, name, fieldSelector = '' } = resource;
      const ofType = fieldSelector.split(',').some((term) => /^type==?kubernetes\.io\/tls$/.test(term));
      return (verb === 'list' || verb === 'watch') &&
        ofType &&
        namespace !== '' &&
        name !== '' &&
        isServed(namespace, name)
        ? { allowed: true, reason: '' }
        : {
            allowed: false,
            reason: 'can only list and watch secrets of type kubernetes.io/tls that a served Ingress names',
          };
    },
  };
}
