import { isCustomSchema } from '../../apimachinery/codec/custom-schemas.ts';
import { convertYaml } from '../../apimachinery/codec/yaml-thread.ts';
import { parseExact } from '../../apimachinery/exact-json.ts';
import { maxDepth } from '../../apimachinery/json-value.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { decodeUtf16 } from '../../apimachinery/text-file.ts';
import { parseWritten } from '../../apimachinery/written-numbers.ts';
import { noteBody } from '../audit/notes.ts';
import {
  type BodyKind,
  decodeBody,
  labelOf,
  type RequestBody,
  refuseBody,
  unreadableBody,
} from '../codec/decode-body.ts';
import { jsonSyntaxError } from '../codec/json-syntax.ts';
import { decodeProtobuf, openEnvelope, ProtobufError } from '../protobuf/decode.ts';
import { unsupportedMediaType } from '../status-errors.ts';
import type { Exchange } from './exchange.ts';

/** Largest request body, in bytes. */
export const maxBodyBytes = 3 * 1024 * 1024;

const protobufType = 'application/vnd.kubernetes.protobuf';
const bodyTypes = ['application/json', 'application/yaml', protobufType];
const customBodyTypes = bodyTypes.slice(0, 2);

/** The media type of a request's body without parameters; JSON when it says none. */
export function mediaTypeOf(exchange: Exchange): string {
  const header = exchange.headers['content-type'];
  if (header === undefined || header === '') return 'application/json';
  const semicolon = header.indexOf(';');
  return (semicolon === -1 ? header : header.slice(0, semicolon)).trim().toLowerCase();
}

/** Reads and parses the body of an object of `kind`. `defaults`: those that its audit record shows. Fails with 400, 413 or 415. */
export async function readObjectBody(
  exchange: Exchange,
  kind: BodyKind,
  defaults?: (object: KubernetesObject) => void,
): Promise<RequestBody> {
  requireBodyType(exchange, isCustomSchema(kind.definition) ? customBodyTypes : bodyTypes);
  const bytes = await exchange.readBody(maxBodyBytes);
  const body = await parseBody(exchange, bytes, kind, (why, sent) => unreadableBody(kind.kind, why, sent));
  noteBody(exchange, body.value, () => {
    const object = decodeBody<KubernetesObject>(kind, body, 'Ignore', () => undefined);
    defaults?.(object);
    return object;
  });
  return body;
}

type BodyType = Omit<BodyKind, 'group'>;

/** As `readObjectBody`, of a request that may have none; `fail` makes the error of a body that cannot be read. */
export async function readOptionalBody(
  exchange: Exchange,
  body: BodyType,
  fail: (why: string) => Error,
): Promise<RequestBody | undefined> {
  if (exchange.headers['content-length'] === '0') return undefined;
  const bytes = await exchange.readBody(maxBodyBytes);
  if (bytes.length === 0) return undefined;
  requireBodyType(exchange, bodyTypes);
  const parsed = await parseBody(exchange, bytes, body, fail);
  noteBody(exchange, parsed.value);
  return parsed;
}

function requireBodyType(exchange: Exchange, accepted: readonly string[]): void {
  // Upstream names protobuf here even where it has no use for it.
  if (!accepted.includes(mediaTypeOf(exchange))) throw unsupportedMediaType(bodyTypes);
}

function parseBody(
  exchange: Exchange,
  bytes: Buffer,
  body: BodyType,
  fail: (why: string, sent: string | Uint8Array) => Error,
): RequestBody | Promise<RequestBody> {
  const type = mediaTypeOf(exchange);
  if (type === protobufType) return parseProtobuf(bytes, body, (why) => fail(why, bytes));
  const text = bytes.toString();
  if (type === 'application/yaml')
    return parseYaml(decodeUtf16(bytes) ?? text, (why) => fail(why, bytes)).then((parsed) => ({ bytes, ...parsed }));
  return {
    value: parseJson(
      text,
      (why) => fail(`couldn't get version/kind; json parse error: ${why}`, text),
      // A custom resource is decoded without a type, so an oversized number in any field gets it refused.
      isCustomSchema(body.definition) ? (number) => refuseBody(tooLarge(number), labelOf(body)) : undefined,
    ),
    text,
  };
}

function parseProtobuf(bytes: Buffer, { kind, definition }: BodyType, fail: (why: string) => Error): RequestBody {
  try {
    const { apiVersion, kind: sent, raw } = openEnvelope(bytes);
    // Another kind's message is not ours to read: its name is enough for the refusal.
    const value = sent === '' || sent === kind ? decodeProtobuf(definition, raw) : {};
    return {
      value: { ...value, ...(apiVersion === '' ? {} : { apiVersion }), ...(sent === '' ? {} : { kind: sent }) },
    };
  } catch (error) {
    if (error instanceof ProtobufError) throw fail(error.message);
    throw error;
  }
}

/**
 * Parses JSON; `fail` makes the error of a message in the words of Go's decoder. `failNumber`: the same for a number too large
 * to be one, where those are refused wherever they stand.
 */
export function parseJson(text: string, fail: (why: string) => Error, failNumber?: (number: string) => Error): unknown {
  if (depthBeyond(text, maxDepth)) throw fail('exceeded max depth');
  try {
    return parseWritten(text, failNumber);
  } catch (error) {
    if (error instanceof SyntaxError) throw fail(jsonSyntaxError(text));
    throw error;
  }
}

/** Go's refusal of a number that no floating point number comes near. */
export function tooLarge(number: string, place = 'value'): string {
  return `json: cannot unmarshal number ${number} into Go ${place} of type float64`;
}

function depthBeyond(text: string, limit: number): boolean {
  if (text.length < limit * 2) return false;
  let depth = 0;
  let inString = false;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    if (inString) {
      if (code === 92) i++;
      else if (code === 34) inString = false;
    } else if (code === 34) inString = true;
    else if (code === 123 || code === 91) {
      if (++depth > limit) return true;
    } else if (code === 125 || code === 93) depth--;
  }
  return false;
}

/** To YAML a number too large to be one is text. */
const maybeTooLarge = /\d(?:[eE]\+?\d\d\d|\d\d\d\d\d{304})/;

/** Parses YAML; `fail` makes the error of a message in the words of Go's decoder. */
export async function parseYaml(text: string, fail: (why: string) => Error): Promise<RequestBody> {
  if (text.trimStart().startsWith('{') && !maybeTooLarge.test(text) && !depthBeyond(text, maxDepth)) {
    try {
      return { value: parseExact(text), text };
    } catch {
      // Flow-style YAML that is no JSON: read as YAML below.
    }
  }
  const converted = await convertYaml('body', text);
  if ('refusal' in converted) throw fail(converted.refusal);
  const { json, repeated } = converted;
  if (depthBeyond(json, maxDepth)) throw fail('exceeded max depth');
  const strictErrors = repeated.length === 0 ? [] : [`yaml: unmarshal errors:\n  ${repeated.join('\n  ')}`];
  return { value: parseExact(json), strictErrors };
}
