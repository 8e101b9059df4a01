// Whether a cluster's objects need the real Traefik that k3s bundles, or the built-in proxy serves them.

import { type HelmChart, helmchartconfigs, helmcharts } from '../../daemon/apimachinery/balsa/helm-chart.ts';
import { traefikAnnotationsOf } from '../../daemon/apimachinery/balsa/traefik-annotations.ts';
import { gatewayGroup } from '../../daemon/apimachinery/gateway-api.ts';
import { keyOf } from '../../daemon/apimachinery/object-key.ts';
import type { KubernetesObject } from '../../daemon/apimachinery/resource.ts';
import type { Service } from '../../daemon/apimachinery/types/core-v1.ts';
import { nodes, services } from '../../daemon/apimachinery/types/resources.ts';
import { editedFields } from './edits/edited-fields.ts';
import { hasEditedValues } from './edits/traefik-values.ts';
import { type ClusterExport, objectsOf, type ResourceType } from './export-file.ts';
import { addonOf } from './replaced-parts.ts';

const releases = ['traefik', 'traefik-crd'];
const traefikGroup = /(^|\.)traefik\.(io|containo\.us)$/;

/** A user's own HelmChart may have that name too. */
export const isBundledChart = (object: KubernetesObject): boolean =>
  object.kind === 'HelmChart' && keyOf(object) === 'kube-system/traefik' && addonOf(object) === 'traefik';

export const hasBundledTraefik = (exported: ClusterExport): boolean =>
  objectsOf(exported, helmcharts).some(isBundledChart);

/** The addresses at which ServiceLB publishes a Service. */
export const nodeAddressesOf = (exported: ClusterExport): Set<string> =>
  new Set(objectsOf(exported, nodes).flatMap(({ status }) => status?.addresses?.map(({ address }) => address) ?? []));

/** Traefik's Service, if clients reach it at an address that is no node's, as with MetalLB. The built-in proxy would not have that. */
function serviceWithOwnAddress(exported: ClusterExport): KubernetesObject[] {
  const ofNodes = nodeAddressesOf(exported);
  return objectsOf(exported, services)
    .filter((service) => keyOf(service) === 'kube-system/traefik')
    .filter(({ spec, status }) =>
      [
        ...(spec.externalIPs ?? []),
        ...(status?.loadBalancer?.ingress ?? []).map(({ ip, hostname }) => ip ?? hostname),
      ].some((address) => address !== undefined && !ofNodes.has(address)),
    );
}

/** The two HelmCharts, their releases' records, and what those releases hold. */
export function isOfTraefikRelease(object: KubernetesObject): boolean {
  const { name = '', namespace, labels = {}, annotations = {} } = object.metadata ?? {};
  if (annotations['meta.helm.sh/release-namespace'] === 'kube-system')
    return releases.includes(annotations['meta.helm.sh/release-name'] ?? '');
  const release = object.kind === 'HelmChart' ? name : labels['owner'] === 'helm' ? labels['name'] : undefined;
  // The dashboard's IngressRoute is a hook in older charts, which helm does not annotate.
  const isHook = 'helm.sh/hook' in annotations && labels['app.kubernetes.io/name'] === 'traefik';
  return namespace === 'kube-system' && (isHook || releases.includes(release ?? ''));
}

/** A removed port has no manager, and a user's helm has the same one as k3s's. */
function hasOtherPorts(object: KubernetesObject): boolean {
  if (object.kind !== 'Service' || keyOf(object) !== 'kube-system/traefik') return false;
  const { ports, type = 'LoadBalancer' } = (object as Service).spec;
  return type !== 'LoadBalancer' || (ports !== undefined && ports.map(({ port }) => port).join() !== '80,443');
}

const selectsTraefik = ({ metadata, spec }: Service): boolean =>
  metadata.namespace === 'kube-system' && spec.selector?.['app.kubernetes.io/name'] === 'traefik';

function needs({ group, resource }: ResourceType, object: KubernetesObject): boolean {
  if (isOfTraefikRelease(object))
    return (
      hasOtherPorts(object) ||
      (isBundledChart(object) && hasEditedValues(object as HelmChart)) ||
      (object.kind !== 'CustomResourceDefinition' && editedFields(object).some((path) => path.startsWith('spec')))
    );
  if (group === '' && resource === 'services' && selectsTraefik(object as Service)) return true;
  if (traefikGroup.test(group)) return true;
  if (resource === helmchartconfigs.resource) return keyOf(object) === 'kube-system/traefik';
  if (group === gatewayGroup)
    return (object as { spec?: { gatewayClassName?: string } }).spec?.gatewayClassName === 'traefik';
  const kind = resource === 'ingresses' ? 'Ingress' : resource === 'services' ? 'Service' : undefined;
  return kind !== undefined && traefikAnnotationsOf(kind, object).some(({ isHonoured }) => !isHonoured);
}

/** The objects that only the real Traefik serves, and its own that users have edited. None if the cluster has a Traefik of its own, which moves like any application. */
export const objectsNeedingTraefik = (exported: ClusterExport): KubernetesObject[] =>
  hasBundledTraefik(exported)
    ? [
        ...serviceWithOwnAddress(exported),
        ...exported.resources.flatMap(({ type, objects }) => objects.filter((object) => needs(type, object))),
      ]
    : [];
