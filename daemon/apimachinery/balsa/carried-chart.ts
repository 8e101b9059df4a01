// If a HelmChart's `spec.chart` names a chart archive that k3s served, `balsactl migrate import` copies
// the archive into `spec.chartContent`. Content that a user sets there overrides `spec.chart`, but this
// copy is used only until `spec.chart` changes.
import { createHash } from 'node:crypto';
import type { HelmChart } from './helm-chart.ts';

/**
 * `balsactl migrate import` sets this annotation when it copies a chart archive into `spec.chartContent`. The value is
 * the SHA-256 of that content, a space, and the value of `spec.chart` at that time.
 */
export const carriedChartAnnotation = 'helm.balsa.io/carried-chart';

export const carriedChartMark = (content: string, chart = ''): string =>
  `${createHash('sha256').update(content).digest('hex')} ${chart}`;

/**
 * Whether `spec.chartContent` holds the chart archive that `balsactl migrate import` put there, and not
 * content that the user has set.
 */
export const hasCarriedContent = ({ metadata, spec }: HelmChart): boolean =>
  metadata.annotations?.[carriedChartAnnotation]?.startsWith(carriedChartMark(spec?.chartContent ?? '')) ?? false;

/**
 * Returns the chart archive that `balsactl migrate import` copied into `spec.chartContent`. Returns undefined if there
 * is no such copy, or if `spec.chart` or `spec.chartContent` has changed since the import.
 */
export function carriedContentOf({ metadata, spec: { chart, chartContent = '' } = {} }: HelmChart): string | undefined {
  const mark = metadata.annotations?.[carriedChartAnnotation];
  return mark !== undefined && mark === carriedChartMark(chartContent, chart) ? chartContent : undefined;
}
