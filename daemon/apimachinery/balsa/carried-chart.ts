// An import puts an archive that k3s served into `spec.chartContent`. Unlike a user's content, that copy does not override `spec.chart`.
import { createHash } from 'node:crypto';
import type { HelmChart } from './helm-chart.ts';

/** Set by an import: the SHA-256 of the `spec.chartContent` that it added, a space, and the `spec.chart` that this is a copy of. */
export const carriedChartAnnotation = 'helm.balsa.io/carried-chart';

export const carriedChartMark = (content: string, chart = ''): string =>
  `${createHash('sha256').update(content).digest('hex')} ${chart}`;

/** Whether `spec.chartContent` is the import's, and not the user's. */
export const hasCarriedContent = ({ metadata, spec }: HelmChart): boolean =>
  metadata.annotations?.[carriedChartAnnotation]?.startsWith(carriedChartMark(spec?.chartContent ?? '')) ?? false;

/** The import's copy, while `spec.chart` names its original. */
export function carriedContentOf({ metadata, spec: { chart, chartContent = '' } = {} }: HelmChart): string | undefined {
  const mark = metadata.annotations?.[carriedChartAnnotation];
  return mark !== undefined && mark === carriedChartMark(chartContent, chart) ? chartContent : undefined;
}
