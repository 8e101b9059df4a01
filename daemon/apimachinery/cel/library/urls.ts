import { parseRequestUri, type RequestUri } from '../../request-uri.ts';
import { reading, spend } from '../cost.ts';
import { fail } from '../errors.ts';
import { Instance, MadeMap, type Value } from '../values.ts';
import { type Extent, forEach, type Library } from './library.ts';

function read(text: string): RequestUri {
  const uri = parseRequestUri(text);
  return typeof uri === 'string' ? fail(`URL parse error during conversion from string: ${uri}`) : uri;
}

class Url extends Instance {
  readonly text: string;
  readonly parts: RequestUri;

  constructor(text: string) {
    super();
    const whole = read(text);
    this.text = text;
    // A request has no fragment, so the first reading has taken that for a part of the path or the query.
    this.parts = text.includes('#') ? read(text.slice(0, text.indexOf('#'))) : whole;
  }

  get type(): string {
    return 'kubernetes.URL';
  }

  override equals(other: this): boolean {
    return this.text === other.text;
  }
}

function queryOf({ query }: RequestUri): MadeMap {
  const all = new Map<string, string[]>();
  for (const [name, value] of new URLSearchParams(query)) {
    if (all.has(name)) all.get(name)!.push(value);
    else all.set(name, [value]);
  }
  return new MadeMap(all);
}

const escaped = (signs: string): string => Buffer.from(signs).toString('hex').toUpperCase().replace(/../g, '%$&');

const getters: Readonly<Record<string, (parts: RequestUri) => Value>> = {
  'getScheme(): string': ({ scheme }) => scheme,
  'getHost(): string': ({ host }) => host,
  'getHostname(): string': ({ host }) => host.replace(/:\d*$/, '').replace(/^\[(.*)\]$/, '$1'),
  'getPort(): string': ({ host }) => /:(\d*)$/.exec(host)?.[1] ?? '',
  'getEscapedPath(): string': ({ path }) => path.replace(/[^\w\-.~!$&'()*+,;=:@[\]%/]+/g, escaped),
  'getQuery(): map(string, list(string))': queryOf,
};

export const urls: Library = {
  'url(string): kubernetes.URL': {
    run: (text: string) => new Url(text),
    cost: (text) => reading(text.most),
    size: (text) => text.most,
  },
  'isURL(string): bool': (text: string) => {
    spend(Math.floor(text.length / 100));
    return typeof parseRequestUri(text) !== 'string';
  },
  ...forEach(Object.entries(getters), ([signature, get]) => ({
    [`(kubernetes.URL).${signature}`]: {
      run: ({ text, parts }: Url) => {
        spend(Math.floor(text.length / 100));
        return get(parts);
      },
      // An escaped byte takes three characters.
      size: (url: Extent) => (signature.startsWith('getEscapedPath') ? 3 : 1) * url.most,
    },
  })),
};
