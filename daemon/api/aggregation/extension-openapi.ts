import { createHash } from 'node:crypto';
import { isObject, type JsonObject } from '../../apimachinery/json-value.ts';
import { encodeEntries } from '../openapi/document-encoding.ts';
import { protobufEncoding } from '../openapi/document-protobuf.ts';
import type { ForeignDocuments } from '../openapi/openapi.ts';
import { toOpenApiV3 } from './openapi-conversion.ts';

type Get = (path: string) => Promise<{ readonly code: number; readonly text: string }>;

async function readJson(get: Get, path: string): Promise<JsonObject | undefined> {
  const { code, text } = await get(path);
  if (code !== 200) return undefined;
  const value: unknown = JSON.parse(text);
  return isObject(value) ? value : undefined;
}

const objectIn = (value: JsonObject | undefined, name: string): JsonObject => {
  const found = value?.[name];
  return isObject(found) ? found : {};
};

/** Extracts one group version from an OpenAPI v2 document, which covers a whole server. */
async function partOf(document: JsonObject | undefined, groupVersion: string): Promise<ForeignDocuments['v2']> {
  const prefix = `/apis/${groupVersion}/`;
  const paths = Object.fromEntries(
    Object.entries(objectIn(document, 'paths')).filter(([path]) => path.startsWith(prefix)),
  );
  const part = { paths, definitions: objectIn(document, 'definitions') };
  // One document for all means that one part with a fault in it would take it from everyone.
  await encodeEntries(Object.entries(part.paths), protobufEncoding.path);
  await encodeEntries(Object.entries(part.definitions), protobufEncoding.schema);
  return part;
}

/** Reads an extension server's OpenAPI document for a group version, again whenever the server reports a change. */
export async function readOpenApi(
  get: Get,
  groupVersion: string,
  known: ForeignDocuments | undefined,
): Promise<ForeignDocuments | undefined> {
  const index = objectIn(await readJson(get, '/openapi/v3'), 'paths');
  const url = objectIn(index, `apis/${groupVersion}`)['serverRelativeURL'];
  if (typeof url !== 'string' || !url.startsWith('/openapi/v3/')) return readOlder(get, groupVersion, known);
  if (known?.url === url) return known;
  const { code, text } = await get(url);
  if (code !== 200) return undefined;
  return { url, v3: Buffer.from(text), v2: await partOf(await readJson(get, '/openapi/v2'), groupVersion) };
}

/** Reads the document of a server that has only OpenAPI v2. */
async function readOlder(
  get: Get,
  groupVersion: string,
  known: ForeignDocuments | undefined,
): Promise<ForeignDocuments | undefined> {
  const part = await partOf(await readJson(get, '/openapi/v2'), groupVersion);
  if (Object.keys(part.paths).length === 0) return undefined;
  const v3 = Buffer.from(JSON.stringify(toOpenApiV3(part.paths, part.definitions)));
  const url = createHash('sha256').update(v3).digest('hex');
  return known?.url === url ? known : { url, v3, v2: part };
}
