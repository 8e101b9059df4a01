// The entries that Balsa writes into the metadata of a HelmChart that it manages.
import { unlessNotFound } from '../apimachinery/api-error.ts';
import {
  type HelmChart,
  helmControllerName,
  helmcharts,
  isManagedByBalsa,
  k3sFinalizer,
  managedByAnnotation,
  unmanagedAnnotation,
} from '../apimachinery/balsa/helm-chart.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import type { ApiClient } from '../client/api-client.ts';

const finalizer = 'helm.balsa.io/uninstall';
/** Has the inputs that were last deployed, which tell an uninstalled release from one that is due. */
const deployedAnnotation = 'helm.balsa.io/deployed';
/** Has the `FailedRuns` since then. */
export const failedAnnotation = 'helm.balsa.io/failed';

/** These values are annotations, because another helm-controller's CRD would prune them from the status. */
const annotationOf = {
  /** Where the release is, whatever the spec says since. */
  namespace: 'helm.balsa.io/release-namespace',
  driver: 'helm.balsa.io/release-driver',
  /** The uids of the CRDs, which tell a deleted object from one that went with its CRD. */
  chartCrd: 'helm.balsa.io/chart-crd',
  /** This annotation is set only while there is a HelmChartConfig. */
  configCrd: 'helm.balsa.io/config-crd',
} as const;

type Claim = Record<keyof typeof annotationOf, string | undefined>;

export const claimed = (chart: HelmChart, field: keyof Claim): string | undefined =>
  chart.metadata.annotations?.[annotationOf[field]];

export const hasFinalizer = (chart: HelmChart): boolean => chart.metadata.finalizers?.includes(finalizer) ?? false;

/** Returns why Balsa leaves this chart alone, if it does. */
export function whyLeftAlone(chart: HelmChart, crd: KubernetesObject | undefined): string | undefined {
  const { annotations = {} } = chart.metadata;
  if (unmanagedAnnotation in annotations) return `left alone: it has the annotation ${unmanagedAnnotation}`;
  const manager = annotations[managedByAnnotation];
  if (isManagedByBalsa(manager === undefined ? crd : chart)) return undefined;
  return `left to ${manager ?? 'the controller that brought the CRD'}; the annotation ${managedByAnnotation}=${helmControllerName} hands it to Balsa`;
}

function patchMetadata(client: ApiClient, { metadata }: HelmChart, change: object): Promise<HelmChart> {
  return client.patch(
    helmcharts,
    metadata,
    { metadata: { resourceVersion: metadata.resourceVersion, ...change } },
    { type: 'merge' },
  );
}

export async function claim(client: ApiClient, chart: HelmChart, wanted: Claim): Promise<HelmChart> {
  const fields = Object.keys(annotationOf) as (keyof Claim)[];
  if (
    hasFinalizer(chart) &&
    isManagedByBalsa(chart) &&
    fields.every((field) => claimed(chart, field) === wanted[field])
  )
    return chart;
  return patchMetadata(client, chart, {
    finalizers: [...new Set([...(chart.metadata.finalizers ?? []), finalizer])].filter((name) => name !== k3sFinalizer),
    annotations: {
      [managedByAnnotation]: helmControllerName,
      ...Object.fromEntries(fields.map((field) => [annotationOf[field], wanted[field] ?? null])),
    },
  });
}

export const wasDeployed = ({ metadata }: HelmChart, inputs: string): boolean =>
  metadata.annotations?.[deployedAnnotation] === inputs;

export async function recordDeployed(client: ApiClient, chart: HelmChart, inputs: string): Promise<void> {
  if (wasDeployed(chart, inputs) && chart.metadata.annotations?.[failedAnnotation] === undefined) return;
  const metadata = { uid: chart.metadata.uid, annotations: { [deployedAnnotation]: inputs, [failedAnnotation]: null } };
  await client.patch(helmcharts, chart.metadata, { metadata }, { type: 'merge' });
}

/** Lets the chart be deleted, or taken by another controller. Its release stays. */
export async function dropClaim(client: ApiClient, chart: HelmChart): Promise<void> {
  if (!hasFinalizer(chart)) return;
  await unlessNotFound(
    patchMetadata(client, chart, {
      finalizers: chart.metadata.finalizers?.filter((name) => name !== finalizer),
      ...(isManagedByBalsa(chart) && { annotations: { [managedByAnnotation]: null } }),
    }),
  );
}

/** Gives up managing all HelmCharts, for `--disable helm`. */
export async function withdrawFromHelmCharts(client: ApiClient): Promise<void> {
  const charts = await unlessNotFound(client.list(helmcharts));
  for (const chart of charts?.items ?? []) await dropClaim(client, chart);
}
