import type { Identity } from '../../apimachinery/identity.ts';
import type { FlowSchema, PriorityLevelConfiguration } from '../../apimachinery/types/flowcontrol-v1.ts';
import { CachePerOwner, cacheBytes } from '../../lib/bounded-cache.ts';
import { pollUntil } from '../../lib/retry.ts';
import type { RequestInfo } from '../filters/request-info.ts';
import type { CacheEvent, ResourceCache } from '../watchcache/resource-cache.ts';
import { mandatory } from './default-objects.ts';
import { type Asking, distinguisherOf, type Flow, type FlowCounts, newCounts, type Rejection } from './flow.ts';
import { schemaMatches } from './flow-matching.ts';
import { flowControlMetrics } from './metrics.ts';
import { PriorityLevel, type SeatPool, type Serving, sharesOf, type Waiting } from './priority-level.ts';

const nodesLevel = 'system';
const nodesWait = { pollMs: 50, polls: 100 };

/**
 * Decides which requests an overloaded server serves first (KEP-1040): requests are sorted by FlowSchemas into priority
 * levels, each with its share of the seats, and wait there in fair queues.
 */
export class PriorityAndFairness {
  readonly #schemaCache: ResourceCache;
  readonly #levelCache: ResourceCache;
  readonly #limit: number;
  readonly #queueWaitMs: number;
  readonly #counts = new Map<string, FlowCounts>();
  #schemas: readonly { readonly schema: FlowSchema; readonly flow: Flow }[] = [];
  #levels: readonly PriorityLevel[] = [];
  /** Callers come again and again with the same few kinds of requests. */
  #memo = new CachePerOwner<Identity, Flow>(cacheBytes.medium);
  /** Requests in any queue. */
  #waiting = 0;
  readonly #stops: readonly (() => void)[];

  #nodesServed: Promise<void> | undefined;

  /** `limit`: seats in all. `queueWaitMs`: how long a request waits at most. */
  constructor(options: {
    readonly schemas: ResourceCache;
    readonly levels: ResourceCache;
    readonly limit: number;
    readonly queueWaitMs: number;
  }) {
    this.#schemaCache = options.schemas;
    this.#levelCache = options.levels;
    this.#limit = options.limit;
    this.#queueWaitMs = options.queueWaitMs;
    const changed = (events: readonly CacheEvent[]): void => {
      if (changesSpec(events)) this.#rebuild();
    };
    this.#stops = [this.#schemaCache, this.#levelCache].flatMap((cache) => [
      cache.subscribe(changed),
      cache.onReset(() => this.#rebuild()),
    ]);
    this.#rebuild();
    flowControlMetrics.add(this);
  }

  stop(): void {
    for (const stop of this.#stops) stop();
    flowControlMetrics.delete(this);
  }

  /** Resolves once no node's request is queued, or after some seconds. Undefined: none is queued now. */
  untilNodesAreServed(): Promise<void> | undefined {
    const isQueueing = (): boolean => this.#levels.some(({ name, waiting }) => name === nodesLevel && waiting > 0);
    const poll = async (): Promise<void> => {
      await pollUntil(() => !isQueueing(), { intervalMs: nodesWait.pollMs, maxAttempts: nodesWait.polls + 1 });
      this.#nodesServed = undefined;
    };
    if (isQueueing()) this.#nodesServed ??= poll();
    return this.#nodesServed;
  }

  get levels(): readonly PriorityLevel[] {
    return this.#levels;
  }

  get counts(): Iterable<FlowCounts> {
    return this.#counts.values();
  }

  /** Requests that are in flight in the old levels end there; those that wait are served as they do. */
  #rebuild(): void {
    const withMandatory = <T extends { metadata: { name?: string } }>(
      cache: ResourceCache,
      needed: readonly T[],
    ): T[] => {
      const stored = cache.list('').map(({ object }) => object as unknown as T);
      return [...stored, ...needed.filter(({ metadata }) => cache.get(metadata.name ?? '') === undefined)];
    };
    const configurations = withMandatory<PriorityLevelConfiguration>(this.#levelCache, mandatory.levels);
    const totalShares = configurations.reduce((sum, configuration) => sum + sharesOf(configuration), 0);
    const pool: SeatPool = { limit: this.#limit, committed: 0 };
    const levels = new Map(
      configurations.map((one) => [one.metadata.name ?? '', new PriorityLevel(one, pool, totalShares)]),
    );
    this.#levels = [...levels.values()];
    this.#schemas = withMandatory<FlowSchema>(this.#schemaCache, mandatory.schemas)
      .sort(
        (a, b) =>
          (a.spec.matchingPrecedence ?? 1000) - (b.spec.matchingPrecedence ?? 1000) ||
          ((a.metadata.name ?? '') < (b.metadata.name ?? '') ? -1 : 1),
      )
      .flatMap((schema) => {
        const level = levels.get(schema.spec.priorityLevelConfiguration.name);
        // A FlowSchema whose priority level does not exist is ignored.
        return level === undefined ? [] : [{ schema, flow: this.#flowOf(schema, level) }];
      });
    const inUse = new Set(this.#schemas.map(({ flow }) => flow.counts));
    for (const [key, counts] of this.#counts) if (!inUse.has(counts)) this.#counts.delete(key);
    this.#memo = new CachePerOwner(cacheBytes.medium);
  }

  #flowOf({ metadata, spec }: FlowSchema, level: PriorityLevel): Flow {
    const schemaName = metadata.name ?? '';
    const key = `${schemaName} ${level.name}`;
    const counts = this.#counts.getOrInsertComputed(key, () => newCounts(schemaName, level.name));
    const distinguish = spec.distinguisherMethod?.type as Flow['distinguish'];
    return { schemaName, schemaUid: metadata.uid ?? '', distinguish, level, counts };
  }

  /** The first schema that matches decides; `catch-all` matches everyone. */
  classify(identity: Identity, info: RequestInfo): Flow {
    const memo = this.#memo.of(identity);
    const { verb, resource, path } = info;
    const key =
      resource === undefined
        ? `${verb} ${path}`
        : `${verb} ${resource.group}/${resource.resource}/${resource.subresource} ${resource.namespace}`;
    let flow = memo?.get(key);
    if (flow === undefined) {
      const found = this.#schemas.find(({ schema }) => schemaMatches(schema, identity, info));
      flow = (found ?? this.#schemas.at(-1)!).flow;
      memo?.set(key, flow, 0);
    }
    return flow;
  }

  /**
   * Takes seats for a request, now or when its turn comes. The outcome is a function that gives them back, or why there are none.
   * `gone` is told how to learn that the client waits no longer.
   */
  enter(
    flow: Flow,
    seats: number,
    request: Asking & { readonly gone: (listener: () => void) => void },
  ): (() => void) | Promise<(() => void) | Rejection> {
    const { level } = flow;
    if (!level.tryEnter(seats)) return this.#wait(flow, seats, request);
    const started = performance.now();
    const serving = begin({ flow, seats, asking: request, arrived: started, started, queue: undefined, place: 0 });
    return () => {
      end(serving);
      if (this.#waiting > 0) this.#dispatch(level);
    };
  }

  #dispatch(first: PriorityLevel): void {
    first.dispatch();
    for (const level of this.#levels) if (level.waiting > 0) level.dispatch();
  }

  #wait(
    flow: Flow,
    seats: number,
    asking: Parameters<PriorityAndFairness['enter']>[2],
  ): Promise<(() => void) | Rejection> {
    const { level, counts } = flow;
    const arrived = performance.now();
    return new Promise((resolve) => {
      const refuse = (why: Rejection): void => {
        counts.waits.false.observe((performance.now() - arrived) / 1000);
        counts.rejected[why] = (counts.rejected[why] ?? 0) + 1;
        level.counts[why === 'time-out' ? 'timedOut' : why === 'cancelled' ? 'cancelled' : 'rejected']++;
        resolve(why);
      };
      const over = (): void => {
        clearTimeout(timer);
        counts.waiting--;
        this.#waiting--;
      };
      const request: Waiting = {
        flow,
        distinguisher: distinguisherOf(flow, asking),
        seats,
        asking,
        arrived,
        start: () => {
          over();
          const serving = begin({ flow, seats, asking, arrived, started: performance.now(), queue, place: 0 });
          resolve(() => {
            end(serving);
            this.#dispatch(level);
          });
        },
      };
      const queue = level.enqueue(request);
      if (queue === undefined) {
        refuse(level.queueCount === 0 ? 'concurrency-limit' : 'queue-full');
        return;
      }
      counts.waiting++;
      this.#waiting++;
      const giveUp = (why: Rejection): void => {
        if (!level.withdraw(queue, request)) return;
        over();
        refuse(why);
      };
      const timer = setTimeout(() => giveUp('time-out'), this.#queueWaitMs);
      asking.gone(() => giveUp('cancelled'));
    });
  }
}

/** Whether more has changed than the status of objects. */
export function changesSpec(events: readonly CacheEvent[]): boolean {
  return events.some(
    ({ type, object, previous }) =>
      type !== 'MODIFIED' || object.object.metadata?.generation !== previous?.object.metadata?.generation,
  );
}

function begin(serving: Serving): Serving {
  const { level, counts } = serving.flow;
  counts.waits.true.observe((serving.started - serving.arrived) / 1000);
  counts.dispatched++;
  counts.executing++;
  counts.executingSeats += serving.seats;
  serving.place = level.serving.push(serving) - 1;
  return serving;
}

function end(serving: Serving): void {
  const { flow, seats, queue } = serving;
  const { level, counts } = flow;
  const seconds = (performance.now() - serving.started) / 1000;
  counts.executions.observe(seconds);
  counts.executing--;
  counts.executingSeats -= seats;
  const last = level.serving.pop()!;
  if (last !== serving) {
    level.serving[serving.place] = last;
    last.place = serving.place;
  }
  if (queue !== undefined) level.settle(queue, seats, seconds);
  level.leave(seats);
}
