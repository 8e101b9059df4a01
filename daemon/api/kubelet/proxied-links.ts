import type { IncomingMessage } from 'node:http';
import { type Duplex, pipeline, type Readable } from 'node:stream';
import { createDeflateRaw, createGunzip, createGzip, createInflateRaw } from 'node:zlib';
import { RewritingStream } from 'parse5-html-rewriting-stream';
import { own } from '../../lib/own-keys.ts';

/** Where a browser finds what is proxied: pages that know nothing of it link to paths of their own server. */
export interface ProxiedPlace {
  /** Path that stands for the server's `/`, such as `/api/v1/namespaces/default/pods/p/proxy`. */
  readonly prefix: string;
  /** The server's own host and port. */
  readonly host: string;
  /** Host that the browser asked for. */
  readonly askedHost: string;
}

/** Attributes that hold URLs, by element. */
const urlAttributes: Readonly<Record<string, readonly string[]>> = {
  a: ['href'],
  applet: ['codebase'],
  area: ['href'],
  audio: ['src'],
  base: ['href'],
  blockquote: ['cite'],
  body: ['background'],
  button: ['formaction'],
  command: ['icon'],
  del: ['cite'],
  embed: ['src'],
  form: ['action'],
  frame: ['longdesc', 'src'],
  head: ['profile'],
  html: ['manifest'],
  iframe: ['longdesc', 'src'],
  img: ['longdesc', 'src', 'usemap'],
  input: ['src', 'usemap', 'formaction'],
  ins: ['cite'],
  link: ['href'],
  object: ['classid', 'codebase', 'data', 'usemap'],
  q: ['cite'],
  script: ['src'],
  source: ['src'],
  video: ['poster', 'src'],
};

const urlParts = /^(?:([a-z][a-z0-9+.-]*):)?(?:\/\/([^/?#]*))?([^?#]*)(.*)$/is;

/** Leads a URL of the server through the proxy. Relative ones find their way, and other hosts are none of ours. */
export function proxiedUrl(url: string, { prefix, host, askedHost }: ProxiedPlace): string {
  const [, scheme, target = '', path = '', rest = ''] = urlParts.exec(url) ?? [];
  if ((target !== '' && target !== host && target !== askedHost) || !path.startsWith('/')) return url;
  const origin = target !== '' && target === askedHost ? `${scheme === undefined ? '' : `${scheme}:`}//${target}` : '';
  return `${origin}${path.startsWith(prefix) ? path : prefix + path}${rest}`;
}

const codings: Readonly<Record<string, readonly [() => Duplex, () => Duplex]>> = {
  gzip: [createGunzip, createGzip],
  deflate: [createInflateRaw, createDeflateRaw],
};

function linkRewriter(place: ProxiedPlace): Duplex {
  const rewriter = new RewritingStream();
  rewriter.on('startTag', (tag, raw) => {
    const changed = tag.attrs.filter(({ name, value }) => {
      const url = own(urlAttributes, tag.tagName)?.includes(name) === true ? proxiedUrl(value, place) : value;
      return url !== value;
    });
    for (const attribute of changed) attribute.value = proxiedUrl(attribute.value, place);
    if (changed.length > 0) rewriter.emitStartTag(tag);
    else rewriter.emitRaw(raw);
  });
  return rewriter;
}

/** The body of an answer with its links led through the proxy, where it is a page; undefined: it stays as it is. */
export function withProxiedLinks(response: IncomingMessage, place: ProxiedPlace): Readable | undefined {
  const type = (response.headers['content-type'] ?? '').split(';', 1)[0]!.trim();
  const coding = response.headers['content-encoding'] ?? '';
  if (type !== 'text/html' || (coding !== '' && own(codings, coding) === undefined)) return undefined;
  const [decode, encode] = own(codings, coding) ?? [];
  const steps = [decode?.(), linkRewriter(place), encode?.()].filter((step) => step !== undefined);
  if (decode === undefined) response.setEncoding('utf8');
  else steps[0]!.setEncoding('utf8');
  // What fails on the way fails for whoever reads the last of them.
  return pipeline([response, ...steps], () => {}) as unknown as Readable;
}
