// Reads k3s's registries.yaml. No message quotes a value that may be a credential.
import { existsSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { lineOfField } from '../../apimachinery/source-lines.ts';
import { InputError, readTextFile } from '../../apimachinery/text-file.ts';
import { parseYamlDocuments } from '../../apimachinery/yaml-reader.ts';
import type { RegistryAuth } from '../runtime/runtime.ts';
import { type Endpoint, parseEndpoint, registryNameOf, wildcard } from './endpoint.ts';
import { type PrefixRewrite, prefixRewriteOf } from './prefix-rewrite.ts';

export interface Mirror {
  readonly endpoints: readonly Endpoint[];
  readonly rewrites: readonly PrefixRewrite[];
}

export interface RegistryTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  readonly skipVerify: boolean;
}

/** The keys of the maps are registries as images name them, or `*`. */
export interface Registries {
  readonly mirrors: Map<string, Mirror>;
  /** Undefined for a registry that is listed without `tls`, so that the wildcard's does not apply. */
  readonly tls: Map<string, RegistryTls | undefined>;
  readonly logins: Map<string, RegistryAuth>;
  /** The entries that have no effect, each with its line and reason. */
  readonly problems: string[];
}

type Path = readonly string[];

const booleans = { true: /^(true|yes|on|y)$/i, false: /^(false|no|off|n|)$/i };

/** The values of one file, by their paths. As in k3s, a scalar is the text that was written, and the last of two keys counts. */
class Fields {
  readonly problems: string[] = [];
  readonly file: string;
  readonly #text: string;
  readonly #root: unknown;

  constructor(file: string) {
    this.file = file;
    this.#text = readTextFile(file);
    const documents = parseYamlDocuments(this.#text, 'text');
    // YAML takes a password that starts with ! for a tag, and its value for empty.
    const tagged = this.#text.split('\n').findIndex((line) => /^ *password: +![^!]/.test(line)) + 1;
    const badLine = documents.find(({ refusal }) => refusal)?.refusal?.line ?? tagged;
    if (badLine > 0)
      throw new InputError(file, badLine, 'not valid YAML: indent with plain spaces, and quote "*" and passwords');
    const [first, second] = documents.filter(({ value }) => value !== null);
    for (const { line, cause } of first?.repeated ?? [])
      this.problems.push(`${file}:${line}: ${cause}: the last counts`);
    if (second !== undefined) this.problems.push(`${file}:${second.line}: only the first document is read`);
    this.#root = first?.value;
  }

  error(path: Path, cause: string): InputError {
    return new InputError(this.file, lineOfField(this.#text, path), `${path.at(-1) ?? 'the file'} ${cause}`);
  }

  report(path: Path, cause: string): void {
    this.problems.push(`${this.file}:${lineOfField(this.#text, path)}: ${cause}`);
  }

  /** Returns the keys of a map, and reports those that are not `known`. */
  keys(path: Path, known?: readonly string[]): string[] {
    const value = this.#at(path) ?? {};
    if (typeof value !== 'object' || Array.isArray(value)) throw this.error(path, 'must be a map of keys and values');
    const keys = Object.keys(value);
    for (const key of known === undefined ? [] : keys.filter((one) => !known.includes(one)))
      this.report(
        [...path, key],
        `the key ${/^[\w-]*/.exec(key)?.[0]} has no effect, as in k3s: the keys here are ${known?.join(', ')}`,
      );
    return keys;
  }

  items(path: Path): Path[] {
    const value = this.#at(path) ?? [];
    if (!Array.isArray(value)) throw this.error(path, 'must be a list');
    return value.map((_, index) => [...path, String(index)]);
  }

  text(path: Path): string {
    const value = this.#at(path) ?? '';
    if (typeof value === 'object') throw this.error(path, 'must be text: quote it');
    return String(value);
  }

  #at(path: Path): unknown {
    return path.reduce((value, step) => Object(value)[step], this.#root);
  }
}

function readMirror(fields: Fields, path: Path): Mirror {
  fields.keys(path, ['endpoint', 'rewrite']);
  const items = fields.items([...path, 'endpoint']);
  const endpoints = items.flatMap((item) => {
    const endpoint = parseEndpoint(fields.text(item));
    if (endpoint === undefined) fields.report(item, 'this endpoint is left out: write [http[s]://]host[:port][/path]');
    else if (fields.text(item).includes('@'))
      fields.report(item, 'the login in this URL has no effect, as in k3s: put it into configs');
    return endpoint ?? [];
  });
  // Otherwise the registry itself would be asked, even where that is switched off.
  if (items.length > 0 && endpoints.length === 0)
    throw fields.error([...path, 'endpoint'], 'has no valid item: write [http[s]://]host[:port][/path]');
  const rewrites = fields.keys([...path, 'rewrite']).flatMap((pattern) => {
    const at = [...path, 'rewrite', pattern];
    const rewrite = prefixRewriteOf(pattern, fields.text(at));
    if (rewrite === undefined)
      fields.report(
        at,
        `the rewrite of ${pattern} has no effect: containerd can only put a path before an image's whole name, as in "^(.*)$": "mirror/$1"`,
      );
    return rewrite ?? [];
  });
  return { endpoints, rewrites };
}

const tokenAdvice = ': for a token without a user, write identity_token';

function readLogin(fields: Fields, path: Path): RegistryAuth | undefined {
  const names = ['username', 'password', 'auth', 'identity_token'];
  fields.keys(path, names);
  const [username, password = '', auth, identityToken] = names.map((name) => fields.text([...path, name]));
  // The kinds of credentials take precedence in containerd's order.
  if (username) return { username, password };
  if (identityToken) return { identityToken };
  if (auth) {
    const [user = '', ...rest] = Buffer.from(auth, 'base64').toString().split(':');
    if (user !== '' && rest.length > 0) return { username: user, password: rest.join(':') };
    throw fields.error(
      [...path, 'auth'],
      `must be user:password in base64, and the user name must not be empty${tokenAdvice}`,
    );
  }
  // containerd would drop the password, and pull without a login.
  if (password) throw fields.error([...path, 'password'], `needs a username that is not empty${tokenAdvice}`);
  return undefined;
}

function readTls(fields: Fields, path: Path): RegistryTls | undefined {
  const names = ['ca_file', 'cert_file', 'key_file'];
  if (fields.keys(path, [...names, 'insecure_skip_verify']).length === 0) return undefined;
  const [ca = '', cert = '', key = ''] = names.map((name) => {
    const written = fields.text([...path, name]);
    const file = written && resolve(dirname(fields.file), written);
    if (file !== '' && !existsSync(file)) fields.report([...path, name], `${file} does not exist, so pulls fail`);
    return file;
  });
  if (key !== '' && cert === '') fields.report([...path, 'key_file'], 'key_file has no effect without cert_file');
  const at = [...path, 'insecure_skip_verify'];
  const skipVerify = booleans.true.test(fields.text(at));
  if (!skipVerify && !booleans.false.test(fields.text(at))) throw fields.error(at, 'must be true or false');
  return { ca, cert, key, skipVerify };
}

/** Returns the registries of a section, with the path of each. */
function registriesIn(fields: Fields, section: string): [name: string, path: Path][] {
  return fields.keys([section]).flatMap((key) => {
    const name = registryNameOf(key);
    if (name === undefined)
      fields.report([section, key], 'this entry has no effect: its key must be host[:port] or "*"');
    return name === undefined ? [] : [[name, [section, key]]];
  });
}

/** Throws InputError, or the error of the file system. */
export function readRegistriesFile(file: string): Registries {
  const fields = new Fields(file);
  fields.keys([], ['mirrors', 'configs']);
  const registries: Registries = { mirrors: new Map(), tls: new Map(), logins: new Map(), problems: fields.problems };
  for (const [name, path] of registriesIn(fields, 'mirrors')) {
    const mirror = readMirror(fields, path);
    if (mirror.endpoints.length > 0) registries.mirrors.set(name, mirror);
    else fields.report(path, `${name} has no endpoint, and Balsa has no embedded registry mirror`);
  }
  for (const [name, path] of registriesIn(fields, 'configs')) {
    fields.keys(path, ['auth', 'tls']);
    registries.tls.set(name, readTls(fields, [...path, 'tls']) ?? registries.tls.get(name));
    const login = readLogin(fields, [...path, 'auth']);
    if (login !== undefined && name !== wildcard) registries.logins.set(name, login);
    else if (login !== undefined)
      fields.report([...path, 'auth'], 'the login of "*" has no effect, as every registry would get it: name its host');
  }
  return registries;
}
