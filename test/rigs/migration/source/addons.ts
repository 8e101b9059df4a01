import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import type { Server } from './controllers.ts';
import { writeWithDirectory } from './credentials.ts';
import * as k3s from './layout.ts';
import { applyObjects, gvkOf, inObjectSet } from './object-set.ts';

/** What k3s replaces in the manifests that it brings. */
const templateValues: Readonly<Record<string, string>> = {
  CLUSTER_DNS: k3s.clusterDns,
  CLUSTER_DNS_LIST: `[${k3s.clusterDns}]`,
  CLUSTER_DNS_IPFAMILYPOLICY: 'SingleStack',
  CLUSTER_DOMAIN: k3s.clusterDomain,
  DEFAULT_LOCAL_STORAGE_PATH: k3s.storageDir,
  SYSTEM_DEFAULT_REGISTRY: '',
  SYSTEM_DEFAULT_REGISTRY_RAW: '',
  PREFERRED_ADDRESS_TYPES: 'InternalIP,ExternalIP,Hostname',
};

const beside = (name: string): string => join(import.meta.dirname, name);

/** Returns the manifests below a directory, without those that `--disable` names. */
const manifestsIn = (directory: string, { disabled }: Server): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.(ya?ml|json)$/.test(file) && !disabled.includes(file.split(/[./]/)[0]))
    .sort();

export function stageManifests(server: Server, from = beside('manifests')): void {
  for (const file of manifestsIn(from, server)) {
    const text = readFileSync(join(from, file), 'utf8');
    writeWithDirectory(
      join(k3s.manifestsDir, file),
      text.replace(/%\{(\w+)\}%/g, (all, key) => templateValues[key] ?? all),
    );
  }
}

export async function stageCharts(server: Server): Promise<void> {
  mkdirSync(`${k3s.staticDir}/charts`, { recursive: true });
  const charts = readdirSync(beside('charts')).map((name) => beside(`charts/${name}`));
  await server.helm(['package', `--destination=${k3s.staticDir}/charts`, ...charts]);
}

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
export async function createOwnObjects(server: Server): Promise<void> {
  const core = (kind: string, name: string, fields = {}, metadata = {}) => ({
    apiVersion: 'v1',
    kind,
    metadata: { name, namespace: 'kube-system', ...metadata },
    ...fields,
  });
  const pem = (name: string) => readFileSync(`${k3s.tlsDir}/${name}`, 'utf8');
  await applyObjects(server.client, `k3s-supervisor@${server.name}`, [
    crd('k3s.cattle.io', 'Addon'),
    crd('k3s.cattle.io', 'ETCDSnapshotFile', 'Cluster'),
    crd('helm.cattle.io', 'HelmChart'),
    crd('helm.cattle.io', 'HelmChartConfig'),
    core('ServiceAccount', 'svclb'),
    core('ConfigMap', 'cluster-dns', { data: { clusterDNS: k3s.clusterDns, clusterDomain: k3s.clusterDomain } }),
    core(
      'Secret',
      'k3s-serving',
      {
        type: 'kubernetes.io/tls',
        stringData: { 'tls.crt': pem('serving-kube-apiserver.crt'), 'tls.key': pem('serving-kube-apiserver.key') },
      },
      { annotations: { 'listener.cattle.io/cn-localhost': 'localhost' } },
    ),
  ]);
}

/** Applies the manifests directory as k3s's deploy controller does: each file is an Addon, which marks its objects. */
export async function deployAddons(server: Server): Promise<void> {
  const failures: string[] = [];
  for (const file of manifestsIn(k3s.manifestsDir, server)) {
    const source = join(k3s.manifestsDir, file);
    const text = readFileSync(source, 'utf8');
    const checksum = createHash('sha256').update(text).digest('hex');
    if (server.applied.get(source) === checksum || existsSync(`${source}.skip`)) continue;
    const objects = parseAllDocuments(text)
      .flatMap((document) => document.toJS() ?? [])
      .flatMap((object) => object.items ?? object);
    const annotations = { 'addon.k3s.cattle.io/gvks': [...new Set(objects.map(gvkOf))].join(';') };
    const addon = {
      apiVersion: 'k3s.cattle.io/v1',
      kind: 'Addon',
      metadata: { name: basename(file).split('.')[0], namespace: 'kube-system', annotations },
      spec: { source, checksum },
    };
    await applyObjects(server.client, `deploy@${server.name}`, [addon, ...inObjectSet(addon, objects)]).then(
      () => server.applied.set(source, checksum),
      (error) => failures.push(`${file}: ${error.message}`),
    );
  }
  if (failures.length > 0) throw new Error(failures.join('\n'));
}
