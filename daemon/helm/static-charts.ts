// The charts that a k3s server serves itself, below https://%{KUBERNETES_API}%/static/.
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { staticChartPrefix } from '../apimachinery/balsa/helm-chart.ts';

/** k3s publishes the charts that it bundles. */
const published = /^charts\/(traefik|traefik-crd|gateway-api-crd)-\d[\w.+-]*\.tgz$/;
const publishedUrl = 'https://k3s.io/k3s-charts/assets';

export type StaticChart = { readonly archive: Buffer } | { readonly url: string; readonly remedy: string };

/** Returns the archive from the first of `directories` that has it, or else `copy`, or else where k3s publishes it. */
export async function findStaticChart(
  chart: string,
  directories: readonly string[],
  copy?: Buffer,
): Promise<StaticChart> {
  const name = chart.slice(staticChartPrefix.length).replaceAll(/%2B/gi, '+');
  if (!chart.startsWith(staticChartPrefix) || name.split('/').includes('..'))
    throw new Error(`spec.chart: only files below ${staticChartPrefix} can be named so`);
  const paths = directories.map((directory) => join(directory, name));
  const path = paths.find((one) => existsSync(one));
  if (path !== undefined) return { archive: await readFile(path) };
  if (copy !== undefined) return { archive: copy };
  const remedy = `put the archive at ${paths[0] ?? `static/${name}`} on every server`;
  const [, folder] = published.exec(name) ?? [];
  if (folder === undefined) throw new Error(`spec.chart: no such file; ${remedy}, or into spec.chartContent`);
  return { url: `${publishedUrl}/${folder}/${name.slice('charts/'.length)}`, remedy: `without internet, ${remedy}` };
}
