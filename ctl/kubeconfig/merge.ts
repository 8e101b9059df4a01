import { X509Certificate } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { type Document, isMap, isNode, isSeq, parseDocument, YAMLSeq } from 'yaml';
import { stringifyExact } from '../../daemon/apimachinery/exact-json.ts';
import { InputError } from '../../daemon/apimachinery/text-file.ts';
import { readSingleMap } from '../../daemon/apimachinery/yaml-reader.ts';
import { type KubeconfigContext, writeKubeconfig } from '../../daemon/client/kubeconfig.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { shareCertificate } from '../client/find-kubeconfig.ts';

type Fields = Record<string, unknown>;
type Kind = 'cluster' | 'user' | 'context';
type Entry = { name?: unknown } & Partial<Record<Kind, Fields>>;
type Config = Fields & Partial<Record<`${Kind}s`, (Entry | null)[] | null>>;

const pemOf = (data: unknown): string => Buffer.from(String(data ?? ''), 'base64').toString();

function subjectOf(user: Fields): string | undefined {
  try {
    return new X509Certificate(pemOf(user['client-certificate-data'])).subject;
  } catch {
    return undefined; // A user of another kind, such as one with a token.
  }
}

const caField = 'certificate-authority-data';

/** For each list of a kubeconfig: whether an entry is an earlier copy of ours, and the fields that are then renewed. */
const sections: readonly { kind: Kind; isCopy(old: Fields, ours: Fields): boolean; renewed: readonly string[] }[] = [
  {
    kind: 'cluster',
    isCopy: (old, ours) =>
      old['server'] === ours['server'] && shareCertificate(pemOf(old[caField]), pemOf(ours[caField])),
    renewed: [caField],
  },
  {
    kind: 'user',
    isCopy: (old, ours) =>
      isDeepStrictEqual(old, ours) || (subjectOf(old) !== undefined && subjectOf(old) === subjectOf(ours)),
    renewed: ['client-certificate-data', 'client-key-data'],
  },
  {
    kind: 'context',
    isCopy: (old, ours) => old['cluster'] === ours['cluster'] && old['user'] === ours['user'],
    renewed: [],
  },
];

const entriesOf = (config: Config, kind: Kind): Entry[] => (config[`${kind}s`] ?? []).map((entry) => entry ?? {});
const find = (config: Config, kind: Kind, name: unknown): Entry | undefined =>
  entriesOf(config, kind).find((entry) => entry.name === name);

function readConfig(text: string, file: string): Config {
  const config = readSingleMap(text, file, 'plain') ?? {};
  if ((config['kind'] || 'Config') !== 'Config')
    throw new InputError(file, undefined, 'not a kubeconfig: kind must be Config');
  for (const { kind } of sections)
    if (!Array.isArray(config[`${kind}s`] ?? [])) throw new InputError(file, undefined, `${kind}s must be a list`);
  return config;
}

/** Whether `ours` takes no name that stands for something else in `config`. */
function fits(config: Config, ours: Config, name: string): boolean {
  const user = `${name}-admin`;
  // The administrators of all clusters have one subject: only a context tells whose a certificate is.
  if (find(config, 'user', user) && !(find(config, 'context', name) && find(config, 'cluster', name))) return false;
  const isLent = entriesOf(config, 'context').some(
    ({ context }) =>
      context?.['user'] === user && context['cluster'] !== name && !String(context['cluster']).startsWith(`${name}-`),
  );
  return (
    !isLent &&
    sections.every(({ kind, isCopy }) =>
      entriesOf(ours, kind).every((entry) => {
        const old = find(config, kind, entry.name);
        return old === undefined || isCopy(old[kind] ?? {}, entry[kind] ?? {});
      }),
    )
  );
}

/** In the failsafe schema every value is text, so it is written back as it was spelt. */
const parseVerbatim = (text: string): Document => parseDocument(text, { schema: 'failsafe', logLevel: 'silent' });

type Path = readonly (string | number)[];

/** Copies the value at `from` in our kubeconfig to `to` in the user's. */
interface Edit {
  readonly from: Path;
  readonly to: Path;
}

function planEdits(config: Config, ours: Config): Edit[] {
  const missing = ['apiVersion', 'kind', 'current-context'].filter((key) => !config[key]);
  const edits: Edit[] = missing.map((key) => ({ from: [key], to: [key] }));
  for (const { kind, renewed } of sections) {
    const [list, present] = [`${kind}s`, entriesOf(config, kind)];
    let end = present.length;
    for (const [index, entry] of entriesOf(ours, kind).entries()) {
      const at = present.findIndex(({ name }) => name === entry.name);
      if (at === -1) edits.push({ from: [list, index], to: [list, end++] });
      else
        for (const field of renewed.filter((name) => present[at]?.[kind]?.[name] !== entry[kind]?.[name]))
          edits.push({ from: [list, index, kind, field], to: [list, at, kind, field] });
    }
  }
  return edits;
}

const toJson = (config: Config): string => `${stringifyExact(config, 2)}\n`;

function editValues(config: Config, ours: Config, edits: readonly Edit[]): Config {
  const valueAt = (root: Fields, path: Path): Fields => path.reduce((parent, key) => parent[key] as Fields, root);
  // Through JSON, so that an alias and its anchor are two values.
  const edited = JSON.parse(toJson(config)) as Config;
  for (const { kind } of sections) edited[`${kind}s`] ??= [];
  for (const { from, to } of edits) valueAt(edited, to.slice(0, -1))[to.at(-1)!] = valueAt(ours, from);
  return edited;
}

function editYaml(text: string, ours: Document, edits: readonly Edit[]): string {
  const document = parseVerbatim(text);
  if (!isMap(document.contents)) return `${text.replace(/[^\n]$/, '$&\n')}${ours.toString({ lineWidth: 0 })}`;
  for (const { kind } of sections) {
    const old = document.get(`${kind}s`, true);
    if (isSeq(old) && old.items.length > 0) continue;
    const list = new YAMLSeq();
    if (isNode(old)) list.commentBefore = [old.commentBefore, old.comment].filter(Boolean).join('\n');
    document.set(`${kind}s`, list);
  }
  for (const { from, to } of edits) document.setIn(to, ours.getIn(from));
  // kubectl does not indent lists.
  return document.toString({ lineWidth: 0, indentSeq: !/^- /m.test(text) });
}

export interface Merged {
  readonly text: string;
  readonly context: string;
  readonly currentContext: string;
}

/**
 * Adds `source` to the text of a kubeconfig as the context `balsa`, or `balsa-2` and so on if that names something else.
 * Renews the certificates of an earlier copy, and keeps all else. Throws InputError rather than lose anything.
 */
export function mergeKubeconfig(text: string, file: string, source: KubeconfigContext): Merged {
  const config = readConfig(text, file);
  for (let number = 1; ; number++) {
    const context = number === 1 ? 'balsa' : `balsa-${number}`;
    const document = parseVerbatim(writeKubeconfig(context, `${context}-admin`, source));
    document.setIn(['contexts', 0, 'name'], context);
    document.set('current-context', context);
    const ours = readConfig(document.toString(), file);
    if (!fits(config, ours, context)) continue;

    const edits = planEdits(config, ours);
    const expected = editValues(config, ours, edits);
    const result = { context, currentContext: String(expected['current-context']) };
    if (edits.length === 0) return { ...result, text };
    const isJson = /^\s*\{\s*["}]/.test(text) && !/\s#/.test(text);
    let obstacle = 'other entries would change';
    try {
      const merged = isJson ? toJson(expected) : editYaml(text, document, edits);
      if (isDeepStrictEqual(JSON.parse(toJson(readConfig(merged, file))), expected)) return { ...result, text: merged };
    } catch (error) {
      obstacle = errorMessage(error);
    }
    throw new InputError(file, undefined, `cannot merge (${obstacle}): expand its YAML aliases, or use --to <file>`);
  }
}
