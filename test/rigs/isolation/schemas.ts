// The fields of a kind according to OpenAPI, and objects that have a given value in one of them.
import { type Caller, isSuccess, type Json } from './caller.ts';
import type { Api, Resource } from './discovery.ts';

/** A field name, `[]` for an item of a list, or `*` for an entry of a map. */
type Key = string;

export interface Field {
  readonly keys: readonly Key[];
  readonly type: 'string' | 'integer' | 'boolean';
  readonly schema: Json;
}

/** The server sets these, or they would only make many pods. Labels and annotations have an activity of their own. */
const leftAlone =
  /^(status|apiVersion|kind|metadata\.(?!finalizers|ownerReferences|generateName)\w+)$|\.(managedFields|replicas|m..Replicas|parallelism|completions)$/;

const nameOf = (schema: Json): string | undefined => schema.$ref?.split('/').at(-1);
const resolved = ({ openApi }: Api, schema: Json): Json => openApi.definitions[nameOf(schema) ?? ''] ?? schema;

function schemaOf({ openApi }: Api, { group, apiVersion, kind }: Resource): Json {
  const isWanted = (id: Json): boolean => id.group === group && id.kind === kind && apiVersion.endsWith(id.version);
  return Object.values<Json>(openApi.definitions).find((one) => one['x-kubernetes-group-version-kind']?.some(isWanted));
}

/** Returns the scalar fields. A type that occurs in several places is entered once, and a pod's spec only in a Pod. */
export function fieldsOf(api: Api, resource: Resource): Field[] {
  const entered = new Set(resource.kind === 'Pod' ? [] : ['io.k8s.api.core.v1.PodSpec']);
  const visit = (reference: Json, keys: readonly Key[]): Field[] => {
    const schema = resolved(api, reference);
    if (leftAlone.test(keys.join('.'))) return [];
    if (schema.items !== undefined) return visit(schema.items, [...keys, '[]']);
    if (schema.additionalProperties?.constructor === Object) return visit(schema.additionalProperties, [...keys, '*']);
    if (schema.properties === undefined)
      return ['string', 'integer', 'boolean'].includes(schema.type) ? [{ keys, type: schema.type, schema }] : [];
    // References to Secrets and the like are few, and each leads elsewhere.
    const name = nameOf(reference) ?? keys.join();
    if (entered.has(name) && !name.endsWith('Reference')) return [];
    entered.add(name);
    return Object.entries(schema.properties).flatMap(([key, property]) => visit(property, [...keys, key]));
  };
  return visit(schemaOf(api, resource) ?? {}, []);
}

/** Returns the least value that has all required fields. */
function leastOf(api: Api, reference: Json, name: string): Json {
  const schema = resolved(api, reference);
  if (schema.enum !== undefined) return schema.enum[0];
  if (schema.type === 'array') return [leastOf(api, schema.items, name)];
  if (schema.format === 'int-or-string' || schema.type === 'integer') return 8080;
  if (schema.type === 'string') return name;
  if (schema.type === 'boolean') return false;
  return Object.fromEntries((schema.required ?? []).map((key) => [key, leastOf(api, schema.properties[key], name)]));
}

export const leastObject = (api: Api, resource: Resource): Json => leastOf(api, schemaOf(api, resource) ?? {}, 'x');

export interface Change {
  readonly field: Field;
  readonly value: Json;
}

export const describeChange = ({ field, value }: Change): string =>
  `${field.keys.join('.')} = ${JSON.stringify(value).slice(0, 200)}`;

/** `appends`: the field goes into a new item of the innermost list, instead of the first. */
function withChange(api: Api, resource: Resource, original: Json, { field, value }: Change, appends: boolean): Json {
  const object = structuredClone(original);
  const newItemAt = appends ? field.keys.lastIndexOf('[]') : -1;
  let [parent, schema] = [object, schemaOf(api, resource)];
  for (const [i, key] of field.keys.entries()) {
    schema = resolved(api, { '[]': schema.items, '*': schema.additionalProperties }[key] ?? schema.properties[key]);
    const at = { '[]': i === newItemAt ? parent.length : 0, '*': 'x' }[key] ?? key;
    if (i === field.keys.length - 1)
      parent[at] = schema.format === 'byte' ? Buffer.from(value).toString('base64') : value;
    else parent[at] ??= schema.type === 'array' ? [] : leastOf(api, schema, typeof at === 'number' ? `x${at}` : 'x');
    parent = parent[at];
  }
  return object;
}

/** Tried in turn in a field of which the server complains. */
const fillers = ['x', '/x', 'x.example.test', 8080];

/** Puts a filler into each field that the refusal names, but for the one under test. Returns whether there was any. */
function repair(object: Json, refusal: string, kept: Json, attempt: number): boolean {
  const causes: Json[] = JSON.parse(refusal).details?.causes ?? [];
  const repairs = causes.map(({ field = '', message = '' }) => {
    const keys = field.split(/[.[\]]+/).filter(Boolean);
    const parent = keys.slice(0, -1).reduce((above, key) => above?.[key], object);
    const old = parent?.[keys.at(-1)];
    if (typeof parent !== 'object' || typeof old === 'object' || old === kept) return false;
    parent[keys.at(-1)] = /supported values: "([^"]*)"/.exec(message)?.[1] ?? fillers[attempt + (old ? 1 : 0)];
    return true;
  });
  return repairs.length > 0 && repairs.every(Boolean);
}

/** Returns the object with the change, if the caller may create it at `path` in any form. Creates nothing. */
export async function acceptedWith(
  caller: Caller,
  { api, resource, path }: { api: Api; resource: Resource; path: string },
  original: Json,
  change: Change,
): Promise<Json> {
  for (const appends of change.field.keys.includes('[]') ? [true, false] : [false]) {
    const body = withChange(api, resource, original, change, appends);
    for (let attempt = 0; attempt < fillers.length - 1; attempt++) {
      const answer = await caller.send({ method: 'POST', path: `${path}?dryRun=All`, body });
      if (isSuccess(answer)) return body;
      if (answer.code !== 422 || !repair(body, answer.text, change.value, attempt)) break;
    }
  }
  return undefined;
}
