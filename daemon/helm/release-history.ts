// Helm's own records of a release: a Secret or ConfigMap for each revision.
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import type { HelmChart } from '../apimachinery/balsa/helm-chart.ts';
import type { Resource } from '../apimachinery/resource.ts';
import type { ConfigMap, Secret } from '../apimachinery/types/core-v1.ts';
import { configmaps, secrets } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { isUntrusted, UntrustedInputError } from './untrusted-input.ts';

export interface Release {
  readonly name: string;
  readonly namespace: string;
  readonly driver: string;
}

export interface Revision {
  readonly objectName: string;
  readonly resourceVersion: string | undefined;
  readonly number: number;
  readonly status: string;
  readonly changedAt: number;
  /** The namespace of the HelmChart that the release belongs to. */
  readonly owner: string | undefined;
  /** The hash of the chart's source and values. */
  readonly hash: string | undefined;
  /** False for a user's own `helm upgrade` or `helm rollback`, which inherit the labels. */
  readonly isOurs: boolean;
  readonly wasInterrupted: boolean;
  /** A user who is no cluster-admin has written the record, so none of the other fields can be relied on. */
  readonly isUntrusted: boolean;
}

/** The record that helm stores for a revision, and prints for a dry run. */
export interface ReleaseRecord {
  info?: { readonly status?: string; readonly description?: string };
  readonly apply_method?: string;
  readonly manifest?: string;
  readonly hooks?: readonly {
    manifest?: string;
    events?: string[];
    delete_policies?: string[];
    last_run?: { phase?: string };
  }[];
}

export const releaseOf = ({ metadata, spec }: HelmChart): Release => ({
  name: metadata.name,
  namespace: spec?.targetNamespace || metadata.namespace,
  driver: spec?.driver ?? 'secret',
});

const prefix = 'helm.balsa.io';
export const maxRecordBytes = 64 << 20;

export const storageOf = ({ driver }: Pick<Release, 'driver'>): Resource<Secret | ConfigMap> =>
  driver === 'configmap' ? configmaps : secrets;

/** The labels of a revision that Balsa has deployed. */
export const ownLabels = (owner: string, hash: string, revision: number): Record<string, string> => ({
  [`${prefix}/owner`]: owner,
  [`${prefix}/hash`]: hash,
  [`${prefix}/revision`]: String(revision),
});

export const labelsArgument = (owner: string, hash: string, revision: number): string =>
  `--labels=${Object.entries(ownLabels(owner, hash, revision))
    .map((pair) => pair.join('='))
    .join()}`;

/** Newest first. Leaves out the untrusted records that helm can do without: all but the latest and the deployed ones. */
export async function readHistory(client: ApiClient, release: Release): Promise<Revision[]> {
  const labelSelector = `owner=helm,name=${release.name}`;
  const { items } = await client.list(storageOf(release), {
    namespace: release.namespace,
    labelSelector,
    metadataOnly: true,
  });
  return items
    .map(({ metadata, metadata: { name = '', resourceVersion, creationTimestamp, labels = {} } }) => ({
      objectName: name,
      resourceVersion,
      number: Number(labels['version']) || 0,
      status: labels['status'] ?? 'unknown',
      changedAt: Number(labels['modifiedAt']) * 1000 || Date.parse(creationTimestamp ?? ''),
      owner: labels[`${prefix}/owner`],
      hash: labels[`${prefix}/hash`],
      isOurs: !isUntrusted(metadata) && labels[`${prefix}/revision`] === labels['version'],
      wasInterrupted: labels[`${prefix}/interrupted`] === labels['version'],
      isUntrusted: isUntrusted(metadata),
    }))
    .sort((a, b) => b.number - a.number)
    .filter((revision, index) => !revision.isUntrusted || index === 0 || revision.status === 'deployed');
}

const untrustedRecord = (release: Release, name: string, resourceVersion = ''): UntrustedInputError =>
  new UntrustedInputError(
    {
      namespace: release.namespace,
      name,
      resourceVersion,
      kind: storageOf(release).kind,
      role: 'a record of the release',
    },
    "delete the release's records, which leaves its objects as they are",
  );

/** Throws if an upgrade or an uninstall would start from an untrusted record. The API server hides such records from helm. */
export function refuseUntrusted(release: Release, history: readonly Revision[]): void {
  const revision = history.find((one) => one.isUntrusted);
  if (revision !== undefined) throw untrustedRecord(release, revision.objectName, revision.resourceVersion);
}

export const ownerOf = (history: readonly Revision[]): string | undefined => history.find(({ owner }) => owner)?.owner;

const encodingOf = ({ driver }: Release): BufferEncoding => (driver === 'configmap' ? 'utf8' : 'base64');

export async function readRecord(client: ApiClient, release: Release, revision: Revision): Promise<ReleaseRecord> {
  const key = { namespace: release.namespace, name: revision.objectName };
  const { metadata, data } = await client.get(storageOf(release), key);
  if (isUntrusted(metadata)) throw untrustedRecord(release, key.name, metadata.resourceVersion);
  const packed = Buffer.from(Buffer.from(data?.['release'] ?? '', encodingOf(release)).toString(), 'base64');
  return JSON.parse((await promisify(gunzip)(packed, { maxOutputLength: maxRecordBytes })).toString());
}

export const wasAppliedServerSide = async (client: ApiClient, release: Release, revision: Revision): Promise<boolean> =>
  (await readRecord(client, release, revision)).apply_method === 'ssa';

/** Sets a revision that a killed helm left pending to failed. helm refuses the release until then, and has no command for it. */
export async function markInterrupted(client: ApiClient, release: Release, revision: Revision): Promise<void> {
  const key = { namespace: release.namespace, name: revision.objectName };
  const record = await readRecord(client, release, revision);
  record.info = { ...record.info, status: 'failed', description: `Interrupted while ${revision.status}` };
  const repacked = (await promisify(gzip)(JSON.stringify(record))).toString('base64');
  const labels = { status: 'failed', [`${prefix}/interrupted`]: String(revision.number) };
  const patch = {
    metadata: { resourceVersion: revision.resourceVersion, labels },
    data: { release: Buffer.from(repacked).toString(encodingOf(release)) },
  };
  await client.patch(storageOf(release), key, patch, { type: 'merge' });
}

/** Unlike `helm upgrade`, `helm install` does not limit the history, which would grow with each retry. */
export async function pruneFailedInstalls(
  client: ApiClient,
  release: Release,
  history: readonly Revision[],
): Promise<void> {
  for (const { objectName: name, resourceVersion, isOurs, status } of history.slice(2))
    if (isOurs && status === 'failed')
      await client.delete(
        storageOf(release),
        { namespace: release.namespace, name },
        { preconditions: { resourceVersion } },
      );
}
