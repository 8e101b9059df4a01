// What the announcers of a pool address tell each other on the proxy's health port. It needs no API.
import { Agent } from 'node:https';
import { isDeepStrictEqual } from 'node:util';
import { requestText } from '../transport/http/client.ts';

export interface AnnouncerReport {
  readonly announced: readonly string[];
  /** The addresses for which the node comes first among the nodes that it sees as Ready. */
  readonly firstFor: readonly string[];
  /** The nodes that answer its probes. */
  readonly reaches: readonly string[];
}

/**
 * - `pending`: the first request is under way.
 * - `down`: the port is closed, or has stopped answering.
 * - `none`: a firewall drops the requests.
 */
export type ReportOrReason = AnnouncerReport | 'pending' | 'down' | 'none';

export const emptyReport: AnnouncerReport = { announced: [], firstFor: [], reaches: [] };

const limits = { timeoutMs: 900, maxBytes: 256 * 1024 };
/** A busy daemon misses some requests. Until so many in a row have failed, its last report stands. */
const maxFailures = 4;

interface Source {
  report: ReportOrReason;
  /** Infinity while a request is under way. */
  askedAt: number;
  failures: number;
  isInUse: boolean;
}

function parseReport(text: string): AnnouncerReport {
  const { announced = [], firstFor = [], reaches = [] } = JSON.parse(text);
  if (![announced, firstFor, reaches].every(Array.isArray)) throw new Error('malformed report');
  return { announced, firstFor, reaches };
}

export class AnnouncerReports {
  readonly #port: number;
  readonly #onChange: () => void;
  readonly #agent = new Agent();
  readonly #stopped = new AbortController();
  readonly #sources = new Map<string, Source>();

  constructor(port: number, onChange: () => void) {
    this.#port = port;
    this.#onChange = onChange;
  }

  get isInUse(): boolean {
    return this.#sources.size > 0;
  }

  /** Returns what the node at this address said last. The next `refresh` asks it again. */
  of(host: string): ReportOrReason {
    const source = this.#sources.get(host) ?? { report: 'pending', askedAt: -Infinity, failures: 0, isInUse: true };
    source.isInUse = true;
    this.#sources.set(host, source);
    return source.report;
  }

  /** Renews the reports that were read since the last call, and forgets the others. */
  refresh(maxAgeMs: number): void {
    for (const [host, source] of this.#sources) {
      if (!source.isInUse) this.#sources.delete(host);
      else if (performance.now() - source.askedAt >= maxAgeMs) void this.#ask(host, source);
      source.isInUse = false;
    }
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #ask(host: string, source: Source): Promise<void> {
    const before = source.report;
    source.askedAt = Infinity;
    try {
      const target = { protocol: 'http', host, port: this.#port, path: '/pool-addresses' } as const;
      const { signal } = this.#stopped;
      const { code, text } = await requestText({ ...target, ...limits, agent: this.#agent, signal });
      source.report = code === 200 ? parseReport(text) : 'none';
      source.failures = 0;
    } catch (error) {
      const isRefused = (error as NodeJS.ErrnoException).code === 'ECONNREFUSED';
      if (isRefused && before !== 'none') source.report = 'down';
      else if (++source.failures === maxFailures && before !== 'down')
        source.report = typeof before === 'object' ? 'down' : 'none';
    }
    source.askedAt = performance.now();
    if (!isDeepStrictEqual(before, source.report)) this.#onChange();
  }
}
