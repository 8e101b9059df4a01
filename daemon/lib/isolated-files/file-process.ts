import type { ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import { spawnChild } from '../supervisor/spawn-child.ts';

const threadsPerProcess = 128;
/** Longer than the usual intervals of scrapes and volume checks, which would otherwise each start a process. */
const idleTimeoutMs = 90_000;

/**
 * Calls functions of `node:fs` or of `own`, in order within each queue, so a queue holds at most one thread. It ends by SIGKILL, because `exit`
 * waits for all threads. It is text so that it cannot differ from a daemon whose files have been upgraded.
 */
const program = `
process.title = 'balsa-files';
const fs = require('node:fs');
const tails = new Map();
const directories = new Map();
let lastDirectory = 0;
const own = {
  async readBytes(fd, length, position) {
    const { buffer, bytesRead } = await require('node:util').promisify(fs.read)(fd, Buffer.alloc(length), 0, length, position);
    return buffer.toString('base64', 0, bytesRead);
  },
  async openDirectory(path) {
    const directory = await fs.promises.opendir(path, { encoding: 'buffer', bufferSize: 256 });
    directories.set(++lastDirectory, directory);
    return lastDirectory;
  },
  async readDirectory(id, count) {
    const names = [];
    for (let entry; names.length < count && (entry = await directories.get(id).read()); ) names.push(entry.name.toString('latin1'));
    return names;
  },
  closeDirectory: (id) => directories.get(id).close().finally(() => directories.delete(id)),
};
const end = () => process.kill(process.pid, 'SIGKILL');
process.stdout.on('error', end);
require('node:readline').createInterface({ input: process.stdin }).on('close', end).on('line', (line) => {
  const { id, queue, name, args } = JSON.parse(line);
  const call = own[name] ?? require('node:util').promisify(fs[name].native ?? fs[name]);
  const tail = Promise.resolve(tails.get(queue))
    .then(() => call(...args.map((arg) => (arg?.latin1 === undefined ? arg : Buffer.from(arg.latin1, 'latin1')))))
    .then((value) => ({ id, value }), ({ message, code }) => ({ id, error: { message, code } }))
    .then((reply) => {
      if (tails.get(queue) === tail) tails.delete(queue);
      process.stdout.write(JSON.stringify(reply) + '\\n');
    });
  tails.set(queue, tail);
});`;

interface Reply {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: { readonly message: string; readonly code?: string };
}

/** Node's readline also ends lines at U+2028 and U+2029, which file names may contain. */
const withoutSeparators = (json: string): string =>
  json.replaceAll('\u2028', '\\u2028').replaceAll('\u2029', '\\u2029');

/** A child process that makes file system calls. It ends with this process, and never keeps it alive. */
export class FileProcess {
  readonly #child: ChildProcess;
  readonly #waiting = new Map<number, (reply: Reply) => void>();
  #nextId = 0;
  #users = 0;
  #idleTimer: NodeJS.Timeout | undefined;
  #failure: Error | undefined;

  constructor() {
    const variables = [`UV_THREADPOOL_SIZE=${threadsPerProcess}`, 'UV_USE_IO_URING=0', 'MALLOC_ARENA_MAX=1'];
    // The smallest young generation saves a few MiB.
    const args = [...variables, process.execPath, '--max-semi-space-size=1', '--eval', program];
    this.#child = spawnChild({ program: '/usr/bin/env', args }, ['pipe', 'pipe', 'ignore']);
    this.#child.on('error', (error) => this.#end(error.message)).unref();
    const { stdin, stdout } = this.#child;
    if (!stdin || !stdout) return;
    for (const pipe of [stdin, stdout]) (pipe as Socket).unref().on('error', (error) => this.#end(error.message));
    this.#child.on('exit', (code, signal) => this.#end(signal ?? `exit status ${code}`));
    let partial = '';
    stdout.setEncoding('utf8').on('data', (chunk: string) => {
      const lines = chunk.split('\n');
      lines[0] = partial + lines[0];
      partial = lines.pop() ?? '';
      for (const reply of lines.map((line): Reply => JSON.parse(line))) this.#waiting.get(reply.id)?.(reply);
    });
  }

  get pid(): number | undefined {
    return this.#child.pid;
  }

  get hasEnded(): boolean {
    return this.#failure !== undefined;
  }

  get hasFreeThread(): boolean {
    return this.#users < threadsPerProcess;
  }

  /** Reserves a thread for one queue. */
  reserve(): void {
    this.#users++;
    clearTimeout(this.#idleTimer);
  }

  release(): void {
    if (--this.#users === 0) this.#idleTimer = setTimeout(() => this.#end('idle'), idleTimeoutMs).unref();
  }

  /** Settles when the kernel returns, which may be never. */
  call<T>(queue: string, name: string, values: readonly unknown[]): Promise<T> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const id = this.#nextId++;
    const args = values.map((value) => (Buffer.isBuffer(value) ? { latin1: value.toString('latin1') } : value));
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, ({ value, error }) => {
        this.#waiting.delete(id);
        if (error === undefined) resolve(value as T);
        else reject(Object.assign(new Error(error.message), { code: error.code }));
      });
      this.#child.stdin?.write(`${withoutSeparators(JSON.stringify({ id, queue, name, args }))}\n`);
    });
  }

  #end(reason: string): void {
    this.#failure ??= new Error(`the process for file system calls (balsa-files) ended: ${reason}`);
    this.#child.stdin?.destroy();
    for (const [id, settle] of this.#waiting) settle({ id, error: this.#failure });
  }
}
