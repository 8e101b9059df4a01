/** Helm's records of its releases, as the checks read them. */
import { gunzipSync } from 'node:zlib';
import { releaseNameAnnotation } from '../../daemon/apimachinery/balsa/helm-chart.ts';
import { parseLabelSelector } from '../../daemon/apimachinery/label-selector.ts';
import { readManifests } from '../../daemon/apimachinery/manifests.ts';
import type { KubernetesObject, Resource } from '../../daemon/apimachinery/resource.ts';
import type { ConfigMap } from '../../daemon/apimachinery/types/core-v1.ts';
import { configmaps, secrets } from '../../daemon/apimachinery/types/resources.ts';
import type { Facts, ReadOptions } from './facts.ts';

const maxRecordBytes = 64 << 20;

/** The newest revision of a release. No server has this kind: it stands for the release in a walk. */
export interface Release extends KubernetesObject {
  readonly metadata: { readonly name: string; readonly namespace: string; readonly creationTimestamp?: string };
  readonly revision: number;
  readonly status: string;
  readonly description: string;
  /** When the revision was last written. */
  readonly time: string | undefined;
  readonly manifests: readonly KubernetesObject[];
  readonly hooks: readonly KubernetesObject[];
}

interface StoredRecord {
  readonly info?: { readonly description?: string; readonly first_deployed?: string; readonly last_deployed?: string };
  readonly manifest?: string;
  readonly hooks?: readonly { readonly manifest?: string; readonly events?: readonly string[] }[];
}

type Stored = Pick<ConfigMap, 'kind' | 'metadata' | 'data'>;

const decoded = new WeakMap<Stored, Release>();

function decode(stored: Stored): Release {
  const { name: objectName = '', namespace = '', labels = {} } = stored.metadata;
  const text = Buffer.from(stored.data?.['release'] ?? '', stored.kind === 'Secret' ? 'base64' : 'utf8').toString();
  const record = JSON.parse(
    gunzipSync(Buffer.from(text, 'base64'), { maxOutputLength: maxRecordBytes }).toString(),
  ) as StoredRecord;
  // Helm has applied the last of two equal keys too.
  const objectsOf = (manifest = ''): KubernetesObject[] => readManifests(manifest, objectName, () => {});
  return {
    ...{
      apiVersion: 'helm.sh/v3',
      kind: 'Release',
      metadata: { name: labels['name'] ?? '', namespace, creationTimestamp: record.info?.first_deployed },
    },
    revision: Number(labels['version']),
    status: labels['status'] ?? 'unknown',
    description: record.info?.description ?? '',
    time: record.info?.last_deployed,
    manifests: objectsOf(record.manifest),
    hooks: (record.hooks ?? [])
      .filter(({ events }) => !events?.includes('test'))
      .flatMap(({ manifest }) => objectsOf(manifest)),
  };
}

/** Null: there is no such release. Throws if its record cannot be decoded. */
export function releaseNamed(
  namespace: string,
  name: string,
  facts: Facts,
  options?: ReadOptions,
): Release | null | undefined {
  if (!/^[a-z\d]([a-z\d.-]{0,61}[a-z\d])?$/.test(name)) return null;
  const labels = parseLabelSelector(`owner=helm,name=${name},status!=superseded`);
  for (const resource of [secrets, configmaps] as readonly Resource<Stored>[]) {
    const records = facts.list(resource, { namespace, labels, ...options });
    if (records === undefined) return undefined;
    const revisionOf = ({ metadata }: Stored): number => Number(metadata.labels?.['version']);
    const [newest] = records.toSorted((a, b) => revisionOf(b) - revisionOf(a));
    if (newest === undefined) continue;
    if (!decoded.has(newest)) decoded.set(newest, decode(newest));
    return decoded.get(newest);
  }
  return null;
}

/** The release that an object belongs to, if it can be read. It only adds evidence, so a broken record is as good as none. */
export function releaseOf({ metadata }: KubernetesObject, facts: Facts): Release | undefined {
  const { [releaseNameAnnotation]: name, 'meta.helm.sh/release-namespace': namespace } = metadata?.annotations ?? {};
  if (name === undefined || namespace === undefined) return undefined;
  try {
    return releaseNamed(namespace, name, facts, { quiet: true }) ?? undefined;
  } catch (error) {
    facts.skip({ what: `the Helm release ${name}`, reason: (error as Error).message, forbidden: false }, false);
    return undefined;
  }
}

export function manifestInRelease(
  object: KubernetesObject,
  facts: Facts,
): { release: string; manifest: KubernetesObject } | undefined {
  const release = releaseOf(object, facts);
  const manifest = release?.manifests.find(
    ({ kind, metadata }) => kind === object.kind && metadata?.name === object.metadata?.name,
  );
  return release && manifest && { release: release.metadata.name, manifest };
}
