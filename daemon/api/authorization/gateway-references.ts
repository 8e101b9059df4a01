import {
  allowsListenerSet,
  type BackendTlsPolicy,
  certificateRefsOf,
  entriesOf,
  type Gateway,
  gatewayGroup,
  isOurGateway,
  isParentOf,
  type ListenerSet,
  mayRefer,
  type Reference,
} from '../../apimachinery/gateway-api.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';

type Objects = <T>(group: string, resource: string, namespace?: string) => T[];
type Target = { readonly kind: 'Secret' | 'ConfigMap'; readonly namespace: string; readonly name: string };

const certificateRefs = ({ spec }: Gateway | ListenerSet): Reference[] =>
  entriesOf(spec?.listeners).flatMap(certificateRefsOf);

const caRefs = ({ spec }: Gateway): Reference[] =>
  [spec?.tls?.frontend?.default, ...entriesOf(spec?.tls?.frontend?.perPort).map(({ tls }) => tls)].flatMap((tls) =>
    entriesOf(tls?.validation?.caCertificateRefs),
  );

/** Whether our Gateways need this Secret as a certificate, or this ConfigMap as a CA, and may refer to it. */
export function isUsedByGateway(target: Target, objects: Objects): boolean {
  const refers = (
    kind: string,
    { metadata }: KubernetesObject,
    references: readonly Reference[] | undefined,
  ): boolean =>
    entriesOf(references).some(
      (to) =>
        !to.group &&
        (to.kind ?? 'Secret') === target.kind &&
        to.name === target.name &&
        (to.namespace ?? metadata?.namespace) === target.namespace,
    ) &&
    mayRefer(
      { kind, namespace: metadata?.namespace },
      target,
      objects(gatewayGroup, 'referencegrants', target.namespace),
    );
  const gateways = objects<Gateway>(gatewayGroup, 'gateways').filter((gateway) =>
    isOurGateway(gateway, objects(gatewayGroup, 'gatewayclasses')),
  );
  if (gateways.length === 0) return false;
  if (target.kind === 'ConfigMap')
    return (
      gateways.some((gateway) => refers('Gateway', gateway, caRefs(gateway))) ||
      objects<BackendTlsPolicy>(gatewayGroup, 'backendtlspolicies', target.namespace).some((policy) =>
        refers('BackendTLSPolicy', policy, policy.spec?.validation?.caCertificateRefs),
      )
    );
  const labelsOf = (name: string) =>
    objects<KubernetesObject>('', 'namespaces').find(({ metadata }) => metadata?.name === name)?.metadata?.labels ?? {};
  return (
    gateways.some((gateway) =>
      refers('Gateway', gateway, [...certificateRefs(gateway), gateway.spec?.tls?.backend?.clientCertificateRef ?? {}]),
    ) ||
    objects<ListenerSet>(gatewayGroup, 'listenersets').some(
      (set) =>
        refers('ListenerSet', set, certificateRefs(set)) &&
        gateways.some((gateway) => isParentOf(gateway, set) && allowsListenerSet(gateway, set, labelsOf)),
    )
  );
}
