import { errorMessage } from '../../lib/errors.ts';
import { stringifyExact } from '../exact-json.ts';
import { normalizeText } from '../text-file.ts';
import { parseYamlDocuments } from '../yaml-reader.ts';
import { mostStrictProblems } from './duplicate-keys.ts';
import { yamlSyntaxError } from './yaml-syntax.ts';

/** `repeated`: what a strict reader says of keys that are there twice. `refusal`: in the words of Go's decoder. */
export type ConvertedYaml =
  { readonly json: string; readonly repeated: readonly string[] } | { readonly refusal: string };

/** Aliases can make a hundred times as much of a body. */
const longestJson = 8 * 1024 * 1024;

/** Converts the first document, as kube-apiserver does. Aliases become copies, and one that holds itself is refused. */
export function yamlToJson(text: string): ConvertedYaml {
  try {
    const [{ value, repeated, refusal } = { value: null, repeated: [], refusal: undefined }] = parseYamlDocuments(text);
    if (refusal?.syntax !== undefined) return { refusal: yamlSyntaxError(refusal.syntax, normalizeText(text)) };
    if (refusal !== undefined) return { refusal: `yaml: ${refusal.cause}` };
    const json = stringifyExact(value);
    if (json.length > longestJson) return { refusal: 'yaml: document contains excessive aliasing' };
    return { json, repeated: repeated.slice(0, mostStrictProblems).map(({ line, cause }) => `line ${line}: ${cause}`) };
  } catch (error) {
    return { refusal: `yaml: ${errorMessage(error)}` };
  }
}
