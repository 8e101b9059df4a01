import type { Operation } from './operations.ts';
import { inPath, type Parameter } from './parameters.ts';
import { type Json, refTo, type SchemaSet } from './schemas.ts';

const codeWords: Readonly<Record<number, string>> = { 200: 'OK', 201: 'Created', 202: 'Accepted', 401: 'Unauthorized' };

/** Undefined for none. */
function parametersJson(
  parameters: readonly Parameter[],
  { flavour }: SchemaSet,
  body: Json[] = [],
): Json[] | undefined {
  const all = parameters
    .toSorted((left, right) => (left.name < right.name ? -1 : left.name > right.name ? 1 : 0))
    .map(({ type, ...head }) => ({
      ...head,
      ...(head.in === 'path' && { required: true }),
      ...(flavour === 'v2' ? { type, uniqueItems: true } : { schema: { type, uniqueItems: true } }),
    }));
  return body.length + all.length === 0 ? undefined : [...body, ...all];
}

function operationJson(operation: Operation, parameters: readonly Parameter[], set: SchemaSet): Json {
  const { body, about, consumes, produces } = operation;
  const isOlder = set.flavour === 'v2';
  const contentOf = (types: readonly string[], schema: Json) => ({
    content: Object.fromEntries(types.map((type) => [type, { schema }])),
  });
  const result = operation.result === '' ? { type: 'string' } : refTo(set, operation.result);
  const responses: Json = { 401: { description: codeWords[401] } };
  for (const code of operation.codes)
    responses[code] = { description: codeWords[code], ...(isOlder ? { schema: result } : contentOf(produces, result)) };
  const sent = body && { ...(body.required && { required: true }), schema: refTo(set, body.definition) };
  const [group, version, kind] = about?.kind ?? [];
  return {
    description: operation.description,
    ...(isOlder
      ? { consumes: consumes.length === 0 ? undefined : consumes, produces, schemes: ['https'] }
      : { requestBody: sent && { ...contentOf(consumes, sent.schema), required: sent.required } }),
    operationId: operation.id,
    parameters: parametersJson(parameters, set, isOlder && sent ? [{ name: 'body', in: 'body', ...sent }] : []),
    responses,
    tags: [operation.tag],
    ...(about && { 'x-kubernetes-action': about.action, 'x-kubernetes-group-version-kind': { group, kind, version } }),
  };
}

/** The `paths` of a document, sorted. What all operations of a path take is said once, of the path. */
export function pathItems(operations: readonly Operation[], set: SchemaSet): Json {
  const byPath = new Map<string, Operation[]>();
  for (const operation of operations) byPath.getOrInsert(operation.path, []).push(operation);
  const items: Json = {};
  for (const path of [...byPath.keys()].sort()) {
    const own = byPath.get(path)!;
    const isShared = ({ name }: Parameter) =>
      own.every(({ parameters }) => parameters.some((one) => one.name === name));
    const item: Json = {};
    for (const operation of own)
      item[operation.method] = operationJson(
        operation,
        operation.parameters.filter((one) => !isShared(one)),
        set,
      );
    item['parameters'] = parametersJson([...inPath(path), ...own[0]!.parameters.filter(isShared)], set);
    items[path] = item;
  }
  return items;
}
