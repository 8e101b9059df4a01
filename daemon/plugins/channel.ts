import { writeSync } from 'node:fs';
import type { Duplex } from 'node:stream';
import { ApiError } from '../apimachinery/api-error.ts';
import { parseExact, stringifyExact } from '../apimachinery/exact-json.ts';
import type { Status } from '../apimachinery/types/meta-v1.ts';
import { errorMessage } from '../lib/errors.ts';
import { type Fault, PluginError } from './fault.ts';

type Methods = Record<string, (params: never) => unknown>;

/** A call has `method` and `id`, a notification only `method`, an answer only `id`. */
interface Message {
  readonly id?: number;
  readonly method?: string;
  readonly params?: unknown;
  readonly result?: unknown;
  readonly status?: Status;
  readonly fault?: Fault;
}

interface Pending {
  readonly resolve: (result: never) => void;
  readonly reject: (error: Error) => void;
  readonly deadline: number;
}

export class CallTimeoutError extends Error {}

export interface ChannelOptions {
  /** The socket's descriptor, if known. It must not block. Writing to it takes less time than the stream does. */
  readonly fd?: number;
  /** The length of the longest message that is read. */
  readonly maxLength: number;
  /** The other side has sent nonsense. */
  readonly onError: (error: unknown) => void;
}

/** Calls in both directions over one socket, as lines of JSON. Its owner passes what it reads to `receive`. */
export class Channel<Remote extends Methods, Local extends Methods> {
  readonly #socket: Duplex;
  readonly #local: Local;
  readonly #options: ChannelOptions;
  readonly #pending = new Map<number, Pending>();
  #nextId = 0;
  #now = 0;
  #partial = '';
  #closedBy: Error | undefined;

  constructor(socket: Duplex, local: Local, options: ChannelOptions) {
    this.#socket = socket;
    this.#local = local;
    this.#options = options;
    // The other process has ended, which the owner of the channel learns with its cause.
    socket.on('error', () => undefined);
  }

  get isIdle(): boolean {
    return this.#pending.size === 0;
  }

  receive(text: string): void {
    try {
      if (this.#closedBy === undefined) this.#read(text);
    } catch (error) {
      this.#options.onError(error);
    }
  }

  /** The timeout runs by `advance`, so that a call costs no timer. */
  call<Name extends keyof Remote & string>(
    method: Name,
    params: Parameters<Remote[Name]>[0],
    timeoutMs = Number.POSITIVE_INFINITY,
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    if (this.#closedBy !== undefined) return Promise.reject(this.#closedBy);
    return new Promise((resolve, reject) => {
      const id = this.#nextId++;
      this.#send({ id, method, params });
      this.#pending.set(id, { resolve, reject, deadline: this.#now + timeoutMs });
    });
  }

  notify<Name extends keyof Remote & string>(method: Name, params: Parameters<Remote[Name]>[0]): void {
    this.#send({ method, params });
  }

  /** Resolves when the kernel has taken all that was sent so far. */
  flushed(): Promise<void> {
    return new Promise((resolve) => this.#socket.write('', () => resolve()));
  }

  advance(ms: number): void {
    this.#now += ms;
    for (const [id, { deadline, reject }] of this.#pending) {
      if (deadline >= this.#now) continue;
      this.#pending.delete(id);
      reject(new CallTimeoutError());
    }
  }

  /** Rejects the calls in flight, and all later ones. */
  close(error: Error): void {
    this.#closedBy ??= error;
    for (const { reject } of this.#pending.values()) reject(error);
    this.#pending.clear();
    this.#socket.destroy();
  }

  #send(message: Message): void {
    if (this.#socket.destroyed) return;
    const line = `${stringifyExact(message)}\n`;
    const written = this.#writeDirectly(line);
    if (written === 0) this.#socket.write(line);
    else if (written < Buffer.byteLength(line)) this.#socket.write(Buffer.from(line).subarray(written));
  }

  /** Returns the number of bytes that the kernel has taken. */
  #writeDirectly(line: string): number {
    const { fd } = this.#options;
    if (fd === undefined || !this.#socket.writable || this.#socket.writableLength > 0) return 0;
    try {
      return writeSync(fd, line);
    } catch {
      // The socket is full or broken. The stream handles both.
      return 0;
    }
  }

  #read(text: string): void {
    let start = 0;
    for (let end = text.indexOf('\n'); end >= 0; end = text.indexOf('\n', start)) {
      const line = this.#partial + text.slice(start, end);
      this.#partial = '';
      start = end + 1;
      this.#handle(parseExact(line) as Message);
    }
    this.#partial += text.slice(start);
    const { maxLength } = this.#options;
    if (this.#partial.length > maxLength) throw new Error(`a message is larger than ${maxLength >> 20} MiB`);
  }

  #handle({ id, method, params, result, status, fault }: Message): void {
    if (method === undefined) {
      const pending = this.#pending.get(id!);
      this.#pending.delete(id!);
      if (status !== undefined) pending?.reject(new ApiError(status));
      else if (fault !== undefined) pending?.reject(new PluginError(fault));
      else pending?.resolve(result as never);
    } else if (id === undefined) this.#local[method]!(params as never);
    else this.#answer(id, method, params);
  }

  #answer(id: number, method: string, params: unknown): void {
    const succeed = (result: unknown): void => this.#send({ id, result });
    const fail = (error: unknown): void => {
      if (error instanceof ApiError) this.#send({ id, status: error.status });
      else if (error instanceof PluginError) this.#send({ id, fault: error.fault });
      else this.#send({ id, fault: { message: errorMessage(error), location: '' } });
    };
    try {
      const result = this.#local[method]!(params as never);
      if (result instanceof Promise) result.then(succeed).catch(fail).catch(this.#options.onError);
      else succeed(result);
    } catch (error) {
      fail(error);
    }
  }
}
