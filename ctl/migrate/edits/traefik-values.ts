// Detects whether a user has edited k3s's manifest traefik.yaml. k3s applies the edited file under its own field
// manager, so the edit can be found only by comparing the HelmChart with the values that k3s ships.
import { parseDocument } from 'yaml';
import { type HelmChart, staticChartPrefix } from '../../../daemon/apimachinery/balsa/helm-chart.ts';
import { isObject } from '../../../daemon/apimachinery/json-value.ts';

/** The values that releases of k3s have shipped, as `<path>=<value>`. */
const shipped = [
  /^(deployment\.)?podAnnotations\.prometheus\.io\/(port=8082|scrape=true)$/,
  /^(rbac|ports\.websecure\.tls|providers\.kubernetesIngress\.publishedService)\.enabled=true$/,
  /^(priorityClassName=system-cluster-critical|service\.(spec\.)?ipFamilyPolicy=PreferDualStack)$/,
  /^(image\.(name|repository)=.*rancher\/.*|(image\.(tag|registry)|global\.systemDefaultRegistry)=.*)$/,
  /^tolerations\.(key=(CriticalAddonsOnly|node-role\.kubernetes\.io\/(control-plane|master))|operator=Exists|effect=NoSchedule)$/,
];

function settingsOf(value: unknown, path: readonly string[] = []): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => settingsOf(item, path));
  if (isObject(value)) return Object.entries(value).flatMap(([key, item]) => settingsOf(item, [...path, key]));
  return path.length === 0 ? [] : [`${path.join('.')}=${value}`];
}

export function hasEditedValues({ spec = {} }: HelmChart): boolean {
  const content = parseDocument(spec.valuesContent ?? '');
  const isOtherChart =
    spec.chart?.startsWith(staticChartPrefix) === false || spec.repo || spec.version || spec.chartContent;
  const isElsewhere = (spec.targetNamespace ?? 'kube-system') !== 'kube-system';
  if (content.errors.length > 0 || isOtherChart || isElsewhere || spec.valuesSecrets?.length) return true;
  const settings = settingsOf([content.toJS(), spec.set, (spec as { values?: unknown }).values]);
  return settings.some((setting) => !shipped.some((form) => form.test(setting)));
}
