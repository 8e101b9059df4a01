import { isMap, isNode, isScalar, isSeq, LineCounter, parseDocument } from 'yaml';
import { kubernetesYaml } from '../../apimachinery/yaml.ts';
import { mostStrictProblems } from './duplicate-keys.ts';
import { yamlSyntaxError } from './yaml-syntax.ts';

/** `repeated`: what a strict reader says of keys that are there twice. `refusal`: in the words of Go's decoder. */
export type ConvertedYaml =
  | { readonly json: string; readonly repeated: readonly string[] }
  | { readonly refusal: string };

/** Aliases can make a hundred times as much of a body. */
const longestJson = 8 * 1024 * 1024;

/** Aliases become copies, and one that holds itself is refused. */
export function yamlToJson(text: string): ConvertedYaml {
  try {
    const lineCounter = new LineCounter();
    const document = parseDocument(text, { ...kubernetesYaml, lineCounter, prettyErrors: false });
    const problem = document.errors[0];
    if (problem !== undefined) return { refusal: yamlSyntaxError(problem, text) };
    const json = JSON.stringify(document.toJS({ maxAliasCount: 100 })) ?? 'null';
    if (json.length > longestJson) return { refusal: 'yaml: document contains excessive aliasing' };
    const repeated: string[] = [];
    findRepeated(document.contents, (position) => lineCounter.linePos(position).line, repeated);
    return { json, repeated: repeated.slice(0, mostStrictProblems) };
  } catch (error) {
    return { refusal: `yaml: ${error instanceof Error ? error.message : String(error)}` };
  }
}

/** Keys that are there twice in one map, by line: what comes first loses. */
function findRepeated(node: unknown, lineOf: (position: number) => number, found: string[]): void {
  if (isMap(node)) {
    const seen = new Set<string>();
    for (const { key, value } of node.items) {
      const name = String(isScalar(key) ? key.value : key);
      const at = isNode(key) ? (key.range?.[0] ?? 0) : 0;
      if (seen.has(name)) found.push(`line ${lineOf(at)}: key ${JSON.stringify(name)} already set in map`);
      seen.add(name);
      findRepeated(value, lineOf, found);
    }
  } else if (isSeq(node)) {
    for (const item of node.items) findRepeated(item, lineOf, found);
  }
}
