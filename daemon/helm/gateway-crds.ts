// k3s's chart of Traefik's CRDs has those of Gateway API too, which the cluster may have from elsewhere and in a newer version.

import { releaseNameAnnotation } from '../apimachinery/balsa/helm-chart.ts';
import { traefikCrdKey } from '../apimachinery/balsa/traefik.ts';
import { gatewayGroup } from '../apimachinery/gateway-api.ts';
import { customresourcedefinitions } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { ChartEdit } from './helm-process.ts';
import { type Release, type Revision, readRecord } from './release-history.ts';

const defines = (text: string, crd: string): boolean => text.includes(`\n  name: ${crd}\n`);

/** Returns the edit that keeps the release's chart from overwriting somebody else's CRDs, if it needs one. */
export async function withoutForeignGatewayCrds(
  client: ApiClient,
  release: Release,
  history: readonly Revision[],
): Promise<ChartEdit | undefined> {
  if (release.name !== traefikCrdKey.name) return undefined;
  const { items } = await client.list(customresourcedefinitions, { metadataOnly: true });
  const deployed = history.find(({ status }) => status === 'deployed');
  const { manifest = '' } = deployed ? await readRecord(client, release, deployed) : {};
  const foreign = items
    .filter(({ metadata }) => metadata.annotations?.[releaseNameAnnotation] !== release.name)
    .map(({ metadata }) => metadata.name ?? '')
    // An upgrade deletes what leaves the chart.
    .filter((name) => name.endsWith(`.${gatewayGroup}`) && !defines(manifest, name));
  if (foreign.length === 0) return undefined;
  return {
    file: 'templates/gateway-standard-install.yaml',
    change: (text) =>
      text
        .split(/^---$/m)
        .filter((document) => !foreign.some((name) => defines(document, name)))
        .join('---'),
  };
}
