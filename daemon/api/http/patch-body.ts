import { apiError } from '../../apimachinery/api-error.ts';
import { isCustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import { countKeys } from '../../apimachinery/codec/duplicate-keys.ts';
import { decodeUtf16 } from '../../apimachinery/text-file.ts';
import { plainNumbers } from '../../apimachinery/written-numbers.ts';
import type { PatchType } from '../../client/api-client.ts';
import { noteBody } from '../audit/notes.ts';
import { duplicateFields, type RequestBody } from '../codec/decode-body.ts';
import type { FieldError, ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { badRequest, invalid, unsupportedMediaType } from '../status-errors.ts';
import { maxBodyBytes, mediaTypeOf, parseJson, parseYaml, tooLarge } from './body.ts';
import type { Exchange } from './exchange.ts';

const patchTypes: ReadonlyMap<string, PatchType> = new Map([
  ['application/json-patch+json', 'json'],
  ['application/merge-patch+json', 'merge'],
  ['application/strategic-merge-patch+json', 'strategic'],
  ['application/apply-patch+yaml', 'apply'],
]);

/** How the refusal of a patch that cannot be read begins. */
const undecodable: Readonly<Record<PatchType, string>> = {
  json: 'error decoding patch: ',
  merge: 'error decoding patch: ',
  strategic: '',
  apply: 'error decoding YAML: error converting YAML to JSON: ',
};

/**
 * The kind of patch that a request has. Fails with 415, or with 422 where its options are not for that kind. Strategic merge needs
 * Go types: custom resources cannot be patched by it.
 */
export function patchTypeOf(exchange: Exchange, query: URLSearchParams, row: ResourceDescriptor): PatchType {
  const type = patchTypes.get(mediaTypeOf(exchange));
  const isCustom = isCustomSchema(row.handle.definition);
  if (type === undefined || (type === 'strategic' && isCustom)) {
    if (!isCustom) throw apiError('UnsupportedMediaType', '415: Unsupported Media Type', {});
    throw unsupportedMediaType([...patchTypes].filter(([, one]) => one !== 'strategic').map(([name]) => name));
  }
  const refuse = (clause: FieldError) => invalid({ group: 'meta.k8s.io', kind: 'PatchOptions' }, '', [clause]);
  if (type === 'apply' && (query.get('fieldManager') ?? '') === '')
    throw refuse({
      type: 'FieldValueRequired',
      field: 'fieldManager',
      detail: 'Required value: is required for apply patch',
    });
  if (type !== 'apply' && query.has('force'))
    throw refuse({
      type: 'FieldValueForbidden',
      field: 'force',
      detail: 'Forbidden: may not be specified for non-apply patch',
    });
  return type;
}

/** Fails with 400 or 413. */
export async function readPatch(exchange: Exchange, type: PatchType): Promise<RequestBody> {
  const bytes = await exchange.readBody(maxBodyBytes);
  const text = (type === 'apply' ? decodeUtf16(bytes) : undefined) ?? bytes.toString();
  const fail = (why: string) => badRequest(`${undecodable[type]}${why}`);
  const body = type === 'apply' ? await parseYaml(text, fail) : parseJsonPatch(text, type, fail);
  noteBody(exchange, body.value);
  return body;
}

function parseJsonPatch(text: string, type: PatchType, fail: (why: string) => Error): RequestBody {
  const place = type === 'json' ? 'struct field jsonPatchOp.value' : 'value';
  const parsed = parseJson(text, fail, (number) => fail(tooLarge(number, place)));
  // Strategic patches turn numbers into those that the fields want.
  const value = type === 'strategic' ? plainNumbers(parsed) : parsed;
  const strictErrors = duplicateFields(text, countKeys(value)).map((error) =>
    type === 'json' ? `json patch ${error}` : error,
  );
  return { value, strictErrors };
}
