// The HelmCharts that wait for an administrator's review after the import.
import {
  type HelmChart,
  helmcharts,
  unmanagedAnnotation,
  untrustedLabel,
} from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import type { KubernetesObject } from '../../../daemon/apimachinery/resource.ts';
import { objectsOf } from '../export-file.ts';
import { helmInputTenants, latestRecordOf, valuesSecretsOf } from '../helm-inputs.ts';
import { describeObject, type Rule, type Survey } from './finding.ts';

function writableByTenants(
  { exported, moving }: Survey,
  inputsOf: (chart: HelmChart) => (KubernetesObject | undefined)[],
): string[] {
  const tenantOf = helmInputTenants(exported);
  return objectsOf(moving, helmcharts)
    .flatMap(inputsOf)
    .flatMap((input) => (input && tenantOf(input) ? `${describeObject(input)}: ${tenantOf(input)}` : []));
}

export const helmRules: readonly Rule[] = [
  {
    id: 'untrusted-helm-input',
    severity: 'attention',
    what: 'Users who are no administrators could write these release records and values. Their applications run, but their HelmCharts wait for your approval',
    wayOut: `after the import, review each, a record with helm get all, and remove its label ${untrustedLabel}`,
    find: (survey) =>
      writableByTenants(survey, (chart) => [
        latestRecordOf(chart, survey.moving),
        ...valuesSecretsOf(chart, survey.moving),
      ]),
  },
  {
    id: 'untrusted-helm-chart',
    severity: 'attention',
    what: 'Users who are no administrators could write these HelmCharts or their HelmChartConfigs. A chart is installed with all rights, so Balsa leaves them alone',
    wayOut: `after the import, review each, and remove its annotation ${unmanagedAnnotation}`,
    find: (survey) => writableByTenants(survey, (chart) => [chart]),
  },
];
