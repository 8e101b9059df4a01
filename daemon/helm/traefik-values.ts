// A HelmChartConfig for k3s's Traefik was written for some earlier chart. Chart 39 ignores the keys that have moved since, without a
// word: a site would lose its redirect to HTTPS, its certificates or the middlewares of its entry point.
import { parseDocument } from 'yaml';
import { type HelmChartSpec, staticChartPrefix } from '../apimachinery/balsa/helm-chart.ts';
import type { ValuesFile } from './values.ts';

type Values = Record<string, unknown>;

const mapOf = (value: unknown): Values =>
  typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Values) : {};

const withoutEmpty = (values: Values): Values | undefined => {
  const entries = Object.entries(values).filter(([, value]) => value !== undefined && value !== null);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
};

const mapValues = (values: unknown, change: (value: Values) => Values | undefined): Values | undefined =>
  withoutEmpty(Object.fromEntries(Object.entries(mapOf(values)).map(([name, value]) => [name, change(mapOf(value))])));

function movedPortKeys({ redirectTo, redirections, middlewares, tls }: Values): Values | undefined {
  const { port: to, ...others } = typeof redirectTo === 'string' ? { port: redirectTo } : mapOf(redirectTo);
  const redirect = to ? { entryPoint: { to, scheme: 'https', ...others } } : undefined;
  return withoutEmpty({ http: withoutEmpty({ redirections: redirections ?? redirect, middlewares, tls }) });
}

/** Moved keys go before `file`, so that those in their new place win. Keys whose own value must change go after it. */
function around(file: ValuesFile): ValuesFile[] {
  // helm reads YAML 1.1, and reports what cannot be read.
  const document = parseDocument(file.content.toString(), { version: '1.1', uniqueKeys: false });
  if (document.errors.length > 0) return [file];
  const { ports, certResolvers, globalArguments, additionalArguments } = mapOf(document.toJS());
  const before = withoutEmpty({
    ports: mapValues(ports, movedPortKeys),
    certificatesResolvers: mapValues(certResolvers, (acme) => ({ acme })),
  });
  const after = withoutEmpty({
    ports: mapValues(ports, ({ expose }) =>
      typeof expose === 'boolean' ? { expose: { default: expose } } : undefined,
    ),
    additionalArguments: Array.isArray(globalArguments)
      ? [globalArguments, additionalArguments ?? []].flat()
      : undefined,
  });
  const fileOf = (suffix: string, values: Values | undefined): ValuesFile[] =>
    values ? [{ ...file, name: `${file.name}.${suffix}`, content: JSON.stringify(values) }] : [];
  return [...fileOf('moved', before), file, ...fileOf('changed', after)];
}

/** Adds the values in the form that k3s's Traefik chart 39 and later reads. Any other chart gets `files` as they are. */
export function withMovedTraefikValues(
  { chart, chartContent }: HelmChartSpec,
  files: readonly ValuesFile[],
): readonly ValuesFile[] {
  const prefix = `${staticChartPrefix}charts/traefik-`;
  const isAffected =
    !chartContent && chart?.startsWith(prefix) && Number.parseInt(chart.slice(prefix.length), 10) >= 39;
  return isAffected ? files.flatMap(around) : files;
}
