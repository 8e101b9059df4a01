import { randomUUID } from 'node:crypto';
import { promisify } from 'node:util';
import { createGzip, gzip } from 'node:zlib';
import type { ApiError } from '../../apimachinery/api-error.ts';
import { stringifyExact } from '../../apimachinery/exact-json.ts';
import type { KubernetesObject } from '../../apimachinery/resource.ts';
import { writeYaml } from '../../apimachinery/yaml.ts';
import { noteAnswer, noteAnswerBytes } from '../audit/notes.ts';
import { encodeObject, protobufType } from '../protobuf/envelope.ts';
import type { Exchange, ResponseHeaders, ResponseStream } from './exchange.ts';
import { errorFormat, type Representation } from './negotiate.ts';

/** Responses from this size on are compressed for clients that ask. */
const gzipFrom = 128 * 1024;

/** A warning as the `Warning` header carries it. */
function warningHeader(text: string): string {
  return `299 - "${text.replace(/[\\"]/g, '\\$&').replace(/[\r\n]+/g, ' ')}"`;
}

const maxWarningBytes = 4096;

/** Returns a request's audit ID: the client's own, or one generated at the first call. */
export function auditIdOf({ headers }: Exchange): string {
  const given = headers['audit-id'];
  if (typeof given === 'string' && /^[\x21-\x7e]{1,64}$/.test(given)) return given;
  const made = randomUUID();
  headers['audit-id'] = made;
  return made;
}

/** Returns the headers of every response, including errors. */
export function commonHeaders(exchange: Exchange, warnings: readonly string[] = []): ResponseHeaders {
  const headers: ResponseHeaders = {
    'Audit-Id': auditIdOf(exchange),
    'Cache-Control': 'no-cache, private',
  };
  const { flow } = exchange;
  if (flow !== undefined) {
    headers['X-Kubernetes-PF-FlowSchema-UID'] = flow.schemaUid;
    headers['X-Kubernetes-PF-PriorityLevel-UID'] = flow.level.uid;
  }
  if (warnings.length > 0) {
    const unique = [...new Set(warnings)];
    let room = maxWarningBytes;
    // biome-ignore lint/suspicious/noControlCharactersInRegex: header values may not hold them
    const values = unique.map(warningHeader).map((value) => value.replace(/[\x00-\x1f\x7f]|[^\x00-\xff]/g, '?'));
    headers['Warning'] = values.filter((value) => {
      room -= value.length;
      return room >= 0;
    });
  }
  return headers;
}

export function acceptsGzip(exchange: Exchange): boolean {
  const header = exchange.headers['accept-encoding'];
  return typeof header === 'string' && /(^|[\s,])gzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/.test(header);
}

/** Whether a person is likely to look at the bytes: curl and browsers get indented JSON, as from kube-apiserver. */
export function wantsPretty(exchange: Exchange, query: URLSearchParams): boolean {
  const pretty = query.get('pretty') ?? '';
  if (pretty !== '') return /^(1|t|T|TRUE|true|True)$/.test(pretty);
  if (exchange.headers.accept?.includes('pretty=1')) return true;
  const agent = exchange.headers['user-agent'];
  return (
    typeof agent === 'string' &&
    (agent.startsWith('curl') || agent.startsWith('Mozilla/5.0') || agent.startsWith('Wget'))
  );
}

/** Sends bytes that are ready, compressed when that was asked for and pays. */
export function sendBytes(
  exchange: Exchange,
  status: number,
  headers: ResponseHeaders,
  contentType: string,
  body: Buffer | string,
  encoding?: 'utf8' | 'latin1',
): void {
  noteAnswerBytes(exchange, body, encoding);
  headers['Content-Type'] = contentType;
  if (body.length <= gzipFrom || !acceptsGzip(exchange)) {
    exchange.respond(status, headers, body, encoding);
    return;
  }
  gzip(typeof body === 'string' ? Buffer.from(body, encoding) : body, { level: 1 }, (error, compressed) => {
    if (error !== null) {
      exchange.respond(status, headers, body, encoding);
      return;
    }
    sayGzip(headers);
    exchange.respond(status, headers, compressed);
  });
}

const gzipped = new WeakMap<Buffer, Promise<Buffer>>();
const sharedChunkBytes = 64 * 1024;

/** Sends a document that many ask for: compressed once for all, and in chunks, so that TLS makes no whole copy for a slow client. */
export async function sendShared(
  exchange: Exchange,
  headers: ResponseHeaders,
  contentType: string,
  document: Buffer,
): Promise<void> {
  if (document.length <= gzipFrom) return sendBytes(exchange, 200, headers, contentType, document);
  noteAnswerBytes(exchange, document);
  let bytes = document;
  if (acceptsGzip(exchange)) {
    const compressed = gzipped.get(document) ?? promisify(gzip)(document, { level: 1 });
    gzipped.set(document, compressed);
    bytes = await compressed;
    sayGzip(headers);
  }
  if (exchange.headersSent) return;
  const body = openBody(
    exchange,
    200,
    { ...headers, 'Content-Type': contentType, 'Content-Length': bytes.length },
    false,
  );
  for (let at = 0; at < bytes.length && !exchange.isClosed; at += sharedChunkBytes) {
    await body.write(bytes.subarray(at, at + sharedChunkBytes));
  }
  body.end();
}

export function sayGzip(headers: ResponseHeaders): void {
  headers['Content-Encoding'] = 'gzip';
  headers['Vary'] = headers['Vary'] === undefined ? 'Accept-Encoding' : `${headers['Vary']}, Accept-Encoding`;
}

/** Sends a value as JSON, YAML or protobuf. */
export function sendValue(
  exchange: Exchange,
  status: number,
  headers: ResponseHeaders,
  value: unknown,
  options: { readonly format: Representation['format']; readonly pretty: boolean; readonly contentType?: string },
): void {
  noteAnswer(exchange, value);
  if (options.format === 'protobuf') {
    sendBytes(exchange, status, headers, options.contentType ?? protobufType, encodeObject(value as KubernetesObject));
    return;
  }
  if (options.format === 'yaml') {
    sendBytes(exchange, status, headers, options.contentType ?? 'application/yaml', writeYaml(value));
    return;
  }
  const text = stringifyExact(value, options.pretty ? 2 : undefined);
  sendBytes(exchange, status, headers, options.contentType ?? 'application/json', `${text}\n`);
}

export function sendText(exchange: Exchange, status: number, text: string, headers?: ResponseHeaders): void {
  const all = headers ?? commonHeaders(exchange);
  all['Content-Type'] = 'text/plain; charset=utf-8';
  all['X-Content-Type-Options'] = 'nosniff';
  exchange.respond(status, all, text);
}

/** Sends a failure as its Status object. */
export function sendError(exchange: Exchange, error: ApiError, warnings: readonly string[] = []): void {
  if (exchange.headersSent) {
    exchange.abort();
    return;
  }
  const headers = commonHeaders(exchange, warnings);
  // Refusals repeat what the request says: no browser may take that for a page.
  if (error.code === 403) headers['X-Content-Type-Options'] = 'nosniff';
  const retry = error.status.details?.retryAfterSeconds;
  if (retry !== undefined && retry > 0) headers['Retry-After'] = String(retry);
  const format = errorFormat(exchange.headers.accept);
  // A client that accepts none of the API's formats is probably a person, and gets indented JSON.
  const pretty = format === undefined || wantsPretty(exchange, noQuery);
  sendValue(exchange, error.code, headers, error.status, { format: format ?? 'json', pretty });
}

const noQuery = new URLSearchParams();

export interface ResponseBody {
  /** Waits while the client is behind; returns whether `chunk` may be written over. */
  write(chunk: Buffer): Promise<boolean>;
  end(): void;
}

/** A stream of response bytes, compressed or not. */
export function openBody(
  exchange: Exchange,
  status: number,
  headers: ResponseHeaders,
  compress: boolean,
): ResponseBody {
  if (!compress) {
    const stream = exchange.stream(status, headers);
    return {
      async write(chunk) {
        if (!stream.write(chunk)) await stream.drained();
        return stream.backlog === 0;
      },
      end: () => stream.end(),
    };
  }
  headers['Content-Encoding'] = 'gzip';
  headers['Vary'] = 'Accept-Encoding';
  const stream: ResponseStream = exchange.stream(status, headers);
  const compressor = createGzip({ level: 1 });
  compressor.on('data', (chunk: Buffer) => {
    if (stream.write(chunk)) return;
    compressor.pause();
    void stream.drained().then(() => compressor.resume());
  });
  compressor.on('end', () => stream.end());
  exchange.onClose(() => compressor.destroy());
  compressor.on('error', () => exchange.abort());
  return {
    write: (chunk) =>
      new Promise((resolve) => {
        const lost = () => resolve(false);
        compressor.once('close', lost);
        compressor.write(chunk, () => {
          compressor.off('close', lost);
          resolve(true);
        });
      }),
    end: () => {
      compressor.end();
    },
  };
}
