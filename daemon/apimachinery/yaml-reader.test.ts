import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import t from 'tap';
import { readManifests } from './manifests.ts';
import { decodeText } from './text-file.ts';
import { writeYaml } from './yaml.ts';
import { readDocuments, readSingleMap } from './yaml-reader.ts';

const read = (saved: string | Buffer, warn = (warning: string): unknown => t.fail(warning)) =>
  readManifests(decodeText(Buffer.from(saved), 'f.yaml'), 'f.yaml', warn);

const head = 'apiVersion: v1\nkind: ConfigMap\n';
const clean = `${head}data:\n  name: Zoë\n  script: |\n    one\n    two\n`;
const object = { apiVersion: 'v1', kind: 'ConfigMap', data: { name: 'Zoë', script: 'one\ntwo\n' } };
const json = JSON.stringify(object, undefined, '\t');

t.test('a file gives the same objects however it was saved', async (t) => {
  const forms = {
    BOM: `\uFEFF${clean}`,
    CRLF: clean.replaceAll('\n', '\r\n'),
    CR: clean.replaceAll('\n', '\r'),
    'UTF-16LE': Buffer.from(`\uFEFF${clean}`, 'utf16le'),
    'UTF-16BE': Buffer.from(`\uFEFF${clean}`, 'utf16le').swap16(),
    'empty documents': `---\n# nothing\n---\n${clean}---\n`,
    'JSON with tabs and a BOM': `\uFEFF${json}`,
    'a List': JSON.stringify({ apiVersion: 'v1', kind: 'List', items: [object] }),
    'a ConfigMapList': JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMapList', items: [{ data: object.data }] }),
  };
  for (const [name, saved] of Object.entries(forms)) t.strictSame(read(saved), [object], name);
  t.strictSame(read(`${json}\n${json}`), [object, object], 'a stream of JSON');
  t.strictSame(read(`\uFEFF${clean}\uFEFF---\n${clean}`), [object, object], 'two files in one');
  t.throws(() => read(Buffer.from(clean, 'utf16le')), /: not UTF-8 or UTF-16 with a byte order mark: save it/);
});

t.test('what kubectl takes beyond the specification is taken', async (t) => {
  for (const [text, value] of [
    ['s:\n  t: [a,\nb]\n  u: 1', { t: ['a', 'b'], u: 1 }],
    ['s:\n  t: {\n  a: 1\n}\n  u: |\n    x\n', { t: { a: 1 }, u: 'x\n' }],
    ['s:\n- "a\nb"\n- c', ['a b', 'c']],
    ['s: "a"#comment', 'a'],
    ['s: !!set {a, b}', { a: null, b: null }],
    ['s: !!float 1', 1],
  ] as const)
    t.strictSame(readSingleMap(text, 'f.yaml', 'kubernetes'), { s: value }, text);
});

t.test('an error names the file, the line and the cause', async (t) => {
  const refusals: [string | Buffer, RegExp][] = [
    [`${head}data:\n  a: "1"\n b: "2"\n  c: "3"\n`, /^f\.yaml:5: All mapping items must start at the same column/],
    [`${head}data:\n\ta: b\n`, /^f\.yaml:4: Tabs/],
    [`${clean}---\n${head}data: {a: b\n`, /^f\.yaml:1[12]: Flow map/],
    [`${head}data:\n  a: {{ .Values.a }}\n`, /^f\.yaml:4: invalid map key/],
    [`${head}size: .inf\n`, /^f\.yaml:3: unsupported value \.inf/],
    [`${head}data: *missing\n`, /^f\.yaml:\d: Unresolved alias.*missing/],
    [`${head}data: &self {a: *self}\n`, /^f\.yaml:\d: .*circular/],
    [`${clean}---\nkind: Pod\n`, /^f\.yaml:9: apiVersion and kind must be set/],
    [`${json}\n{"kind": "Pod"}`, /^f\.yaml:9: apiVersion and kind must be set/],
    [`${json}\n${json}\n{"kind":`, /^f\.yaml:\d+: /],
    [`${head}data: {~: a}\n`, /^f\.yaml:3: invalid map key: null/],
    [`${head}data: \x1b\n`, /^f\.yaml:3: control characters/],
    [Buffer.from(clean, 'latin1'), /^f\.yaml:4: not UTF-8/],
  ];
  for (const [saved, message] of refusals) t.throws(() => read(saved), { name: 'InputError', message });
});

t.test('the last of two keys counts in a manifest, with a warning; a settings file is refused', async (t) => {
  const warnings: string[] = [];
  t.match(
    read(`${head}data: {a: one}\ndata: {a: two}\n`, (warning) => warnings.push(warning)),
    [{ data: { a: 'two' } }],
  );
  t.same(warnings, ['f.yaml:4: key "data" already set in map; the last one counts']);
  t.throws(() => readSingleMap('a: 1\na: 2\n', 'f.yaml', 'plain'), /^f\.yaml:2: key "a" already set/);
  t.throws(() => readSingleMap('a: 1\n---\nb: 2\n', 'f.yaml', 'plain'), /^f\.yaml:3: a second document/);
  t.strictSame(readSingleMap('---\n---\na: no\n---\n', 'f.yaml', 'plain'), { a: 'no' });
  t.equal(readSingleMap('# nothing\n', 'f.yaml', 'plain'), undefined);
});

t.test('integers of 64 bits are exact', async (t) => {
  const [document] = readDocuments('[9007199254740991, 9007199254740993, 0x10, 18446744073709551616]', 'f.yaml');
  t.strictSame(document?.value, [9007199254740991, 9007199254740993n, 16, 2 ** 64]);
});

t.test('what is written as YAML or JSON is read back', async (t) => {
  const value = fc.dictionary(
    fc.string().filter((key) => key !== '__proto__' && key !== '<<'),
    fc.oneof(fc.string(), fc.integer(), fc.boolean()),
    { noNullPrototype: true },
  );
  await t.resolves(
    fc.assert(
      fc.property(value, (data) =>
        [writeYaml({ data }), JSON.stringify({ data })].every((text) =>
          isDeepStrictEqual(readSingleMap(text, 'f', 'kubernetes'), { data }),
        ),
      ),
    ),
  );
});
