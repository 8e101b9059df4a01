import { type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks';
import { Counter, Gauge, type Registry } from 'prom-client';
import { listenToTurns, type Source } from '../thread-turns.ts';
import { nextTurn } from '../time-slices.ts';

/** A longer turn of the event loop is a stall. */
const stallMs = 50;
/** The gauges cover the current period and the one before, so a scrape each minute misses nothing. */
const periodMs = 60_000;
/** Further sources count as `other`. */
const maxSources = 100;
/** Node reports a garbage collection within so many turns. */
const gcReportTurns = 4;

interface Stall {
  readonly beganAt: number;
  readonly endedAt: number;
  /** The source that took most of it. */
  readonly source: string;
}

const nameOf = (source: Source): string =>
  typeof source === 'string' ? source : String(source.bindings()['component'] ?? 'unknown');

/** Names the source that took the most time, unless most of the turn went to work that named none. */
function mainSource(turnMs: number, spentMs: ReadonlyMap<Source, number>): string {
  const byName = new Map<string, number>();
  let namedMs = 0;
  for (const [source, ms] of spentMs) {
    const name = nameOf(source);
    byName.set(name, (byName.get(name) ?? 0) + ms);
    namedMs += ms;
  }
  if (namedMs < turnMs / 2) return 'unknown';
  return [...byName].reduce((longest, one) => (one[1] > longest[1] ? one : longest))[0];
}

/** The greatest recent value for each key. It needs no timer. */
class RecentMaxima {
  #period = 0;
  #current = new Map<string, number>();
  #previous = new Map<string, number>();

  observe(key: string, value: number, now: number): void {
    this.#advance(now);
    if (value > (this.#current.get(key) ?? 0)) this.#current.set(key, value);
  }

  of(key: string, now: number): number {
    this.#advance(now);
    return Math.max(this.#current.get(key) ?? 0, this.#previous.get(key) ?? 0);
  }

  #advance(now: number): void {
    const period = Math.floor(now / periodMs);
    if (period <= this.#period) return;
    this.#previous = period === this.#period + 1 ? this.#current : new Map();
    this.#current = new Map();
    this.#period = period;
  }
}

/** The key of the longest turn, whatever its source. */
const anySource = '';

/** The metrics of long turns of the event loop, and of their sources. */
export class StallMetrics {
  readonly #longestMs = new RecentMaxima();
  readonly #sources = new Set<string>();
  readonly #count: Counter<'source'>;
  /** The stalls whose garbage collections may not have been reported yet, with the time of those that have. */
  readonly #unsettled = new Map<Stall, number>();
  /** The latest collections, which may be reported before the stall that they are part of. */
  #collections: readonly PerformanceEntry[] = [];
  #lastStallEndedAt = 0;

  constructor(registry: Registry) {
    const registers = [registry];
    const seconds = (source: string): number => this.#longestMs.of(source, performance.now()) / 1000;
    const longest: Gauge = new Gauge({
      name: 'balsa_event_loop_longest_stall_seconds',
      help: 'The longest turn of the event loop in the last one to two minutes.',
      registers,
      collect: () => longest.set(seconds(anySource)),
    });
    this.#count = new Counter({
      name: 'balsa_event_loop_stalls_total',
      help: 'Turns of the event loop of over 50 ms, by what took most of the turn.',
      labelNames: ['source'],
      registers,
    });
    const longestOfSource: Gauge<'source'> = new Gauge({
      name: 'balsa_event_loop_stall_seconds_max',
      help: 'The longest of the turns of over 50 ms in the last one to two minutes, by what took most of the turn.',
      labelNames: ['source'],
      registers,
      collect: () => {
        for (const source of this.#sources) longestOfSource.set({ source }, seconds(source));
      },
    });
    new PerformanceObserver((list) => this.#onCollections(list.getEntries())).observe({ entryTypes: ['gc'] });
    listenToTurns((beganAt, endedAt, spentMs) => this.#onTurn(beganAt, endedAt, spentMs));
  }

  /** A timer that was due at `dueAt` has fired: the only sign of a turn in which no work named its source. */
  onTimer(dueAt: number): void {
    const now = performance.now();
    // A turn that has begun is reported by then.
    if (now - dueAt > stallMs) setImmediate(() => this.#onLateTimer(dueAt, now));
  }

  #onLateTimer(dueAt: number, firedAt: number): void {
    if (this.#lastStallEndedAt <= dueAt) this.#onTurn(dueAt, firedAt, new Map());
  }

  #onTurn(beganAt: number, endedAt: number, spentMs: ReadonlyMap<Source, number>): void {
    const ms = endedAt - beganAt;
    this.#longestMs.observe(anySource, ms, endedAt);
    if (ms <= stallMs) return;
    this.#lastStallEndedAt = endedAt;
    const stall = { beganAt, endedAt, source: mainSource(ms, spentMs) };
    this.#unsettled.set(stall, overlapMs(stall, this.#collections));
    void this.#settle(stall);
  }

  #onCollections(collections: readonly PerformanceEntry[]): void {
    this.#collections = collections;
    for (const [stall, gcMs] of this.#unsettled) this.#unsettled.set(stall, gcMs + overlapMs(stall, collections));
  }

  async #settle(stall: Stall): Promise<void> {
    for (let turn = 0; turn < gcReportTurns; turn++) await nextTurn();
    const ms = stall.endedAt - stall.beganAt;
    const named = this.#unsettled.get(stall)! > ms / 2 ? 'gc' : stall.source;
    const source = this.#sources.has(named) || this.#sources.size < maxSources ? named : 'other';
    this.#unsettled.delete(stall);
    this.#sources.add(source);
    this.#count.inc({ source });
    this.#longestMs.observe(source, ms, stall.endedAt);
  }
}

function overlapMs({ beganAt, endedAt }: Stall, collections: readonly PerformanceEntry[]): number {
  let ms = 0;
  for (const { startTime, duration } of collections)
    ms += Math.max(0, Math.min(endedAt, startTime + duration) - Math.max(beganAt, startTime));
  return ms;
}
