// A running `rclone serve restic --stdio`. It speaks HTTP/2 over a socket pair, so nothing else can connect to it.
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from 'node:http2';
import { createInterface } from 'node:readline';
import type { Duplex } from 'node:stream';
import { within } from '../../../../lib/bounded-wait.ts';
import { errorMessage } from '../../../../lib/errors.ts';
import { pollUntil } from '../../../../lib/retry.ts';
import { spawnTethered } from '../../../../lib/supervisor/spawn-child.ts';
import { parseMessage } from '../errors.ts';
import type { RestRequest, RestResponse } from './rest-protocol.ts';
import { layoutPathOf } from './storage.ts';

/** rclone would inherit balsad's protection from the OOM killer. */
export const rcloneScript = 'echo 1000 >/proc/self/oom_score_adj; exec rclone "$@"';

/** Other servers change the repository too, so nothing is cached. Only the debug log says why a read has failed. */
const serveArgs = ['serve', 'restic', '--stdio', '--cache-objects=false', '--use-json-log', '-vv'];
const failedRequest = /request (\w+ )?error: |^list failed: /;
const missingFile = /: (object|directory) not found$/;
/** The log comes through another pipe than the response, so it may be read a moment later. */
const logDelayMs = 2000;
const windowBytes = 1 << 20;

interface Pending {
  readonly object: string;
  cause?: string;
}

export class RcloneServer {
  /** Resolves when rclone has ended. */
  readonly ended: Promise<unknown>;
  readonly stop: () => void;
  readonly #session: ClientHttp2Session;
  readonly #pending = new Set<Pending>();
  #lastError = '';
  #lastRetry = '';

  constructor(remote: string, env: Readonly<Record<string, string>>) {
    const args = ['-c', `${rcloneScript} <&3 >&3`, 'sh', ...serveArgs, remote];
    const child = spawnTethered({ program: '/bin/sh', args, env });
    const onError = (error: Error): void => {
      this.#lastError ||= error.message;
    };
    this.ended = once(child, 'close').catch(onError);
    this.stop = () => void child.stdin?.destroy();
    child.on('exit', this.stop);
    child.stdout!.resume();
    createInterface({ input: child.stderr! }).on('line', (line) => this.#onLog(line));

    const createConnection = (): Duplex => child.stdio[3] as Duplex;
    this.#session = connect('http://rclone', { createConnection, settings: { initialWindowSize: windowBytes } });
    this.#session.on('error', onError).on('close', this.stop);
  }

  #onLog(line: string): void {
    const { level, object, msg = line } = parseMessage<{ level: string; object: string; msg: string }>(line) ?? {};
    if (msg.startsWith('low level retry')) {
      this.#lastRetry = msg;
    } else if (failedRequest.test(msg)) {
      // Of a listing that it has retried, rclone logs only the error's type.
      const cause = msg.includes('wrappedRetryError') ? `list failed: ${this.#lastRetry}` : msg.trim();
      for (const pending of this.#pending) if (pending.object === object) pending.cause = cause;
    } else if (level !== 'debug' && level !== 'info' && !line.includes(' DEBUG : ')) {
      // Other debug lines quote the credentials.
      this.#lastError = msg;
    }
  }

  async #request(path: string, { method, headers, upload, signal }: RestRequest) {
    const stream = this.#session.request({ ':method': method, ':path': `/${path}`, ...headers }, { signal });
    if (upload !== undefined) {
      const body = createReadStream(upload.path).on('error', (error) => stream.destroy(error));
      body.pipe(stream).on('close', () => body.destroy());
    }
    const answer = await new Promise<IncomingHttpHeaders>((resolve, reject) => {
      stream.on('response', resolve).on('error', reject);
      stream.on('close', () => reject(new Error('no answer')));
    });
    return { status: Number(answer[':status']), length: Number(answer['content-length']), body: stream };
  }

  /** rclone also answers 404 when the storage fails, and restic would not retry that. The log tells the two apart. */
  async send(path: string, request: RestRequest): Promise<RestResponse | undefined> {
    const { signal } = request;
    const pending: Pending = { object: layoutPathOf(path).replace(/\/$/, '') };
    this.#pending.add(pending);
    try {
      const response = await this.#request(path, request).catch(async (error: unknown) => {
        signal.throwIfAborted();
        await within(logDelayMs, this.ended);
        throw new Error(`rclone: ${this.#lastError || errorMessage(error)}`);
      });
      if (response.status < 300) return response;

      response.body.destroy();
      const cause = await pollUntil(() => pending.cause, { intervalMs: 5, timeoutMs: logDelayMs, signal });
      if (response.status === 404 && (cause === undefined || missingFile.test(cause))) return undefined;
      throw new Error(`rclone: ${cause ?? `status ${response.status}`}`);
    } finally {
      this.#pending.delete(pending);
    }
  }
}
