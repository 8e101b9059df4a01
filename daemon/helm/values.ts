import type { HelmChartConfigSpec, HelmChartSpec } from '../apimachinery/balsa/helm-chart.ts';
import type { References } from './references.ts';

export interface ValuesFile {
  /** Names the field, because helm's errors quote it. */
  readonly name: string;
  readonly content: string | Buffer;
  readonly ignoreUpdates?: boolean | undefined;
}

/** The values of a HelmChart or a HelmChartConfig. Later files override earlier ones. */
export async function valuesFiles(
  kind: string,
  spec: HelmChartConfigSpec,
  references: References,
): Promise<ValuesFile[]> {
  const files: ValuesFile[] = [];
  if (spec.valuesContent) files.push({ name: `${kind}.valuesContent`, content: spec.valuesContent });
  if (spec.values) files.push({ name: `${kind}.values`, content: JSON.stringify(spec.values) });
  for (const [index, { name, keys = [], ignoreUpdates }] of (spec.valuesSecrets ?? []).entries()) {
    if (keys.length === 0) continue;
    const field = `${kind}.valuesSecrets[${index}]`;
    const data = await references.secret(field, name, ignoreUpdates);
    for (const [position, key] of keys.entries()) {
      const content = data.get(key);
      if (content !== undefined) files.push({ name: `${field}.keys[${position}]`, content, ignoreUpdates });
      else if (!ignoreUpdates) throw new Error(`${field}: the Secret ${name} has no key "${key}"`);
    }
  }
  return files;
}

/** As in k3s, numbers, "true", "false" and "null" are typed. Anything else is one string, commas included. */
export const setArguments = (set: HelmChartSpec['set'] = {}): string[] =>
  Object.entries(set)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([path, value]) =>
      typeof value !== 'string' || /^(true|false|null)$/i.test(value)
        ? `--set=${path}=${value}`
        : `--set-string=${path}=${value.replace(/\\.|,/gs, (match) => (match === ',' ? '\\,' : match))}`,
    );
