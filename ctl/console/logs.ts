import { StringDecoder } from 'node:string_decoder';
import { stripVTControlCharacters } from 'node:util';
import { repeat } from '../../daemon/lib/periodic.ts';
import type { ControlClient } from '../client/services.ts';
import { escapeControls } from '../output/terminal.ts';
import type { StreamHandler } from './http-server.ts';
import { targetIn } from './parameters.ts';
import { type LogUpdate, maxLogLines } from './protocol.ts';

export const maxLineLength = 4000;
const batchMs = 200;

export function shownLine(line: string): string {
  const text = stripVTControlCharacters(line.slice(0, maxLineLength).replace(/\r$/, ''));
  return escapeControls(text) + (line.length > maxLineLength ? ' […]' : '');
}

/** Holds the newest lines of a log until they are taken, in bounded memory whatever the container writes. */
export class LogTail {
  readonly #decoder = new StringDecoder('utf8');
  #unfinished = '';
  #lines: string[] = [];
  #skipped = 0;

  readonly #search: string;

  /** Keeps only lines whose shown part contains `search`, in either case. */
  constructor(search = '') {
    this.#search = search.toLowerCase();
  }

  add(chunk: Buffer): void {
    const lines = (this.#unfinished + this.#decoder.write(chunk)).split('\n');
    this.#unfinished = lines.pop()!.slice(0, maxLineLength + 1);
    const all = this.#lines.concat(
      this.#search === '' ? lines : lines.filter((line) => shownLine(line).toLowerCase().includes(this.#search)),
    );
    this.#lines = all.slice(-maxLogLines);
    this.#skipped += all.length - this.#lines.length;
  }

  end(): void {
    if (this.#unfinished !== '') this.add(Buffer.from('\n'));
  }

  take(): LogUpdate {
    const update = { lines: this.#lines.map(shownLine), skipped: this.#skipped };
    this.#lines = [];
    this.#skipped = 0;
    return update;
  }
}

/** Follows a container's log from its last lines on, or sends the end of its previous instance's log. A search reads the whole log. */
export const streamLogs =
  (client: ControlClient): StreamHandler =>
  async (socket, parameters, closed) => {
    const { namespace, name: pod } = targetIn(parameters);
    const previous = parameters['previous'] === 'true';
    const search = String(parameters['search'] ?? '');
    const request = {
      namespace,
      pod,
      container: String(parameters['container'] ?? ''),
      follow: !previous,
      previous,
      timestamps: parameters['timestamps'] === 'true',
      tailLines: search === '' ? BigInt(maxLogLines) : undefined,
    };
    const tail = new LogTail(search);
    const flush = async (): Promise<void> => {
      const update = tail.take();
      if (update.lines.length > 0) await new Promise((done) => socket.send(JSON.stringify(update), done));
    };
    void repeat(batchMs, closed, flush);
    try {
      for await (const { chunk } of client.logs(request, { signal: closed })) tail.add(chunk);
    } finally {
      tail.end();
      await flush();
    }
  };
