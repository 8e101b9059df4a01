// Takes over a release that another cluster's controller deployed, without running helm: an upgrade would run hooks, and could fetch a newer chart.
import { adoptRevisionAnnotation, type HelmChart, helmcharts } from '../apimachinery/balsa/helm-chart.ts';
import type { ApiClient } from '../client/api-client.ts';
import { ownLabels, type Release, type Revision, readHistory, storageOf } from './release-history.ts';

/** Returns the release's history, in which a revision that the HelmChart's annotation names counts as deployed with `hash`. */
export async function readAdoptedHistory(
  client: ApiClient,
  { metadata }: HelmChart,
  release: Release,
  hash: string,
): Promise<Revision[]> {
  const history = await readHistory(client, release);
  const [latest] = history;
  if (latest?.status !== 'deployed' || latest.owner !== undefined) return history;

  const [revision, generation, importedHash] = metadata.annotations?.[adoptRevisionAnnotation]?.split('/') ?? [];
  if (revision !== String(latest.number) || generation !== String(metadata.generation ?? 0)) return history;

  if (latest.isUntrusted) {
    // The approval can take days. Values that change until then must not count as deployed, so today's hash is kept.
    const annotations = { [adoptRevisionAnnotation]: `${revision}/${generation}/${hash}` };
    if (importedHash === undefined)
      await client.patch(helmcharts, metadata, { metadata: { uid: metadata.uid, annotations } }, { type: 'merge' });
    return history;
  }

  const labels = ownLabels(metadata.namespace, importedHash ?? hash, latest.number);
  const patch = { metadata: { resourceVersion: latest.resourceVersion, labels } };
  await client.patch(storageOf(release), { namespace: release.namespace, name: latest.objectName }, patch, {
    type: 'merge',
  });
  return readHistory(client, release);
}
