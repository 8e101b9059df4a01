import { selectedValue } from '../../apimachinery/field-selector.ts';
import {
  certificateRefsOf,
  entriesOf,
  type Gateway,
  gatewayGroup,
  isOurGateway,
  isSecretReference,
  mayRefer,
} from '../../apimachinery/gateway-api.ts';
import { basicAuthSecretOf, caAnnotations, isOurs, secretNamedBy } from '../../apimachinery/ingress-class.ts';
import type { Ingress } from '../../apimachinery/types/networking-v1.ts';
import type { Registry } from '../registry/registry.ts';
import type { Authorizer } from './authorizer.ts';

/** Every node of the cluster holds a certificate for the first. The second is the leader's. */
const users = ['balsa-ingress', 'balsa-ingress-status'].map((name) => `system:serviceaccount:kube-system:${name}`);

/**
 * What RBAC cannot say: the nodes that serve routes may list and watch, by name and type, the certificates of served Ingresses and
 * Gateways, and the passwords and CAs of served Ingresses.
 */
export function ingressCertificates(registry: Registry): Authorizer {
  const objects = <T>(group: string, resource: string, namespace = ''): T[] => {
    const row = registry.row(group, 'v1', resource) ?? registry.row(group, 'v1beta1', resource);
    return (row === undefined ? [] : registry.hub.cacheOf(row).list(namespace)).map(({ object }) => object as T);
  };
  const ofIngress = (namespace: string, names: (ingress: Ingress) => boolean): boolean =>
    objects<Ingress>('networking.k8s.io', 'ingresses', namespace).some(
      (ingress) => names(ingress) && isOurs(ingress, objects('networking.k8s.io', 'ingressclasses')),
    );
  const ofGateway = (namespace: string, name: string): boolean =>
    objects<Gateway>(gatewayGroup, 'gateways').some((gateway) => {
      const from = { kind: 'Gateway', namespace: gateway.metadata.namespace };
      return (
        entriesOf(gateway.spec?.listeners)
          .flatMap(certificateRefsOf)
          .some((to) => isSecretReference(to) && to.name === name && (to.namespace ?? from.namespace) === namespace) &&
        isOurGateway(gateway, objects(gatewayGroup, 'gatewayclasses')) &&
        mayRefer(from, { kind: 'Secret', namespace, name }, objects(gatewayGroup, 'referencegrants', namespace))
      );
    });
  const isServed = (namespace: string, name: string, type: string | undefined): boolean => {
    const isCa = (ingress: Ingress): boolean => caAnnotations.some((key) => secretNamedBy(ingress, key) === name);
    if ((type === 'Opaque' || type === 'kubernetes.io/tls') && ofIngress(namespace, isCa)) return true;
    if (type === 'Opaque') return ofIngress(namespace, (ingress) => basicAuthSecretOf(ingress) === name);
    if (type !== 'kubernetes.io/tls') return false;
    const names = ({ spec }: Ingress): boolean => spec?.tls?.some(({ secretName }) => secretName === name) === true;
    return ofIngress(namespace, names) || ofGateway(namespace, name);
  };
  return {
    authorize({ identity, verb, resource }) {
      if (resource?.resource !== 'secrets' || resource.group !== '' || !users.includes(identity.name)) return undefined;
      const { namespace, name, fieldSelector } = resource;
      return (verb === 'list' || verb === 'watch') &&
        namespace !== '' &&
        name !== '' &&
        isServed(namespace, name, selectedValue(fieldSelector, 'type'))
        ? { allowed: true, reason: '' }
        : {
            allowed: false,
            reason: 'can only list and watch, by name and type, the secrets that a served Ingress or Gateway names',
          };
    },
  };
}
