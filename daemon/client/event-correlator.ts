import type { Event } from '../apimachinery/types/core-v1.ts';
import { BoundedCache, CacheBudget, cacheBytes, jsonBytes, textBytes } from '../lib/bounded-cache.ts';
import type { Clock } from '../lib/clock.ts';

/** Distinct messages of one reason about one object, within the interval, before they are combined into one event. */
const aggregateLimit = 10;
const aggregateIntervalMs = 600_000;
/** Events of one type about one object from one source: this many at once, then one per five minutes. */
const spamBurst = 25;
const spamRefillMs = 300_000;
/** A series that is silent for this long is over: what comes then starts a new one. */
const seriesGapMs = 360_000;
/** Repeats of a series are written at most this often. */
const seriesWriteMs = 60_000;
const emptySetBytes = 200;
/** For all correlators of the process: each controller has one. */
const budget = new CacheBudget(Math.min(cacheBytes.large, 32 * 2 ** 20));

export interface ObservedEvent {
  readonly key: string;
  /** The whole event as it should now be. */
  readonly event: Event;
  /** Present when the event has been written before: what has changed since. */
  readonly patch?: Partial<Event>;
}

interface Written {
  readonly event: Event;
  readonly at: number;
}

interface Aggregate {
  readonly messages: Set<string>;
  lastSeen: number;
}

interface Bucket {
  tokens: number;
  filledAt: number;
}

/**
 * Correlates events as client-go does: repeats become counts, similar events beyond a number are combined, and a source
 * that says too much about one object is silenced for a while.
 */
export class EventCorrelator {
  readonly #clock: Clock;
  readonly #aggregates = new BoundedCache<Aggregate>(budget);
  readonly #written = new BoundedCache<Written>(budget);
  /** Repeats that were held back: the next write adds them to the count. */
  readonly #pending = new BoundedCache<number>(budget);
  readonly #buckets = new BoundedCache<Bucket>(budget);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns the write for `event`, or why nothing is written now. If `unsent` has a write with the result's key, the
   * result replaces it.
   */
  observe(event: Event, unsent?: ReadonlyMap<string, ObservedEvent>): ObservedEvent | 'in-series' | 'rate-limited' {
    const series = event.eventTime !== undefined;
    const { event: combined, key } = series
      ? { event, key: `${similarKey(event)}\n${event.message}` }
      : this.#combine(event);
    const observed = series ? this.#extendSeries(combined, key) : this.#count(combined, key, unsent?.get(key));
    if (observed === undefined) return 'in-series';
    if (!this.#allowed(event)) {
      this.#pending.set(key, (this.#pending.get(key) ?? 0) + 1, 0);
      return 'rate-limited';
    }
    this.#pending.delete(key);
    return observed;
  }

  written(key: string, stored: Event): void {
    const event = renewed(stored);
    this.#written.set(key, { event, at: this.#clock.elapsed() }, jsonBytes(event));
  }

  #combine(event: Event): { event: Event; key: string } {
    const similar = similarKey(event);
    const now = this.#clock.elapsed();
    const known = this.#aggregates.get(similar);
    const aggregate =
      known !== undefined && now - known.lastSeen <= aggregateIntervalMs
        ? known
        : { messages: new Set<string>(), lastSeen: now };
    aggregate.lastSeen = now;
    aggregate.messages.add(event.message ?? '');
    const bytes = [...aggregate.messages].reduce((sum, message) => sum + textBytes(message), emptySetBytes);
    this.#aggregates.set(similar, aggregate, bytes);
    if (aggregate.messages.size < aggregateLimit) {
      return { event, key: `${similar}\n${event.involvedObject.fieldPath ?? ''}\n${event.message}` };
    }
    // Only the oldest message is dropped, so that the others are still recognised as repeats.
    aggregate.messages.delete(aggregate.messages.values().next().value ?? '');
    return { event: { ...event, message: `(combined from similar events): ${event.message}` }, key: similar };
  }

  #count(event: Event, key: string, unsent: ObservedEvent | undefined): ObservedEvent {
    const last = (unsent ?? this.#written.get(key))?.event;
    const unwritten = (this.#pending.get(key) ?? 0) + 1;
    if (last === undefined) {
      return { key, event: { ...event, count: unwritten } };
    }
    const patch: Partial<Event> = {
      count: (last.count ?? 1) + unwritten,
      ...(event.lastTimestamp === undefined ? {} : { lastTimestamp: event.lastTimestamp }),
      ...(event.message === undefined || event.message === last.message ? {} : { message: event.message }),
    };
    const counted = { key, event: { ...last, ...patch } };
    const isCreate = unsent !== undefined && unsent.patch === undefined;
    return isCreate ? counted : { ...counted, patch: { ...unsent?.patch, ...patch } };
  }

  #extendSeries(event: Event, key: string): ObservedEvent | undefined {
    const last = this.#written.get(key);
    const now = this.#clock.elapsed();
    if (last === undefined || now - last.at > seriesGapMs) {
      this.#pending.delete(key);
      return { key, event };
    }
    const unwritten = (this.#pending.get(key) ?? 0) + 1;
    if (last.event.series !== undefined && now - last.at < seriesWriteMs) {
      this.#pending.set(key, unwritten, 0);
      return undefined;
    }
    const patch: Partial<Event> = {
      series: {
        count: (last.event.series?.count ?? 1) + unwritten,
        ...(event.eventTime === undefined ? {} : { lastObservedTime: event.eventTime }),
      },
    };
    return { key, event: { ...last.event, ...patch }, patch };
  }

  #allowed(event: Event): boolean {
    const { source, involvedObject } = event;
    const key = [
      source?.component ?? event.reportingComponent,
      source?.host,
      involvedObject.kind,
      involvedObject.namespace,
      involvedObject.name,
      involvedObject.uid,
      involvedObject.apiVersion,
      event.type,
    ].join('\n');
    const now = this.#clock.elapsed();
    const bucket = this.#buckets.get(key) ?? { tokens: spamBurst, filledAt: now };
    bucket.tokens = Math.min(spamBurst, bucket.tokens + (now - bucket.filledAt) / spamRefillMs);
    bucket.filledAt = now;
    this.#buckets.set(key, bucket, 0);
    if (bucket.tokens < 1) {
      return false;
    }
    bucket.tokens--;
    return true;
  }
}

/** The same event as it can be created again, should it have expired. */
function renewed(event: Event): Event {
  const { resourceVersion: _, uid: __, creationTimestamp: ___, managedFields: ____, ...metadata } = event.metadata;
  return { ...event, metadata };
}

function similarKey(event: Event): string {
  const { source, involvedObject } = event;
  return [
    source?.component,
    source?.host,
    involvedObject.kind,
    involvedObject.namespace,
    involvedObject.name,
    involvedObject.uid,
    involvedObject.apiVersion,
    event.type,
    event.reason,
    event.action,
    // A repeat does not update these.
    JSON.stringify([event.related, event.metadata.annotations]),
    event.reportingComponent,
    event.reportingInstance,
  ].join('\n');
}
