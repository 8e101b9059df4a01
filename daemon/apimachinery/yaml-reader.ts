import {
  Composer,
  type Document,
  isAlias,
  isCollection,
  isNode,
  isScalar,
  LineCounter,
  visit,
  type YAMLError,
} from 'yaml';
import { errorMessage } from '../lib/errors.ts';
import { parseExact } from './exact-json.ts';
import { InputError, normalizeText } from './text-file.ts';
import { kubernetesYaml } from './yaml.ts';
import { yamlTokens } from './yaml-lexer.ts';

export interface Problem {
  readonly line: number;
  readonly cause: string;
}

/** One document of a YAML or JSON text. With a `refusal` it has no value. */
export interface YamlDocument {
  /** JSON's values; integers beyond 2^53 are bigints. Null for an empty document. */
  readonly value: unknown;
  readonly line: number;
  /** Keys that are set twice in one map. The last one counts. */
  readonly repeated: readonly Problem[];
  readonly refusal?: Problem & { readonly syntax?: YAMLError };
}

/**
 * `kubernetes` is YAML 1.1, in which `no` is false and `0644` is 420. In `plain` (YAML 1.2) they are a word and 644, which
 * suits files of names, such as a kubeconfig. In `text` every scalar but null is the text that was written, which suits passwords.
 */
export type Dialect = 'kubernetes' | 'plain' | 'text';

const plain = { merge: true, uniqueKeys: false, logLevel: 'silent' } as const;
const dialects = {
  kubernetes: kubernetesYaml,
  plain,
  text: { ...plain, schema: 'failsafe', customTags: ['null' as const] },
};
const maxAliasCount = 100;
/** The YAML library's text: its code, MISSING_CHAR, is that of other errors too. */
const adjoiningCommentText = /^Comments must be separated/;

function readDocument(document: Document.Parsed, lineAt: (position: number) => number): YamlDocument {
  const lineOf = (node: unknown): number => lineAt(isNode(node) ? (node.range?.[0] ?? 0) : document.range[0]);
  const line = lineOf(document.contents);
  const repeated: Problem[] = [];
  // Kubernetes' parser takes `"a"#comment`.
  const syntax = document.errors.find(({ message }) => !adjoiningCommentText.test(message));
  if (syntax !== undefined)
    return { value: null, line, repeated, refusal: { line: lineAt(syntax.pos[0]), cause: syntax.message, syntax } };
  let refusal: Problem | undefined;
  visit(document, {
    Map(_, { items }) {
      const seen = new Set<string>();
      for (const { key } of items) {
        const named = isAlias(key) ? key.resolve(document) : key;
        if (isCollection(named))
          refusal ??= {
            line: lineOf(key),
            cause: 'invalid map key: a map or list; is a {{ template }} not filled in?',
          };
        if (named === null || (isScalar(named) && named.value === null))
          refusal ??= { line: lineOf(key), cause: 'invalid map key: null' };
        const name = String(isScalar(named) ? named.value : named);
        if (seen.has(name))
          repeated.push({ line: lineOf(key), cause: `key ${JSON.stringify(name)} already set in map` });
        seen.add(name);
      }
    },
    Scalar(place, node) {
      const { value } = node;
      if (typeof value === 'bigint' && (Number.isSafeInteger(Number(value)) || BigInt.asIntN(64, value) !== value))
        node.value = Number(value);
      else if (typeof value === 'number' && !Number.isFinite(value) && place !== 'key')
        refusal ??= { line: lineOf(node), cause: `unsupported value ${node.source}: JSON has no such number` };
    },
  });
  if (refusal !== undefined) return { value: null, line, repeated, refusal };
  try {
    const value: unknown = document.toJS({ maxAliasCount });
    // Throws for an alias that holds itself.
    JSON.stringify(value, (_, item: unknown) => (typeof item === 'bigint' ? 0 : item));
    return { value, line, repeated };
  } catch (error) {
    return { value: null, line, repeated, refusal: { line, cause: errorMessage(error) } };
  }
}

/** Parses every document of a YAML text, the empty ones too. Never throws for what the text holds. */
export function parseYamlDocuments(text: string, dialect: Dialect = 'kubernetes'): YamlDocument[] {
  const lineCounter = new LineCounter();
  const options = { ...dialects[dialect], intAsBigInt: true };
  const lineAt = (position: number): number => lineCounter.linePos(position).line;
  const clean = normalizeText(text);
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are what is looked for
  const control = clean.search(/[\0-\x08\x0b-\x1f]/);
  if (control !== -1) {
    const line = clean.slice(0, control).split('\n').length;
    return [{ value: null, line, repeated: [], refusal: { line, cause: 'control characters are not allowed' } }];
  }
  const documents = [...new Composer(options).compose(yamlTokens(clean, lineCounter.addNewLine), true, clean.length)];
  return documents.map((document) => readDocument(document, lineAt));
}

/** Several JSON objects with nothing but space between them, as `jq` prints them. Undefined for any other text. */
function parseJsonStream(text: string): YamlDocument[] | undefined {
  const documents: YamlDocument[] = [];
  let [depth, end, line] = [0, 0, 1];
  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\\n]|\\.)*"?|[{}]/g)) {
    if (token === '{') depth++;
    if (token !== '}' || --depth > 0) continue;
    const part = text.slice(end, index + 1);
    end = index + 1;
    const lines = (of: string): number => of.split('\n').length - 1;
    try {
      documents.push({ value: parseExact(part), line: line + lines(part.slice(0, part.indexOf('{'))), repeated: [] });
    } catch {
      return undefined; // No JSON: the YAML parser says what is wrong.
    }
    line += lines(part);
  }
  return documents.length > 1 && text.slice(end).trim() === '' ? documents : undefined;
}

/** Returns the documents of a user's YAML or JSON file that are not empty. Throws InputError if any has an error. */
export function readDocuments(text: string, file: string, dialect: Dialect = 'kubernetes'): YamlDocument[] {
  const stream = /^\s*\{/.test(text) ? parseJsonStream(normalizeText(text)) : undefined;
  const documents = stream ?? parseYamlDocuments(text, dialect);
  for (const { refusal } of documents)
    if (refusal !== undefined) throw new InputError(file, refusal.line, refusal.cause);
  return documents.filter(({ value }) => value !== null);
}

/**
 * Returns the one map that a file holds, or undefined if it is empty. A second document or a repeated key is an InputError,
 * since one of the two would be ignored.
 */
export function readSingleMap(text: string, file: string, dialect: Dialect): Record<string, unknown> | undefined {
  const [document, second] = readDocuments(text, file, dialect);
  if (document === undefined) return undefined;
  if (second !== undefined) throw new InputError(file, second.line, 'a second document, where only one is read');
  const [twice] = document.repeated;
  if (twice !== undefined) throw new InputError(file, twice.line, twice.cause);
  if (typeof document.value !== 'object' || Array.isArray(document.value))
    throw new InputError(file, document.line, 'must be a map of keys and values');
  return document.value as Record<string, unknown>;
}
