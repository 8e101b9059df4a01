import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import type { SourceCluster } from './cluster.ts';
import * as k3s from './layout.ts';
import { gvkOf, inObjectSet } from './object-set.ts';

/** What k3s replaces in the manifests that it brings. */
export const templateValues: Readonly<Record<string, string>> = {
  CLUSTER_DNS: k3s.clusterDns,
  CLUSTER_DNS_LIST: `[${k3s.clusterDns}]`,
  CLUSTER_DNS_IPFAMILYPOLICY: 'SingleStack',
  CLUSTER_DOMAIN: k3s.clusterDomain,
  DEFAULT_LOCAL_STORAGE_PATH: k3s.storageDir,
  SYSTEM_DEFAULT_REGISTRY: '',
  SYSTEM_DEFAULT_REGISTRY_RAW: '',
  PREFERRED_ADDRESS_TYPES: 'InternalIP,ExternalIP,Hostname',
};

function crd(group: string, kind: string, scope = 'Namespaced'): object {
  const plural = `${kind.toLowerCase()}s`;
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  const versions = [{ name: 'v1', served: true, storage: true, schema, subresources: { status: {} } }];
  return {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: `${plural}.${group}` },
    spec: { group, scope, names: { kind, plural }, versions },
  };
}

/** Creates what k3s makes by itself, outside its manifests. */
export async function createOwnObjects(cluster: SourceCluster): Promise<void> {
  const core = (kind: string, name: string, fields = {}, metadata = {}) => ({
    apiVersion: 'v1',
    kind,
    metadata: { name, namespace: 'kube-system', ...metadata },
    ...fields,
  });
  const pem = (name: string) => readFileSync(`${k3s.tlsDir}/${name}`, 'utf8');
  await cluster.apply('k3s', [
    crd('k3s.cattle.io', 'Addon'),
    crd('k3s.cattle.io', 'ETCDSnapshotFile', 'Cluster'),
    crd('helm.cattle.io', 'HelmChart'),
    crd('helm.cattle.io', 'HelmChartConfig'),
    core('ServiceAccount', 'svclb'),
    core('ConfigMap', 'cluster-dns', { data: { clusterDNS: k3s.clusterDns, clusterDomain: k3s.clusterDomain } }),
    core('Secret', `${cluster.host.name}.node-password.k3s`, {
      type: 'k3s.cattle.io/node-password',
      immutable: true,
      stringData: { hash: 'stand-in' },
    }),
    core(
      'Secret',
      'k3s-serving',
      { type: 'kubernetes.io/tls', stringData: { 'tls.crt': pem('serving.crt'), 'tls.key': pem('serving.key') } },
      { annotations: { 'listener.cattle.io/cn-localhost': 'localhost' } },
    ),
  ]);
  await cluster.kubectl(['wait', '--for=condition=Established', '--timeout=300s', 'crds', '--all']);
}

/** Applies the manifests directory as k3s's deploy controller does: each file is an Addon, which marks its objects. */
export async function deployAddons(cluster: SourceCluster): Promise<void> {
  const files = readdirSync(k3s.manifestsDir, { recursive: true, encoding: 'utf8' });
  const applied = files
    .filter((file) => /\.(ya?ml|json)$/.test(file))
    .sort()
    .flatMap((file) => {
      const source = join(k3s.manifestsDir, file);
      const text = readFileSync(source, 'utf8');
      const objects = parseAllDocuments(text).flatMap((document) => document.toJS() ?? []);
      const annotations = { 'addon.k3s.cattle.io/gvks': [...new Set(objects.map(gvkOf))].join(';') };
      const addon = {
        apiVersion: 'k3s.cattle.io/v1',
        kind: 'Addon',
        metadata: { name: basename(file).split('.')[0], namespace: 'kube-system', annotations },
        spec: { source, checksum: createHash('sha256').update(text).digest('hex') },
      };
      return [addon, ...inObjectSet(addon, objects)];
    });
  await cluster.apply(`deploy@${cluster.host.name}`, applied);
}
