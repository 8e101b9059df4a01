import { Counter } from 'prom-client';
import { type ApiError, isApiError, unlessNotFound } from '../apimachinery/api-error.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import { formatMicroTime, formatTime } from '../apimachinery/time.ts';
import type { Event, ObjectReference } from '../apimachinery/types/core-v1.ts';
import { events } from '../apimachinery/types/resources.ts';
import { cacheBytes, textBytes } from '../lib/bounded-cache.ts';
import { within } from '../lib/bounded-wait.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { metrics } from '../lib/metrics/metrics.ts';
import { RequestAbortedError } from './abortable-client.ts';
import type { ApiClient } from './api-client.ts';
import { EventCorrelator, type ObservedEvent } from './event-correlator.ts';
import { isNamespaceDeleted, isNamespaceTerminating } from './namespace-errors.ts';

export type EventType = 'Normal' | 'Warning';

export interface EventDetails {
  /** The action that was done or tried, such as `Binding`; in a series the reason stands in for it. */
  readonly action?: string;
  /** Annotations of the event. */
  readonly annotations?: Readonly<Record<string, string>>;
  readonly related?: ObjectReference;
}

export interface EventRecorder {
  /**
   * Records that something happened to `object`. Returns at once and never throws: what cannot be written is counted
   * and dropped. `object` must have its `kind` (as objects of informers have), or be a reference.
   */
  event(
    object: KubernetesObject | ObjectReference,
    type: EventType,
    reason: string,
    message: string,
    details?: EventDetails,
  ): void;
  /** Resolves once all that was recorded has been written or dropped, or a write has failed, or after five seconds. */
  flush(): Promise<void>;
}

export interface EventRecorderOptions {
  /** Shown as the event's source: `kubelet`, `deployment-controller`, `default-scheduler`. */
  readonly component: string;
  /** The node the source runs on. */
  readonly host?: string;
  /**
   * Writes repeats as `series`, with `eventTime` and `action`, as sources on the events.k8s.io API do (the scheduler);
   * otherwise as `count` with first and last time, as all others do.
   */
  readonly series?: boolean;
  readonly logger?: Logger;
  readonly clock?: Clock;
}

const flushTimeoutMs = 5000;
/** With this many unwritten events, or bytes of their messages, new ones are dropped. */
const queueLimit = { events: 1000, bytes: cacheBytes.medium };
/** Events are written one by one. From a backlog of this length on, several objects' are written at once, and repeats share a write. */
const backlog = { length: 100, writes: 4 };
const maxAttempts = 12;
const retryDelayMs = 10_000;

const dropped = new Counter({
  name: 'balsa_events_dropped_total',
  help: 'Events that were not written, by source and cause: rate_limited, queue_full, rejected or unreachable',
  labelNames: ['component', 'cause'] as const,
  registers: [metrics],
});

const lastStamps = new WeakMap<Clock, bigint>();

/**
 * Returns the time in nanoseconds, which makes an event's name unique. The clock has only milliseconds, so the events of
 * one millisecond are counted. All recorders on a clock share that count, because two of them may record an event for
 * objects of the same name.
 */
function nextStamp(clock: Clock, now: Date): bigint {
  const first = BigInt(now.getTime()) * 1_000_000n;
  const last = lastStamps.get(clock) ?? -1n;
  const stamp = last >= first && last < first + 1_000_000n ? last + 1n : first;
  lastStamps.set(clock, stamp);
  return stamp;
}

class CorrelatingRecorder implements EventRecorder {
  readonly #client: ApiClient;
  readonly #options: EventRecorderOptions;
  readonly #clock: Clock;
  readonly #correlator: EventCorrelator;
  readonly #logger: Logger | undefined;
  #queue: Event[] = [];
  #queuedBytes = 0;
  #writing: Promise<void> | undefined;
  /** True from a failed write until its retry. */
  #isBackingOff = false;
  readonly #flushes = new Set<() => void>();

  constructor(client: ApiClient, options: EventRecorderOptions) {
    this.#client = client;
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#correlator = new EventCorrelator(this.#clock);
    this.#logger = options.logger;
  }

  event(
    object: KubernetesObject | ObjectReference,
    type: EventType,
    reason: string,
    message: string,
    details: EventDetails = {},
  ): void {
    const reference = referenceTo(object);
    if (reference.kind === undefined) {
      this.#logger?.error({ reason, name: reference.name }, 'event about an object of unknown kind');
      return;
    }
    if (this.#queue.length >= queueLimit.events || this.#queuedBytes >= queueLimit.bytes) {
      this.#countDropped('queue_full');
      this.#logger?.warn({ reason, name: reference.name }, 'too many unwritten events; dropping new ones');
      return;
    }
    const event = this.#make(reference, type, reason, message, details);
    this.#queue.push(event);
    this.#queuedBytes += messageBytes(event);
    this.#writing ??= this.#drain();
  }

  async flush(): Promise<void> {
    // A server that refuses events, as on a full disk or from a former leader, must not hold up a stop.
    if (this.#writing === undefined || this.#isBackingOff) return;
    const ended = new Promise<void>((resolve) => this.#flushes.add(resolve));
    await within(flushTimeoutMs, ended, { ref: false });
  }

  #endFlushes(): void {
    for (const resolve of this.#flushes) resolve();
    this.#flushes.clear();
  }

  #countDropped(cause: 'rate_limited' | 'queue_full' | 'rejected' | 'unreachable'): void {
    dropped.labels(this.#options.component, cause).inc();
  }

  #make(reference: ObjectReference, type: EventType, reason: string, message: string, details: EventDetails): Event {
    const { component, host = '', series = false } = this.#options;
    const now = new Date(this.#clock.now());
    const stamp = nextStamp(this.#clock, now).toString(16);
    const time = formatTime(now);
    return {
      apiVersion: 'v1',
      kind: 'Event',
      metadata: {
        name: `${reference.name}.${stamp}`,
        namespace: reference.namespace || 'default',
        ...(details.annotations === undefined ? {} : { annotations: { ...details.annotations } }),
      },
      involvedObject: reference,
      reason,
      message,
      type,
      ...(details.related === undefined ? {} : { related: details.related }),
      ...(details.action === undefined ? {} : { action: details.action }),
      ...(series
        ? { eventTime: formatMicroTime(now), source: {}, action: details.action ?? reason, message: shortened(message) }
        : {
            source: { component, ...(host === '' ? {} : { host }) },
            firstTimestamp: time,
            lastTimestamp: time,
            count: 1,
          }),
      reportingComponent: component,
      reportingInstance: series ? host || component : host,
    };
  }

  async #drain(): Promise<void> {
    // Leaves the caller first, and takes what it still has to say along.
    await undefined;
    while (this.#queue.length > 0) await Promise.all(this.#takeNext().map((group) => this.#record(group)));
    this.#writing = undefined;
    this.#endFlushes();
  }

  /** Returns the next events, grouped by their object. A group is written in order: a repeat patches the event before it. */
  #takeNext(): Event[][] {
    const queue = this.#queue;
    const isBacklog = queue.length >= backlog.length;
    const groups = new Map<string | undefined, Event[]>();
    const left: Event[] = [];
    // The correlator itself holds back the repeats of a series, by the time of its last write.
    const { series } = this.#options;
    for (const event of queue.splice(0, !isBacklog ? 1 : series ? backlog.length : queue.length)) {
      const { name } = event.involvedObject;
      const group = groups.get(name) ?? [];
      if (group.length === 0 ? groups.size === backlog.writes : series) left.push(event);
      else {
        group.push(event);
        groups.set(name, group);
        this.#queuedBytes -= messageBytes(event);
      }
    }
    queue.unshift(...left);
    return [...groups.values()];
  }

  /** The API would refuse each of these events. */
  #dropQueuedIn(namespace: string | undefined): void {
    this.#queue = this.#queue.filter(({ metadata }) => metadata.namespace !== namespace);
    this.#queuedBytes = this.#queue.reduce((sum, event) => sum + messageBytes(event), 0);
  }

  async #record(group: readonly Event[]): Promise<void> {
    const writes = new Map<string, ObservedEvent>();
    for (const event of group) {
      const observed = this.#correlator.observe(event, writes);
      if (observed === 'rate-limited') this.#countDropped('rate_limited');
      if (typeof observed !== 'string') writes.set(observed.key, observed);
    }
    for (const observed of writes.values()) {
      await this.#write(observed).catch((error: unknown) => {
        this.#countDropped('unreachable');
        this.#logger?.error({ err: error, reason: observed.event.reason }, 'event could not be recorded');
      });
    }
  }

  async #write(observed: ObservedEvent): Promise<void> {
    const { event } = observed;
    for (let attempt = 1; ; attempt++) {
      try {
        const written =
          observed.patch === undefined
            ? await this.#client.create(events, observed.event)
            : await this.#repeat(observed.event, observed.patch);
        this.#correlator.written(observed.key, written);
        return;
      } catch (error) {
        if (isApiError(error) && error.code < 500) {
          this.#rejected(event, error);
          return;
        }
        if (error instanceof RequestAbortedError) return this.#countDropped('unreachable');
        if (attempt >= maxAttempts) {
          throw error;
        }
        this.#options.logger?.debug({ err: error, reason: event.reason }, 'event not written; will retry');
        await this.#backOff();
      }
    }
  }

  #backOff(): Promise<void> {
    this.#isBackingOff = true;
    this.#endFlushes();
    return new Promise((resolve) => {
      this.#clock.after(retryDelayMs, () => {
        this.#isBackingOff = false;
        resolve();
      });
    });
  }

  #rejected(event: Event, error: ApiError): void {
    const fields = { err: error, reason: event.reason };
    if (isNamespaceTerminating(error) && this.#queue.length >= backlog.length)
      this.#dropQueuedIn(event.metadata.namespace);
    // Nothing is lost if the event is there already, or would be deleted with its namespace.
    const isLost = error.reason !== 'AlreadyExists' && !isNamespaceDeleted(error);
    if (isLost) this.#countDropped('rejected');
    if (isLost && error.reason !== 'Forbidden') this.#logger?.warn(fields, 'event rejected');
    else this.#options.logger?.debug(fields, 'event rejected');
  }

  /** Counts one more on the event already written, or writes it again when that one has expired. */
  async #repeat(event: Event, patch: Partial<Event>): Promise<Event> {
    const { namespace = '', name = '' } = event.metadata;
    const counted = await unlessNotFound(this.#client.patch(events, { namespace, name }, patch, { type: 'strategic' }));
    return counted ?? this.#client.create(events, event);
  }
}

const messageBytes = ({ message = '' }: Event): number => textBytes(message);

/** The API takes 1,024 bytes for the message of a series. */
function shortened(message: string): string {
  const bytes = Buffer.from(message);
  return bytes.length <= 1024 ? message : `${bytes.toString('utf8', 0, 1016)} ...`;
}

function referenceTo(object: KubernetesObject | ObjectReference): ObjectReference {
  if (!('metadata' in object) || object.metadata === undefined) {
    return object as ObjectReference;
  }
  const { namespace, name, uid, resourceVersion } = object.metadata;
  return {
    ...(object.kind === undefined ? {} : { kind: object.kind }),
    ...(namespace === undefined ? {} : { namespace }),
    ...(name === undefined ? {} : { name }),
    ...(uid === undefined ? {} : { uid }),
    ...(object.apiVersion === undefined ? {} : { apiVersion: object.apiVersion }),
    ...(resourceVersion === undefined ? {} : { resourceVersion }),
  };
}

/** Writes events about objects as `component`: repeats are counted on one event, floods about one object are held back. */
export function createEventRecorder(client: ApiClient, options: EventRecorderOptions): EventRecorder {
  return new CorrelatingRecorder(client, options);
}
