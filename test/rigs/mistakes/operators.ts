// The ways to get a field wrong. None knows what a field means.
import type { Random } from '../simulation/random.ts';
import type { Manifest } from './applications.ts';
import { type Field, isScalar, namesOf } from './fields.ts';

/** What an operator has done. */
export interface Edit {
  readonly description: string;
  /** An answer names the mistake with one of these: the field's name, or the wrong value. */
  readonly words: readonly string[];
}

interface Operator {
  /** Of all mistakes in manifests, before the API refuses some. */
  readonly share: number;
  readonly removes?: boolean;
  fits(field: Field, all: readonly Field[]): boolean;
  apply(field: Field, all: readonly Field[], random: Random): Edit;
}

const show = (value: unknown): string => JSON.stringify(value).slice(0, 70);
/** `$CERTIFICATE` and `$KEY` are filled in later. */
const isValue = (value: unknown): value is string | number => isScalar(value) && !/^(\$[A-Z]+)?$/.test(String(value));
const isText = (value: unknown): value is string => typeof value === 'string' && /\s/.test(value);
const wordPattern = /[\w./-]{3,}/g;
/** Programs quote a flag without its dashes, and a host without its slashes. */
const withoutPrefix = (word: string): string => word.replace(/^(\/\/|--)/, '');

/** Swaps two characters, drops one or doubles one. */
function typo(word: string, random: Random): string {
  const places = [...word.matchAll(/[a-zA-Z0-9]/g)].map(({ index }) => index);
  const at = random.pick(places);
  const [before, letter, after] = [word.slice(0, at), word[at], word.slice(at + 1)];
  const typos = [before + after, before + letter + letter + after];
  if (places.includes(at + 1)) typos.push(before + after[0] + letter + after.slice(1));
  return random.pick(typos.filter((text) => text !== word && text !== ''));
}

function set(field: Field, value: string | number): Edit {
  const names = namesOf(field);
  field.parent[field.key] = typeof field.value === 'number' ? Number(value) : String(value);
  // Of `--flag=value` or a URL, the part that has changed will do.
  const parts = String(value).match(wordPattern) ?? [];
  const changed = parts.filter((part) => !String(field.value).match(wordPattern)?.includes(part));
  return {
    description: `${show(field.value)} -> ${show(field.parent[field.key])}`,
    words: [...names, String(field.parent[field.key]), ...changed.map(withoutPrefix)],
  };
}

/** Replaces one word of a file or a script. Names, paths and numbers are chosen more often than keywords. */
function replaceWord(field: Field, pattern: RegExp, random: Random, change: (word: string) => string): Edit {
  const words = [...field.value.matchAll(pattern)];
  const { 0: word, index } = random.pick([...words, ...words.filter(([word]) => /[\d/-]/.test(word))]);
  const wrong = change(word);
  field.parent[field.key] = field.value.slice(0, index) + wrong + field.value.slice(index + word.length);
  return { description: `${word} -> ${wrong}`, words: [...namesOf(field), wrong, withoutPrefix(wrong)] };
}

const shapeOf = (value: unknown): string => (/^\d+$/.test(String(value)) ? 'number' : typeof value);

/** The other scalars of its map or list, and the same field of the other items of its list. */
function siblingsOf(field: Field, all: readonly Field[]): Field[] {
  const generalPath = ({ path }: Field): string => path.replace(/\[\d+\](?=[^[]*$)/, '[]');
  return all.filter(
    (other) =>
      other.object === field.object &&
      (other.parent === field.parent || generalPath(other) === generalPath(field)) &&
      isValue(other.value) &&
      shapeOf(other.value) === shapeOf(field.value) &&
      other.value !== field.value,
  );
}

const isPort = (value: unknown): boolean => /^(8\d|[3-9]\d{3})$/.test(String(value));

/** The values that the same field has elsewhere in the application. Ports are neighbours of each other. */
function neighboursOf(field: Field, all: readonly Field[]): (string | number)[] {
  const roleOf = (other: Field): string =>
    isPort(other.value) ? 'port' : `${namesOf(other)} ${typeof other.key === 'number' || other.key}`;
  const role = roleOf(field);
  const values = all.filter((other) => isValue(other.value) && !isText(other.value) && roleOf(other) === role);
  return [...new Set(values.map(({ value }) => value))].filter((value) => String(value) !== String(field.value));
}

/** The ports and names of the application, which a file may mention in each other's place. */
function mentionable(all: readonly Field[]): string[][] {
  const ports = all.filter(({ value }) => isPort(value));
  const services = all.filter(({ object, path }) => object.kind === 'Service' && path === 'metadata.name');
  return [ports, services].map((fields) => [...new Set(fields.map(({ value }) => String(value)))]);
}

const mentionPattern = (all: readonly Field[]): RegExp =>
  new RegExp(
    `(?<![\\w-])(${mentionable(all)
      .filter((group) => group.length > 1)
      .flat()
      .join('|')})(?![\\w-])`,
    'g',
  );

const otherUnits: Readonly<Record<string, readonly string[]>> = {
  Mi: ['m', '', 'Ki', 'Gi', 'k'],
  m: ['', 'M', 'Mi'],
};
const quantity = /^(\d+)(Mi|m)$/;

export const operators: Readonly<Record<string, Operator>> = {
  'misspelt-value': {
    share: 24,
    fits: ({ value }) => isValue(value) && /\w\w/.test(String(value)) && !quantity.test(String(value)),
    apply: (field, _, random) =>
      isText(field.value) && /\w{3}/.test(field.value)
        ? replaceWord(field, wordPattern, random, (word) => typo(word, random))
        : set(field, typo(String(field.value), random)),
  },
  'misspelt-key': {
    share: 18,
    removes: true,
    fits: ({ key, path }) => typeof key === 'string' && path !== 'metadata.name',
    apply(field, _, random) {
      const key = String(field.key);
      const wrong = key !== key.toLowerCase() && random.chance(0.3) ? key.toLowerCase() : typo(key, random);
      delete field.parent[key];
      field.parent[wrong] = field.value;
      return { description: `${key} -> ${wrong}`, words: [...namesOf(field), wrong] };
    },
  },
  dropped: {
    share: 18,
    removes: true,
    fits: ({ path }) => path !== 'metadata.name',
    apply(field) {
      if (Array.isArray(field.parent)) field.parent.splice(Number(field.key), 1);
      else delete field.parent[field.key];
      return { description: `was ${show(field.value)}`, words: namesOf(field) };
    },
  },
  swapped: {
    share: 12,
    fits: (field, all) => isValue(field.value) && siblingsOf(field, all).length > 0,
    apply(field, all, random) {
      const other = random.pick(siblingsOf(field, all));
      const words = [...set(field, other.value).words, ...set(other, field.value).words];
      return { description: `${show(field.value)} with ${other.path} ${show(other.value)}`, words };
    },
  },
  unit: {
    share: 10,
    fits: ({ value }) => quantity.test(String(value)) && typeof value === 'string',
    apply(field, _, random) {
      const [, amount, unit] = quantity.exec(field.value)!;
      return set(field, amount + random.pick(otherUnits[unit]));
    },
  },
  neighbour: {
    share: 18,
    fits: (field, all) =>
      isValue(field.value) &&
      field.path !== 'metadata.name' &&
      (mentionPattern(all).test(String(field.value)) && /[\s:=]/.test(String(field.value))
        ? true
        : !isText(field.value) && neighboursOf(field, all).length > 0),
    apply(field, all, random) {
      if (!/[\s:=]/.test(String(field.value)) || !mentionPattern(all).test(field.value))
        return set(field, random.pick(neighboursOf(field, all)));
      const othersOf = (word: string): string[] => mentionable(all).find((group) => group.includes(word))!;
      return replaceWord(field, mentionPattern(all), random, (word) =>
        random.pick(othersOf(word).filter((other) => other !== word)),
      );
    },
  },
};

/** Changes that break nothing, and that `why` must not blame. */
export const decoyFor = ({ kind }: Manifest): object =>
  ({
    ConfigMap: { data: { LOG_FORMAT: 'json' } },
    Deployment: { spec: { revisionHistoryLimit: 4 } },
    Service: { spec: { sessionAffinity: 'ClientIP' } },
  })[kind] ?? { metadata: { annotations: { 'example.test/owner': 'platform' } } };
