// The fields of manifests, as the operators see them.
import { idOf, type Manifest } from './applications.ts';

export interface Field {
  readonly object: Manifest;
  /** The map or list that holds the field under `key`. */
  readonly parent: Manifest;
  readonly key: string | number;
  readonly value: Manifest;
  readonly keys: readonly (string | number)[];
  /** Such as `spec.ports[0].port`. */
  readonly path: string;
}

export const isScalar = (value: unknown): value is string | number =>
  typeof value === 'string' || typeof value === 'number';

function* fieldsIn(object: Manifest, parent: Manifest, above: readonly (string | number)[]): Generator<Field> {
  for (const [key, value] of Array.isArray(parent) ? parent.entries() : Object.entries(parent)) {
    const keys = [...above, key];
    const path = keys.map((key, i) => (typeof key === 'number' ? `[${key}]` : `${i === 0 ? '' : '.'}${key}`)).join('');
    yield { object, parent, key, value, keys, path };
    if (typeof value === 'object') yield* fieldsIn(object, value, keys);
  }
}

export const fieldsOf = (objects: readonly Manifest[]): Field[] =>
  objects.flatMap((object) => [...fieldsIn(object, object, [])]);

/** Keys that say nothing without their parent's, and that any sentence may contain. */
const commonKeys = new Set(['name', 'key', 'value', 'values', 'number', 'type', 'kind', 'spec']);

/** What a user calls the field: its key, a variable's name, a label's key or map, or for an item or a common key the key above. */
export function namesOf({ keys, parent, value, path }: Field): string[] {
  if (/env\[\d+\]$/.test(path)) return [value.name];
  if (/env\[\d+\]\.(name|value|valueFrom)$/.test(path)) return [parent.name];
  if (path === 'metadata.name') return [];
  if (/^(data|stringData)$/.test(path)) return Object.keys(value);
  if (/^(selector|matchLabels|labels|nodeSelector)$/.test(String(keys.at(-2)))) return keys.slice(-2).map(String);
  const name = keys.findLast((key) => typeof key === 'string' && !commonKeys.has(key));
  return [String(name ?? keys.at(-1))];
}

/** Fields that an update cannot change. */
const immutable =
  /^(job\/|persistentvolumeclaim\/\S+ spec|(deployment|statefulset|daemonset)\/\S+ spec\.(selector|serviceName|volumeClaimTemplates)|\S+ (roleRef|type$|spec\.clusterIP))/;

/** How often a field is chosen; by default 1. The small figures save time on what seldom matters. The first match counts. */
const weights: readonly (readonly [RegExp, number])[] = [
  [/ (apiVersion|kind|metadata|spec)$/, 0],
  [/\.(containers|initContainers)\[\d+\]\.name$/, 0.02],
  [/\.(replicas|backoffLimit|failureThreshold|periodSeconds|protocol|scheme|readOnly|imagePullPolicy)$/, 0.1],
  [/\.(schedule|concurrencyPolicy|strategy|runAsGroup|fsGroup|capabilities|allowPrivilegeEscalation|seccomp)/, 0.1],
  [/\.(runAsNonRoot|readOnlyRootFilesystem|minReplicas|maxReplicas|metrics|policyTypes|medium)/, 0.1],
  [/\.(requests\.(memory|storage)|limits\.cpu|hard|sizeLimit|runAsUser)/, 0.2],
  [
    /^(cronjob\S+ .*\.metadata|(deployment|daemonset|job|rolebinding)\S+ metadata|service\S+ spec\.ports\[\d+\]\.name)/,
    0.2,
  ],
];

/** Without these an application usually works as before. */
const optional =
  /(Probe|\.resources|\.requests|\.limits|\.hard|[sS]ecurityContext|\.affinity|\.nodeSelector|\.initContainers|\.sizeLimit|\.type$|ClassName|ports\[\d+\]\.name$)|^networkpolicy/;

/** `removes`: the operator takes the field away. */
export function weightOf(field: Field, isUpdate: boolean, removes: boolean): number {
  const place = `${idOf(field.object)} ${field.path}`;
  if (isUpdate && immutable.test(place)) return 0;
  // A rule without a host would get the requests of the other trials.
  if (removes && field.key === 'host') return 0;
  return weights.find(([pattern]) => pattern.test(place))?.[1] ?? (removes && optional.test(place) ? 0.1 : 1);
}
