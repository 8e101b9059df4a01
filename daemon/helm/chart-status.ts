import {
  type HelmChart,
  type HelmChartSpec,
  helmcharts,
  redeployAnnotation,
} from '../apimachinery/balsa/helm-chart.ts';
import { findCondition, withCondition } from '../apimachinery/conditions.ts';
import { equalJson } from '../apimachinery/json-value.ts';
import type { ApiClient } from '../client/api-client.ts';
import { own } from '../lib/own-keys.ts';

/** The reasons of a HelmChart's conditions. Only `Deployed` is Ready. */
const states = {
  Installing: { isFailed: false, needsUser: false },
  Deployed: { isFailed: false, needsUser: false },
  ReleaseChanged: { isFailed: false, needsUser: true },
  ReleaseMissing: { isFailed: false, needsUser: true },
  UpgradeBlocked: { isFailed: true, needsUser: true },
  UntrustedInput: { isFailed: true, needsUser: true },
  InstallFailed: { isFailed: true, needsUser: true },
  UninstallFailed: { isFailed: true, needsUser: true },
};
export type ChartState = keyof typeof states;

/** Returns the message of a HelmChart that needs its user. */
export function problemOf({ status }: HelmChart): string | undefined {
  const { reason = '', message } = findCondition(status?.conditions, 'Ready') ?? {};
  return own(states, reason)?.needsUser ? message : undefined;
}

/** Returns the command that a status message suggests for setting an annotation on the HelmChart. */
export const annotateCommand = ({ metadata }: HelmChart, annotation: string, value: string): string =>
  `kubectl -n ${metadata.namespace} annotate --overwrite helmchart ${metadata.name} ${annotation}=${value}`;

/** Returns the command that makes helm run again with the same chart and values. */
export function redeployCommand(chart: HelmChart): string {
  const next = (Number(chart.metadata.annotations?.[redeployAnnotation]) || 0) + 1;
  return annotateCommand(chart, redeployAnnotation, String(next));
}

const podFields = ['jobImage', 'podSecurityContext', 'securityContext'] as const;

function ignoredFields(spec: HelmChartSpec): string[] {
  const usesRepository = /^https?:/.test(spec.repo ?? '') && !spec.chart?.includes('://');
  return [
    ...podFields.map((field) => spec[field] && `${field}: helm runs on a server, not in a pod`),
    // A chart that 0.3.0 has imported has such a chartContent, without a mark.
    spec.chartContent &&
      spec.chart?.includes('%{KUBERNETES_API}%') &&
      'chart: chartContent overrides it, so remove that to change the chart',
    spec.failurePolicy === 'reinstall' &&
      'failurePolicy: a failed release is retried in place; to reinstall it, delete the HelmChart and create it again, which also deletes the claims of the release, with their data',
    spec.authSecret && !usesRepository && 'authSecret: it is for spec.repo; an OCI registry takes dockerRegistrySecret',
    spec.valuesSecrets?.some(({ keys }) => !keys?.length) && 'valuesSecrets: a Secret without keys is not read',
  ].filter((text): text is string => Boolean(text));
}

/** Writes the conditions, unless they are as wanted. `spec` includes the HelmChartConfig's overrides. */
export async function writeStatus(
  client: ApiClient,
  chart: HelmChart,
  spec: HelmChartSpec,
  reason: ChartState,
  message: string,
): Promise<HelmChart['status']> {
  const { uid, generation: observedGeneration } = chart.metadata;
  const ignored = ignoredFields(spec).join('. ');
  const wanted = [
    { type: 'Ready', status: reason === 'Deployed' ? 'True' : 'False', reason, message },
    { type: 'Failed', status: states[reason].isFailed ? 'True' : 'False', reason, message },
    ...(ignored ? [{ type: 'FieldsIgnored', status: 'True', reason: 'NotApplicable', message: ignored }] : []),
  ];
  const old = chart.status?.conditions ?? [];
  const conditions = wanted.map((condition) => ({
    ...withCondition(old, condition).find(({ type }) => type === condition.type),
    observedGeneration,
  }));
  if (equalJson(conditions, old)) return chart.status;
  const patch = { metadata: { uid }, status: { conditions } };
  return (await client.patch(helmcharts, chart.metadata, patch, { type: 'merge', subresource: 'status' })).status;
}
