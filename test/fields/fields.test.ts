// No field and no option without a reader: holds table.ts against the API's types, the options and the tests that it names.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { kebab, optionRows } from '../../daemon/config/options.ts';
import { projectFiles, projectRoot } from '../../scripts/lib/project-files.ts';
import { fieldsOf, type Row, rows } from './table.ts';

const read = (path: string): string => readFileSync(join(projectRoot, path), 'utf8');
const { definitions } = JSON.parse(read('daemon/apimachinery/kubernetes-api.json'));

const kinds = Object.entries({
  core: 'Pod PodTemplate ReplicationController PersistentVolume PersistentVolumeClaim Service Endpoints',
  apps: 'Deployment ReplicaSet StatefulSet DaemonSet',
  batch: 'Job CronJob',
  storage: 'StorageClass CSIDriver CSINode VolumeAttachment CSIStorageCapacity VolumeAttributesClass',
  discovery: 'EndpointSlice',
  networking: 'NetworkPolicy ServiceCIDR IPAddress Ingress IngressClass',
}).flatMap(([group, names]) => names.split(' ').map((name) => `io.k8s.api.${group}.v1.${name}`));

/** Types that are handled as a whole: label selectors and the other common ones, references, and the conditions of workloads. */
const shared = /\.apimachinery\.|\.ObjectReference$|\.(Replica\w+|Deployment|StatefulSet|Job)Condition$/;
/** Of a type with `metadata`: these say nothing themselves. */
const envelope = ['apiVersion', 'kind', 'metadata', 'spec', 'status'];

/** A type's name in the table: with its group only if the core group has another of that name. */
function nameOf(definition: string): string {
  const [group, , name] = definition.split('.').slice(-3);
  return group !== 'core' && `io.k8s.api.core.v1.${name}` in definitions ? `${group}.${name}` : name;
}

const typeBelow = (field: { t: unknown }): string | undefined => /@([\w.-]+)/.exec(JSON.stringify(field.t))?.[1];

const keysOf = (row: Row): string[] => fieldsOf(row).map((field) => field.join('.'));

/** All that needs a row, as `Type.field`. It goes below a field unless that has rows of which none says `honoured`. */
function everyField(table: readonly Row[]): Set<string> {
  const listed = new Set(table.flatMap(keysOf));
  const honoured = new Set(table.filter(({ outcome }) => outcome === 'honoured').flatMap(keysOf));
  const found = new Set(optionRows.map(({ name }) => `options.${name}`));
  const types = new Set(kinds);
  for (const type of types) {
    const { fields } = definitions[type];
    for (const [name, field] of Object.entries(fields)) {
      const key = `${nameOf(type)}.${name}`;
      if (!('metadata' in fields && envelope.includes(name))) found.add(key);
      const below = typeBelow(field);
      if (below !== undefined && !shared.test(below) && (honoured.has(key) || !listed.has(key))) types.add(below);
    }
  }
  return found;
}

const withoutRow = (table: readonly Row[]): string[] => {
  const listed = new Set(table.flatMap(keysOf));
  return [...everyField(table)].filter((key) => !listed.has(key));
};

/** The fields that hold each type, by the type's name in the table. */
const holders = new Map<string, string[]>();
for (const { fields = {} } of Object.values(definitions))
  for (const [name, field] of Object.entries(fields)) {
    const below = typeBelow(field);
    if (below !== undefined) holders.getOrInsert(nameOf(below), []).push(name);
  }

/** Matches a name as a key, a property or a whole string, but not as a variable, a function or a word of a sentence. */
const asField = (name: string): string =>
  `\\b${name}\\\\?["']?:|(?<!\\.)\\.${name}\\b(?!\\()|[{,]\\s+${name}(,| =|\\s+})|'${name}'`;

/** The fields of a row that its test neither sets nor reads. Comments, imports and titles do not count. */
function unused(row: Row, source = read(row.test)): string[] {
  const text = source.replace(/^import [^;]*;|^\s*(\/\/|\/?\*|#).*$| \/\/ .*|\bt\.test\(\s*(['"`]).*?\2/gm, '');
  const has = (pattern: string): boolean => new RegExp(pattern).test(text);
  // A recording groups its values under keys of its own.
  const isRecording = row.test.endsWith('.jsonl');
  function isUsed(type: string, name: string): boolean {
    // An option appears as its flag, or as the setting that it becomes.
    if (type === 'options') return has(`--${kebab(name)}(?![\\w-])|${asField(`${name}(Ms)?`)}`);
    // Many types have a `name` or a `port`, so the field that holds the type must be there too.
    const isThere = (holder: string) =>
      [...envelope, 'items'].includes(holder) || has(asField(holder.replace(/s$/, 's?')));
    return has(asField(name)) && (isRecording || (holders.get(type)?.some(isThere) ?? true));
  }
  return fieldsOf(row)
    .filter(([type, name]) => !isUsed(type, name))
    .map((field) => `${field.join('.')} in ${row.test}`);
}

/** The words of the code that acts on fields, which leaves out their declaration, validation and defaults. */
const wordsOfProduct = new Set(
  projectFiles(projectRoot)
    .filter((file) => /^daemon\/.*\.ts$/.test(file))
    .filter((file) => !/\.test\.ts$|\/(testing|types|validation|defaults)\/|config\/options[./]/.test(file))
    .flatMap(
      (file) =>
        read(file)
          .replace(/^\s*(\/\/|\/?\*).*$/gm, '')
          .match(/\w+/g) ?? [],
    ),
);

const withoutReader = (row: Row): string[] => keysOf(row).filter((key) => !wordsOfProduct.has(key.split('.').at(-1)));

t.test('every field and option has a row', async (t) => {
  t.strictSame(withoutRow(rows), [], 'honour, refuse or report these, and add them to test/fields/table.ts');
});

t.test('every row is about fields that exist', async (t) => {
  const all = everyField(rows);
  t.strictSame(
    rows.flatMap(keysOf).filter((key) => !all.has(key)),
    [],
  );
});

t.test("a row's test sets or reads its fields", async (t) => {
  t.strictSame(
    rows.filter(({ test }) => test !== undefined).flatMap((row) => unused(row)),
    [],
  );
});

t.test('the product has code for each honoured field', async (t) => {
  t.strictSame(rows.filter(({ outcome }) => outcome === 'honoured').flatMap(withoutReader), []);
});

t.test('only Ingress has ignored fields, and only a status has unset ones', async (t) => {
  const outside = (outcome: string, types: RegExp) =>
    rows
      .filter((row) => row.outcome === outcome)
      .flatMap(keysOf)
      .filter((key) => !types.test(key));
  t.strictSame(outside('ignored', /^Ingress/), []);
  t.strictSame(outside('unset', /^\w+(Status|Condition|StateTerminated)\./), []);
});

t.test('the checks find what is missing', async (t) => {
  const without = (key: string) => withoutRow(rows.filter((row) => !keysOf(row).includes(key)));
  t.ok(without('SleepAction.seconds').includes('SleepAction.seconds'));
  t.ok(without('Volume.iscsi').includes('ISCSIVolumeSource.lun'));
  t.strictSame(without('options.pluginDir'), ['options.pluginDir']);
  const row = { outcome: 'honoured', test: 'a', fields: { SleepAction: 'seconds' } } as const;
  t.strictSame(unused(row, 'run({ sleep: { seconds: 1 } })'), []);
  for (const source of [
    "t.test('sleep: { seconds: 1 }', run)",
    'run(); // sleep: { seconds: 1 }',
    "run({ sleep: {} }, 'after two seconds')",
    'const seconds = run({ sleep: {} })',
    'run({ timeout: { seconds: 1 } })',
  ])
    t.strictSame(unused(row, source), ['SleepAction.seconds in a'], source);
  t.strictSame(withoutReader({ ...row, fields: { FCVolumeSource: 'wwids' } }), ['FCVolumeSource.wwids']);
});
