import { setMaxListeners } from 'node:events';
import { runningTimeout } from '../running-timeout.ts';
import { FileProcess } from './file-process.ts';

export interface CallOptions {
  /** For each call; 10 s by default. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal | undefined;
}

export class NotRespondingError extends Error {
  override readonly name = 'NotRespondingError';

  constructor(path: string) {
    super(`the file system of ${path} is not responding; check its server or disk`);
  }
}

let processes: FileProcess[] = [];
const queues = new Map<string, CallQueue>();

function processWithFreeThread(): FileProcess {
  processes = processes.filter(({ hasEnded }) => !hasEnded);
  const found = processes.find(({ hasFreeThread }) => hasFreeThread) ?? new FileProcess();
  if (!processes.includes(found)) processes.push(found);
  return found;
}

/** The calls on one directory tree, which share one thread. A queue exists while it has calls in flight or open files. */
export class CallQueue {
  readonly process = processWithFreeThread();
  readonly #root: string;
  #holds = 0;
  /** The longest timeout that has expired since the last reply. */
  #silentMs = 0;

  static of(root: string): CallQueue {
    const known = queues.get(root);
    return known === undefined || known.process.hasEnded ? new CallQueue(root) : known;
  }

  private constructor(root: string) {
    this.#root = root;
    this.process.reserve();
    queues.set(root, this);
  }

  /** Keeps the queue in its process until the returned function is called. */
  hold(): () => void {
    this.#holds++;
    return () => {
      if (--this.#holds > 0) return;
      if (queues.get(this.#root) === this) queues.delete(this.#root);
      this.process.release();
    };
  }

  /** Queues a call, without a timeout. */
  send<T>(name: string, args: readonly unknown[]): Promise<T> {
    const release = this.hold();
    return this.process.call<T>(this.#root, name, args).finally(() => {
      this.#silentMs = 0;
      release();
    });
  }

  /** Waits for what `start` sends. Once the file system has been silent for the timeout, it rejects at once and sends nothing. */
  async wait<T>({ timeoutMs = 10_000, signal }: CallOptions, start: () => Promise<T>): Promise<T> {
    const cleanUps = [this.hold()];
    try {
      signal?.throwIfAborted();
      if (this.#silentMs >= timeoutMs) throw new NotRespondingError(this.#root);
      return await new Promise<T>((resolve, reject) => {
        const abort = (): void => reject(signal?.reason);
        if (signal !== undefined) setMaxListeners(0, signal);
        signal?.addEventListener('abort', abort);
        // Neither the child nor a running timeout keeps this process alive for the reply.
        const keepAlive = setTimeout(() => {}, 2 ** 31 - 1);
        cleanUps.push(
          () => signal?.removeEventListener('abort', abort),
          () => clearTimeout(keepAlive),
          runningTimeout(timeoutMs, () => {
            this.#silentMs = Math.max(this.#silentMs, timeoutMs);
            reject(new NotRespondingError(this.#root));
          }),
        );
        start().then(resolve, reject);
      });
    } finally {
      for (const cleanUp of cleanUps) cleanUp();
    }
  }
}
