// Changes the values of an object, also those that are documents inside base64, gzip, JSON and YAML.
import { isUtf8 } from 'node:buffer';
import { gunzipSync, gzipSync } from 'node:zlib';
import { parseAllDocuments, stringify } from 'yaml';
import type { Json } from './caller.ts';

interface Encoding {
  /** Returns undefined if the text is not in this encoding. */
  decode(text: string): Json;
  encode(value: Json): string;
}

const fromBase64 = (text: string): Buffer => Buffer.from(/^[\w+/]{16,}={0,2}$/.test(text) ? text : '', 'base64');

const encodings: Record<string, Encoding> = {
  gzip: {
    decode: (text) => (text.startsWith('H4sI') ? gunzipSync(fromBase64(text)).toString() : undefined),
    encode: (text) => gzipSync(text).toString('base64'),
  },
  base64: {
    decode: (text) => (isUtf8(fromBase64(text)) && fromBase64(text).toString()) || undefined,
    encode: (text) => Buffer.from(text).toString('base64'),
  },
  json: { decode: (text) => (/^\{".*\}$/s.test(text) ? JSON.parse(text) : undefined), encode: JSON.stringify },
  yaml: {
    decode(text) {
      if (!/^kind: /m.test(text) || text.includes('{{')) return undefined;
      return parseAllDocuments(text).map((document) => document.toJS());
    },
    encode: (documents) => documents.map((document) => `---\n${stringify(document)}`).join(''),
  },
};

/** Returns a replacement for the value, or undefined to go on into it. `path` names encodings too: `data.release.base64`. */
export type Rewrite = (value: Json, path: string) => Json;

/** Returns a copy of the value with all replacements, each in the encodings that it was found in. */
export function rewritten(value: Json, rewrite: Rewrite, path = ''): Json {
  const inner = (item: Json, key: string | number): Json => rewritten(item, rewrite, `${path}.${key}`);
  if (typeof value === 'string')
    for (const [name, { decode, encode }] of Object.entries(encodings)) {
      const decoded = decode(value);
      if (decoded !== undefined) return encode(inner(decoded, name));
    }
  const replacement = rewrite(value, path);
  if (replacement !== undefined) return replacement;
  if (Array.isArray(value)) return value.map(inner);
  if (value === null || typeof value !== 'object') return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, inner(item, key)]));
}
