// Nulls and empty values in generated configurations, as a Helm template leaves them for a value that is not set.
import * as fc from 'fast-check';
import { isObject, type JsonObject } from '../../../daemon/apimachinery/json-value.ts';

function zeroOf(value: unknown): unknown {
  if (Array.isArray(value)) return [];
  if (isObject(value)) return {};
  return typeof value === 'number' ? 0 : '';
}

function emptied(value: unknown, kept: readonly string[]): fc.Arbitrary<unknown> {
  if (Array.isArray(value)) return fc.tuple(...value.map((item) => emptied(item, kept)));
  if (!isObject(value)) return fc.constant(value);
  const fields = Object.entries(value).map(([name, item]) => {
    const usual = emptied(item, kept);
    const empty = fc.constantFrom(null, null, zeroOf(item));
    return [
      name,
      kept.includes(name) ? usual : fc.oneof({ arbitrary: usual, weight: 4 }, { arbitrary: empty, weight: 1 }),
    ];
  });
  return fc.record(Object.fromEntries(fields), { noNullPrototype: true });
}

/** Makes a fifth of the fields null or empty, at any depth. `kept` names those without which nearly every apply would be refused. */
export const withEmptyValues = (configs: fc.Arbitrary<JsonObject>, kept: readonly string[]) =>
  configs.chain((config) => emptied(config, kept)) as fc.Arbitrary<JsonObject>;

const probes = [
  { httpGet: { port: 1 } },
  { exec: { command: ['a'] } },
  { httpGet: null, exec: null, tcpSocket: { port: 1 } },
];
const sources = [
  { emptyDir: { sizeLimit: '1Gi' } },
  { secret: { secretName: 'a' } },
  { emptyDir: null, secret: null, persistentVolumeClaim: { claimName: 'a' } },
];

/** Adds a probe and a volume to some pod templates. Null takes away one side of such a union, and some sides have defaults. */
export function withUnions(templates: fc.Arbitrary<JsonObject>): fc.Arbitrary<JsonObject> {
  const sometimes = (values: readonly object[]) => fc.constantFrom(undefined, ...values);
  return fc.tuple(templates, sometimes(probes), sometimes(sources)).map(([config, readinessProbe, source]) => {
    const { spec } = config['template'] as { spec: { containers: object[]; volumes?: object[] } };
    const more = {
      ...(readinessProbe && { containers: [...spec.containers, { name: 'probed', image: 'a', readinessProbe }] }),
      ...(source && { volumes: [...(spec.volumes ?? []), { name: 'union', ...source }] }),
    };
    return { ...config, template: { spec: { ...spec, ...more } } };
  });
}
