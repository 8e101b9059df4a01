// Writes daemon/api/openapi/descriptions.generated.json: what `kubectl explain` says of each kind and field, read from the
// comments in the declarations of @kubernetes/client-node. Those say nothing of fields that hold a struct: their texts are
// taken from kubernetes-types, which is older. The output is not committed; without it there are no texts.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';

const facts = new URL('../daemon/apimachinery/kubernetes-api.json', import.meta.url);
const models = new URL('../node_modules/@kubernetes/client-node/dist/gen/models/', import.meta.url);
const types = new URL('../node_modules/kubernetes-types/', import.meta.url);
const target = new URL('../daemon/api/openapi/descriptions.generated.json', import.meta.url);

const capitalized = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** `io.k8s.api.core.v1.Event` is the class V1Event or, where groups share a name, CoreV1Event. */
function classNames(definition) {
  // The client is older than this type, and its V1Condition is that of metadata.
  if (definition === 'io.k8s.api.authorization.v1.Condition') return [];
  const parts = definition.split('.');
  const name = parts.pop();
  const version = capitalized(parts.pop());
  const group = parts.pop().replaceAll('-', '');
  return [`${capitalized(group)}${version}${name}`, `${version}${name}`];
}

/** The declarations have two spaces where a paragraph ends; few of their sentences are that far apart. */
const paragraph = /([.:)`'"]) {2}(?=[^"*\s])/g;

function commentText(lines) {
  return lines
    .map((line) => line.replace(/^\s*\*\s?/, '').trimEnd())
    .join('\n')
    .replaceAll("\\'", "'")
    .replaceAll('\\"', '"')
    .trim()
    .replace(paragraph, '$1\n\n');
}

/** The comment before the class under '', and before each property under its name. */
function describe(source) {
  const texts = {};
  let comment;
  let lines = [];
  for (const line of source.split('\n')) {
    if (line.trim() === '/**') {
      lines = [];
      comment = undefined;
    } else if (line.trim() === '*/') comment = commentText(lines);
    else if (/^\s*\*/.test(line)) lines.push(line);
    else {
      const property = /^ {4}'([^']+)'\??:/.exec(line);
      if (property !== null && comment) texts[property[1]] = comment;
      else if (/^export declare class /.test(line) && comment) texts[''] = comment;
      if (!line.startsWith('import')) comment = undefined;
    }
  }
  return texts;
}

const olderTexts = new Map();

/** Texts of a definition's fields in kubernetes-types: `io.k8s.api.apps.v1.Deployment` is in `apps/v1.d.ts`. */
function describeFields(definition) {
  const [name, version, group] = definition.split('.').reverse();
  const file = new URL(`${group}/${version}.d.ts`, types);
  if (!olderTexts.has(file.href)) {
    const source = existsSync(file) ? readFileSync(file, 'utf8') : '';
    const interfaces = source.matchAll(/^export interface (\w+) \{\n(.*?)^\}/gms);
    olderTexts.set(file.href, new Map([...interfaces].map(([, owner, body]) => [owner, body])));
  }
  const fields = (olderTexts.get(file.href).get(name) ?? '').matchAll(
    /^ {4}\/\*\*((?:(?!\*\/).)*)\*\/\n {4}"?(\w+)"?\??:/gms,
  );
  return Object.fromEntries([...fields].map(([, text, field]) => [field, commentText(text.trim().split('\n'))]));
}

export function generateDescriptions() {
  if (!existsSync(models)) return false;
  const { definitions } = JSON.parse(readFileSync(facts, 'utf8'));
  const all = {};
  for (const definition of Object.keys(definitions)) {
    const file = classNames(definition)
      .map((name) => new URL(`${name}.d.ts`, models))
      .find((url) => existsSync(url));
    if (file === undefined) continue;
    all[definition] = { ...describeFields(definition), ...describe(readFileSync(file, 'utf8')) };
  }
  writeFileSync(target, JSON.stringify(all));
  return true;
}

if (process.argv[1]?.endsWith('generate-descriptions.mjs')) generateDescriptions();
