// node scripts/distil-go-types.mjs <Kubernetes tree>
//
// Writes daemon/apimachinery/go-types.json, the facts of Kubernetes' Go types that its published schema lacks. Run it on
// the tree that kubernetes-api.json was generated from. daemon/apimachinery/codec/go-fields.ts says what the marks mean.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const [tree] = process.argv.slice(2);
if (tree === undefined) {
  console.error('usage: node scripts/distil-go-types.mjs <Kubernetes tree>');
  process.exit(1);
}

const inProject = (name) => new URL(`../daemon/apimachinery/${name}`, import.meta.url);
const { definitions } = JSON.parse(readFileSync(inProject('kubernetes-api.json'), 'utf8'));

const packages = new Map();

/** All source of a package such as `io.k8s.api.core.v1`. */
function sourceOf(name) {
  if (!packages.has(name)) {
    const directory = join(tree, 'staging/src/k8s.io', ...name.replace('-apiserver', '-api').split('.').slice(2));
    const files = readdirSync(directory).filter((file) => file.endsWith('.go') && !/generated|_test/.test(file));
    packages.set(name, files.map((file) => readFileSync(join(directory, file), 'utf8')).join('\n'));
  }
  return packages.get(name);
}

/** The package and the name of a type that is mentioned in package `from`, through imports and aliases. */
function resolve(from, type) {
  const [name, alias] = type.split('.').reverse();
  if (alias === undefined) {
    const aliased = new RegExp(`^type ${name} = (\\S+)`, 'm').exec(sourceOf(from));
    return aliased === null ? [from, name] : resolve(from, aliased[1]);
  }
  const imported = new RegExp(`\\s(?:${alias} "k8s.io/(.*)"|(?<=\\t)"k8s.io/(.*/${alias})")`).exec(sourceOf(from));
  return [`io.k8s.${(imported[1] ?? imported[2]).replaceAll('/', '.')}`, name];
}

/** The values of a type that is marked as having no others. */
function enumOf([from, name]) {
  const source = sourceOf(from);
  if (!new RegExp(`^// \\+(k8s:)?enum\\n(//.*\\n)*type ${name} string`, 'm').test(source)) return undefined;
  // The address types of endpoint slices are written as `AddressType(v1.IPv4Protocol)`.
  const constants = source.matchAll(
    new RegExp(`^(?:\\t|const )\\w+ +(?:${name} += |= ${name}\\()(?:"|v1\\.)(.*?)(?:"|Protocol\\))`, 'gm'),
  );
  return [...new Set([...constants].map(([, value]) => value))].sort();
}

function fieldsOf([from, struct]) {
  const [, underlying] = new RegExp(`^type ${struct} (?:= )?([\\w.]+)$`, 'm').exec(sourceOf(from)) ?? [];
  if (underlying !== undefined) return fieldsOf(resolve(from, underlying));
  const body = new RegExp(`^type ${struct} struct \\{$(.*?)^\\}`, 'ms').exec(sourceOf(from))?.[1] ?? '';
  return [...body.matchAll(/((?:^\t\/\/.*\n)*)^\t(?:\w+ +)?([^\s/]+) +`.*?json:"([^"]*)"/gm)].flatMap(
    ([, comment, type, tag]) => {
      const [name, ...options] = tag.split(',');
      const element = resolve(from, type.replace(/^(\*|\[\]|map\[.*?\])+/, ''));
      if (name === '') return fieldsOf(element);
      const isStruct = /^[\w.]+$/.test(type) && sourceOf(element[0]).includes(`\ntype ${element[1]} struct`);
      const isAlways = !options.includes('omitzero') && (isStruct || !options.includes('omitempty'));
      const mark = `${type.startsWith('*') ? '*' : ''}${name}${isAlways ? '!' : ''}`;
      const given = /\+default=(.*)/.exec(comment)?.[1];
      const constant = /^ref\((\w+)\)/.exec(given ?? '')?.[1];
      const text = constant === undefined ? given : new RegExp(`\\t${constant} .*= (".*")`).exec(sourceOf(from))[1];
      return [{ name, mark, values: enumOf(element), initial: text && JSON.parse(text) }];
    },
  );
}

const facts = { fields: {}, enums: {}, defaults: {} };
for (const [definition, { fields: known }] of Object.entries(definitions)) {
  if (known === undefined) continue;
  const parts = definition.split('.');
  const short = parts.slice(-3).join('.');
  const fields = fieldsOf([parts.slice(0, -1).join('.'), parts.at(-1)]).filter(({ name }) => name in known);
  const missing = Object.keys(known).filter((name) => !fields.some((field) => field.name === name));
  if (missing.length > 0) throw new Error(`the sources are of another version: ${definition} lacks ${missing}`);
  facts.fields[short] = fields.map(({ mark }) => mark).join(' ');
  for (const { name, values, initial } of fields) {
    if (values !== undefined) facts.enums[`${short}.${name}`] = values.join('|');
    if (initial !== undefined) facts.defaults[`${short}.${name}`] = initial;
  }
}
writeFileSync(inProject('go-types.json'), `${JSON.stringify(facts, undefined, 2)}\n`);
