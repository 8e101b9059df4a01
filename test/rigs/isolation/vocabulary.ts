// The words on which the product decides, read from its source, so that a new one joins the rig unlisted.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface Vocabulary {
  /** Each label or annotation key, with the values that stand near its uses. */
  readonly keys: Map<string, string[]>;
  /** Keys that the source puts together from a prefix and a name. Most of them are guesses. */
  readonly composedKeys: readonly string[];
  /** Each query parameter, with the values that stand near its uses. */
  readonly parameters: Map<string, string[]>;
  readonly mediaTypes: readonly string[];
  /** Paths of URLs. */
  readonly paths: readonly string[];
}

const domain = String.raw`(?:[a-z0-9-]+\.)+(?:io|com|org|sh|dev)`;
const keyLiteral = new RegExp(String.raw`(?:(\w+)(?::| =) )?'(${domain}/[A-Za-z][\w.-]*)'`, 'g');
const prefixLiteral = new RegExp(String.raw`(?:(\w+) = )?'(${domain}/|(?:[a-z]+\.){2}${domain})'`, 'g');

const unique = <T>(items: Iterable<T>): T[] => [...new Set(items)].sort();
const matchesIn = (texts: readonly string[], pattern: RegExp): string[] =>
  unique(texts.flatMap((text) => [...text.matchAll(pattern)].map((match) => match[1] ?? match[2])));
const wordsIn = (texts: readonly string[]): string[] => matchesIn(texts, /'([\w-]{1,30})'/g);

function sourcesIn(directory: string): string[] {
  const isProduct = (file: string): boolean => /\.ts$/.test(file) && !/\.test\.ts$|(^|\/)(testing|types)\//.test(file);
  const files = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter(isProduct).sort();
  return files.map((file) => readFileSync(join(directory, file), 'utf8'));
}

/** Returns the lines with each identifier. */
function linesByIdentifier(sources: readonly string[], identifiers: ReadonlySet<string>): Map<string, string[]> {
  const lines = new Map([...identifiers].map((identifier): [string, string[]] => [identifier, []]));
  for (const line of sources.flatMap((text) => text.split('\n')).filter((line) => line.includes("'")))
    for (const [, identifier] of line.matchAll(/(\w+)[\])]/g)) lines.get(identifier)?.push(line);
  return lines;
}

function keysIn(sources: readonly string[]): Map<string, string[]> {
  const literals = sources.flatMap((text) => [...text.matchAll(keyLiteral)]).filter(([, , key]) => !/\/v\d/.test(key));
  const lines = linesByIdentifier(sources, new Set(literals.map(([, identifier]) => identifier)));
  const keys = new Map<string, string[]>();
  for (const { 1: identifier, 2: key, input, index } of literals) {
    const rest = input.slice(index, input.indexOf('\n', index));
    const uses = (lines.get(identifier) ?? []).filter((line) => /annotation|label/i.test(line));
    keys.set(key, unique([...(keys.get(key) ?? []), ...wordsIn([rest, ...uses])]));
  }
  return keys;
}

function composedKeysIn(sources: readonly string[]): string[] {
  const composed = sources.flatMap((text) =>
    [...text.matchAll(prefixLiteral)].flatMap(([, identifier, prefix]) => {
      const users = identifier?.endsWith('Prefix') ? sources.filter((other) => other.includes(identifier)) : [text];
      if (!users.some((user) => /annotations|labels/.test(user)) || prefix.endsWith('.k8s.io')) return [];
      const names = matchesIn(users, /'([a-z]+(?:[-.][a-z]+)*)'|\}\/([a-z][a-z-]+)/g);
      return names.map((name) => `${prefix.replace(/\/$/, '')}/${name}`);
    }),
  );
  return unique(composed);
}

function parametersIn(sources: readonly string[]): Map<string, string[]> {
  const parameters = new Map<string, string[]>();
  for (const text of sources)
    for (const [, name, rest] of text.matchAll(/(?:query|searchParams)(?:\.(?:get|has|getAll)\(|, )'(\w+)'(.*)/g))
      parameters.set(name, unique([...(parameters.get(name) ?? []), ...wordsIn([rest])]));
  return parameters;
}

/** Reads the source beside `dist`, or else this checkout's. */
export function readVocabulary(dist: string): Vocabulary {
  const daemon = [join(dist, '../daemon'), new URL('../../../daemon', import.meta.url).pathname].find(existsSync)!;
  const sources = sourcesIn(daemon);
  const servers = ['api', 'kubelet/server'].flatMap((folder) => sourcesIn(join(daemon, folder)));
  const isFilePath = (path: string): boolean => existsSync(`/${path.split('/')[1]}`);
  return {
    keys: keysIn(sources),
    composedKeys: composedKeysIn(sources),
    parameters: parametersIn(servers),
    mediaTypes: matchesIn(sources, /'(application\/[\w.+;=-]+)'/g),
    paths: matchesIn(servers, /'(\/[a-z.][\w./-]+)'/gi).filter((path) => !isFilePath(path)),
  };
}
