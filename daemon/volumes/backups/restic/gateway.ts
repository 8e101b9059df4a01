// The backup gateway: restic's REST protocol on the API's port. Through it an agent reaches one volume's repository, without the
// storage's credentials, and can only add to it.
import { createHash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import type { Repository } from '../../../config/backup-config.ts';
import { unlessAborted } from '../../../lib/bounded-wait.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { pollUntil } from '../../../lib/retry.ts';
import { withUnnamedFile } from '../../../lib/unnamed-file.ts';
import { withAccess } from './access.ts';
import { causeOf } from './errors.ts';
import { gatewayPath } from './job-messages.ts';
import { addFile } from './storage/add-file.ts';
import { backendOf } from './storage/backends.ts';
import { IdlePool, type Open } from './storage/idle-pool.ts';
import { restMediaType } from './storage/rest-protocol.ts';
import { type ByteRange, type Storage, statusOfFailure, transferTimeoutMs, type Upload } from './storage/storage.ts';

type Headers = Record<string, string | number>;

/** The part of the API server's `Exchange` that the gateway uses. */
export interface GatewayExchange {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly bodyStream: NodeJS.ReadableStream;
  readonly headersSent: boolean;
  respond(status: number, headers: Headers, body: string): void;
  stream(status: number, headers: Headers): { write(chunk: Buffer): boolean; drained(): Promise<void>; end(): void };
  onClose(listener: () => void): void;
  abort(): void;
}

/** The access that a token allows at this moment. */
export interface GatewayAccess {
  readonly node: string;
  /** The volume's repository, with the storage's credentials. */
  readonly repository: Repository;
  /**
   * The first digits of the ID of the node's restic key. The gateway hides all other key files, because with them the
   * node could try to crack the user's password offline.
   */
  readonly keyId: string;
  /** The folders to which files may be added. */
  readonly writable: readonly string[];
}

export interface GatewayOptions {
  authorize(token: string): Promise<GatewayAccess | undefined>;
  /** The directory in which files in transit are buffered, as unnamed files. */
  readonly spoolDirectory: string;
  readonly logger: Logger;
}

interface GatewayRequest {
  readonly exchange: GatewayExchange;
  readonly token: string;
  readonly access: GatewayAccess;
  readonly storage: Storage;
  readonly folder: string;
  /** Empty for a list, and for `config`. */
  readonly name: string;
  readonly path: string;
  readonly signal: AbortSignal;
}

const mebibyte = 1 << 20;
/** restic's largest pack has 128 MiB, and may end with a large blob. */
const maxFileBytes = 192 * mebibyte;
/** The bytes that a read counts against `maxBytesInFlight`: the default size of a restic pack file. */
const readBytes = 16 * mebibyte;
const maxBytesInFlight = { ofNode: 256 * mebibyte, inAll: 1024 * mebibyte };
const maxRequestsOfNode = 64;
const admissionPollMs = 50;
const rememberedSnapshots = 256;
const pathPattern = /^(?:config|(data|index|keys|locks|snapshots)\/([0-9a-f]{64})?)$/;

class Refusal extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** The password of basic authentication. */
const tokenOf = ({ authorization = '' }: IncomingHttpHeaders): string =>
  Buffer.from(authorization.replace(/^Basic /, ''), 'base64')
    .toString()
    .replace(/^[^:]*:/, '');

function rangeOf({ range = 'bytes=0-' }: IncomingHttpHeaders): ByteRange {
  const [, start, end] = /^bytes=(\d{1,12})-(\d{1,12})?$/.exec(range) ?? [];
  if (start === undefined || Number(end) < Number(start)) throw new Refusal(416, 'give one range of bytes');
  return { start: Number(start), end: end === undefined ? undefined : Number(end) };
}

const isVisible = ({ folder, access }: GatewayRequest, name: string): boolean =>
  folder !== 'keys' || name.startsWith(access.keyId);

async function list(request: GatewayRequest): Promise<void> {
  const { exchange, storage, folder, signal } = request;
  if (folder === 'data') throw new Refusal(403, 'packs are not listed');
  const files = (await storage.list(folder, signal)).filter(({ name }) => isVisible(request, name));
  exchange.respond(200, { 'content-type': restMediaType }, JSON.stringify(files));
}

async function sizeOf(content: AsyncIterable<Uint8Array>): Promise<number> {
  let size = 0;
  for await (const chunk of content) size += chunk.length;
  return size;
}

async function read(request: GatewayRequest): Promise<void> {
  const { exchange, storage, name, path, signal } = request;
  const range = rangeOf(exchange.headers);
  const send = async (content: AsyncIterable<Uint8Array>, statedLength: number): Promise<void> => {
    // restic needs the size, which a proxy in front of the storage may leave out.
    const length = exchange.method === 'HEAD' && Number.isNaN(statedLength) ? await sizeOf(content) : statedLength;
    const isPart = exchange.headers.range !== undefined && length > 0;
    const response = exchange.stream(isPart ? 206 : 200, {
      ...(Number.isInteger(length) && { 'content-length': length }),
      ...(isPart && { 'content-range': `bytes ${range.start}-${range.start + length - 1}/*` }),
    });
    for await (const { buffer, byteOffset, byteLength } of exchange.method === 'HEAD' ? [] : content) {
      if (!response.write(Buffer.from(buffer, byteOffset, byteLength))) await response.drained();
      signal.throwIfAborted();
    }
    response.end();
  };
  if (!isVisible(request, name) || !(await storage.read(path, range, send, signal)))
    throw new Refusal(404, 'no such file');
}

/** A file's name is the digest of its content, so no upload can change a file that is there. */
async function receive(
  { exchange, name }: GatewayRequest,
  spoolDirectory: string,
  use: (upload: Upload) => Promise<void>,
): Promise<void> {
  const size = Number(exchange.headers['content-length']);
  const [sha256, md5] = [createHash('sha256'), createHash('md5')];
  let received = 0;
  async function* body(): AsyncGenerator<Uint8Array> {
    for await (const chunk of exchange.bodyStream as AsyncIterable<Buffer>) {
      received += chunk.length;
      if (received > size) throw new Refusal(400, 'the body is longer than its Content-Length');
      sha256.update(chunk);
      md5.update(chunk);
      yield chunk;
    }
  }
  await withUnnamedFile(spoolDirectory, body(), async (spooled) => {
    if (sha256.digest('hex') !== name) throw new Refusal(400, "the file's name is not its SHA-256");
    await use({ path: spooled, size: received, md5: md5.digest('base64') });
  });
}

export class BackupGateway {
  readonly #options: GatewayOptions;
  /** The requests that run or wait. */
  readonly #requests = new Set<{ readonly node: string; bytes: number }>();
  /**
   * The snapshot files that nodes have just added, as `<token> <path>`. The same token may delete them again, because a
   * backup job removes its new snapshot when it changes a tag, or when the snapshot lacks files.
   */
  #newSnapshots: string[] = [];
  /** The repositories in use, with their rclone or their ssh logins. */
  readonly #storages = new IdlePool<Storage>({ idleMs: 15_000, maxIdle: 4 });
  /** The files that are on their way to the storage, by repository and path. */
  readonly #uploads = new Map<string, { readonly adding: Promise<void>; readonly limit: AbortController }>();

  constructor(options: GatewayOptions) {
    this.#options = options;
  }

  /** `onAuthenticated` gets the node whose token the request has, before its body is read. */
  async handle(exchange: GatewayExchange, onAuthenticated?: (node: string) => void): Promise<void> {
    const ended = new AbortController();
    exchange.onClose(() => ended.abort());
    const timer = setTimeout(() => exchange.abort(), transferTimeoutMs).unref();
    let access: GatewayAccess | undefined;
    try {
      const token = tokenOf(exchange.headers);
      access = await this.#options.authorize(token);
      if (access === undefined) throw new Refusal(401, 'no backup or restore in flight has this token');
      onAuthenticated?.(access.node);
      const [path, folder = '', name = ''] = pathPattern.exec(exchange.url.slice(gatewayPath.length)) ?? [];
      if (path === undefined) throw new Refusal(403, 'this path is not valid in a restic repository');
      const request = { exchange, token, access, folder, name, path, signal: ended.signal };
      await this.#withStorage(access.repository, ended.signal, (storage) => this.#admit({ ...request, storage }));
    } catch (error) {
      if (!ended.signal.aborted) this.#fail(exchange, error, access);
    } finally {
      clearTimeout(timer);
    }
  }

  /** Ends the programs and connections that reach the storage. */
  stop(): void {
    for (const { limit } of this.#uploads.values()) limit.abort();
    this.#storages.closeAll();
  }

  #fail(exchange: GatewayExchange, error: unknown, access: GatewayAccess | undefined): void {
    // rclone quotes Azure's URLs, with the parts of a SAS in another order than the backup file has them.
    const message = errorMessage(error).replace(/\bsig=[^&\s"]+/g, 'sig=***');
    const cause = access ? causeOf([message], access.repository) : message;
    const isRefusal = error instanceof Refusal;
    if (!isRefusal) this.#options.logger.warn({ node: access?.node, cause }, 'the backup gateway cannot serve a node');
    if (exchange.headersSent) exchange.abort();
    else if (isRefusal) exchange.respond(error.status, { 'content-type': 'text/plain' }, cause);
    else exchange.respond(statusOfFailure(error), { 'content-type': 'text/plain' }, "see the server's log");
  }

  #withStorage(repository: Repository, signal: AbortSignal, use: (storage: Storage) => Promise<void>): Promise<void> {
    const backend = backendOf(repository);
    if (backend === undefined) throw new Refusal(401, 'the gateway does not serve this kind of storage');

    const { spoolDirectory } = this.#options;
    const open: Open<Storage> = (keep, closed) =>
      withAccess(repository, async (access) =>
        keep(await backend.open(repository, { access, spoolDirectory, signal: closed })),
      );
    return this.#storages.use(JSON.stringify(repository), open, signal, use);
  }

  /**
   * Serves a request once it fits within `maxBytesInFlight`. That bounds the bytes that are buffered on this server's
   * disk, in total and for each node.
   */
  async #admit(request: GatewayRequest): Promise<void> {
    const { exchange, access, signal } = request;
    const bytes = exchange.method === 'POST' ? Number(exchange.headers['content-length']) : readBytes;
    if (!(bytes >= 0 && bytes <= maxFileBytes)) throw new Refusal(413, 'give a Content-Length of at most 192 MiB');
    const ofNode = () => [...this.#requests].filter(({ node }) => node === access.node);
    if (ofNode().length >= maxRequestsOfNode) throw new Refusal(503, 'this node has too many requests in flight');
    const fits = (others: readonly { bytes: number }[], maxBytes: number): boolean =>
      others.reduce((sum, other) => sum + other.bytes, bytes) <= maxBytes;
    const entry = { node: access.node, bytes: 0 };
    this.#requests.add(entry);
    try {
      const reserve = (): boolean => {
        if (!fits(ofNode(), maxBytesInFlight.ofNode) || !fits([...this.#requests], maxBytesInFlight.inAll))
          return false;
        entry.bytes = bytes;
        return true;
      };
      await pollUntil(reserve, { intervalMs: admissionPollMs, signal });
      await this.#serve(request);
    } finally {
      this.#requests.delete(entry);
    }
  }

  /**
   * restic sees no progress while a pack goes on to the storage, and sends it again after five minutes. So that a slow
   * link gets anywhere, a pack's upload outlasts its request, and the repeated request waits for it.
   */
  #add({ token, access, storage, folder, path, signal }: GatewayRequest, upload: Upload): Promise<void> {
    const key = `${access.repository.location} ${path}`;
    const running = this.#uploads.get(key);
    if (running !== undefined) return unlessAborted(running.adding, signal);

    const onNew = (): void => {
      if (folder === 'snapshots')
        this.#newSnapshots = [...this.#newSnapshots, `${token} ${path}`].slice(-rememberedSnapshots);
    };
    const limit = new AbortController();
    const timer = setTimeout(() => limit.abort(), transferTimeoutMs).unref();
    const adding = addFile(storage, path, upload, { signal: folder === 'data' ? limit.signal : signal, onNew }).finally(
      () => {
        clearTimeout(timer);
        this.#uploads.delete(key);
      },
    );
    this.#uploads.set(key, { adding, limit });
    return adding;
  }

  async #serve(request: GatewayRequest): Promise<void> {
    const { exchange, token, access, storage, folder, name, path, signal } = request;
    if (['GET', 'HEAD'].includes(exchange.method)) return path.endsWith('/') ? list(request) : read(request);
    if (name === '' || !access.writable.includes(folder)) throw new Refusal(403, 'this file cannot be changed');
    if (exchange.method === 'POST')
      await receive(request, this.#options.spoolDirectory, (upload) => this.#add(request, upload));
    else if (exchange.method === 'DELETE' && (folder === 'locks' || this.#newSnapshots.includes(`${token} ${path}`)))
      await storage.remove(path, signal);
    else throw new Refusal(403, 'the repository is append-only');
    exchange.respond(200, {}, '');
  }
}
