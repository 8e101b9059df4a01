// Exports with objects in the shapes that k3s gives them.
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import { distributionOf, settingsOf } from '../export/settings.ts';
import type { ClusterExport } from '../export-file.ts';

/** `key`: `<namespace>/<name>`, or the name. */
export function object(apiVersion: string, kind: string, key: string, fields: object = {}): KubernetesObject {
  const [name = '', namespace] = key.split('/').reverse();
  const { metadata } = fields as KubernetesObject;
  return {
    apiVersion,
    kind,
    ...fields,
    metadata: { name, ...(namespace && { namespace }), uid: `${kind}-${key}`, ...metadata },
  };
}

export const fromAddon = (name: string) => ({
  annotations: {
    'objectset.rio.cattle.io/owner-gvk': 'k3s.cattle.io/v1, Kind=Addon',
    'objectset.rio.cattle.io/owner-name': name,
  },
});

export const fromRelease = (name: string) => ({
  annotations: { 'meta.helm.sh/release-name': name, 'meta.helm.sh/release-namespace': 'kube-system' },
});

export const ownedBy = ({ apiVersion, kind, metadata }: KubernetesObject) => ({
  ownerReferences: [{ apiVersion, kind, name: metadata?.name, uid: metadata?.uid, controller: true }],
});

export const crd = (name: string, metadata = {}) =>
  object('apiextensions.k8s.io/v1', 'CustomResourceDefinition', name, {
    metadata,
    spec: { group: name.replace(/^\w+\./, ''), versions: [] },
  });

export function exportOf(objects: KubernetesObject[], version = 'v1.34.3+k3s1'): ClusterExport {
  const kinds = [...new Set(objects.map(({ kind }) => kind ?? ''))];
  const resources = kinds.map((kind) => {
    const ofKind = objects.filter((one) => one.kind === kind);
    const [version = '', group = ''] = (ofKind[0]?.apiVersion ?? '').split('/').reverse();
    const resource =
      kind === 'Endpoints' ? 'endpoints' : `${kind.toLowerCase().replace(/s$/, 'se').replace(/cy$/, 'cie')}s`;
    return {
      type: { group, version, resource, kind, namespaced: ofKind[0]?.metadata?.namespace !== undefined },
      objects: ofKind,
    };
  });
  const distribution = distributionOf({ resources }, version);
  const source = {
    distribution,
    version,
    server: 'https://127.0.0.1:6443',
    clusterUid: 'old',
    exportedAt: '2026-01-01T00:00:00Z',
  };
  return { source, settings: settingsOf({ resources }, distribution), charts: {}, resources };
}
