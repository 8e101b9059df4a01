// Takes over a release that another cluster's controller deployed, without running helm: an upgrade would run hooks, and could fetch a newer chart.
import { adoptRevisionAnnotation, type HelmChart } from '../apimachinery/balsa/helm-chart.ts';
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
  const named = metadata.annotations?.[adoptRevisionAnnotation];
  if (latest?.status !== 'deployed' || latest.owner !== undefined || latest.isUntrusted) return history;
  if (named !== `${latest.number}/${metadata.generation ?? 0}`) return history;
  const labels = ownLabels(metadata.namespace, hash, latest.number);
  const patch = { metadata: { resourceVersion: latest.resourceVersion, labels } };
  await client.patch(storageOf(release), { namespace: release.namespace, name: latest.objectName }, patch, {
    type: 'merge',
  });
  return readHistory(client, release);
}
