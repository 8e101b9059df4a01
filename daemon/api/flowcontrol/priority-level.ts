import { createHash } from 'node:crypto';
import type { PriorityLevelConfiguration } from '../../apimachinery/types/flowcontrol-v1.ts';
import { BoundedCache, cacheBytes } from '../../lib/bounded-cache.ts';
import type { Asking, Flow } from './flow.ts';

/** The seats of one server, shared by its priority levels. */
export interface SeatPool {
  readonly limit: number;
  /** For each level what it uses or is guaranteed, whichever is more. */
  committed: number;
}

export interface Waiting {
  readonly flow: Flow;
  readonly distinguisher: string;
  readonly seats: number;
  readonly asking: Asking;
  /** By `performance.now()`, as all times here. */
  readonly arrived: number;
  readonly start: () => void;
}

/** A request that holds seats. */
export interface Serving extends Pick<Waiting, 'flow' | 'seats' | 'asking' | 'arrived'> {
  readonly started: number;
  /** Undefined if the request did not have to wait. */
  readonly queue: Queue | undefined;
  /** The request's index among the requests that its level is serving. */
  place: number;
}

interface Queue {
  readonly index: number;
  readonly waiting: Waiting[];
  waitingSeats: number;
  executing: number;
  /** Virtual time at which its next request starts, in seat-seconds. */
  nextStart: number;
}

/** The assumed duration of a request until it has finished, in seconds. */
export const expectedSeconds = 0.003;

/**
 * One priority level (KEP-1040): how many seats it has, and fair queues for what does not fit. A flow is dealt a hand of queues by
 * its hash (shuffle sharding) and waits in the shortest; the queue that has had least service is served first (start-time fair
 * queueing). Seats that others may lend are taken at once when idle, and given back as requests end.
 */
export class PriorityLevel {
  readonly name: string;
  readonly uid: string;
  readonly isExempt: boolean;
  readonly #pool: SeatPool;
  readonly nominalSeats: number;
  readonly lowerSeats: number;
  readonly upperSeats: number;
  readonly #handSize: number;
  readonly #queueLength: number;
  /** The queues by index. A queue is created on first use. */
  readonly queues: Map<number, Queue> = new Map();
  /** 0: what does not fit is refused. */
  readonly queueCount: number;
  /** The running requests, for debug dumps. A `Set` would keep removed entries in memory: see `InFlight`. */
  readonly serving: Serving[] = [];
  #virtualTime = 0;
  seatsInUse = 0;
  executing = 0;
  waiting = 0;
  readonly counts = { dispatched: 0, rejected: 0, timedOut: 0, cancelled: 0 };

  /** `totalShares`: of all levels together. */
  constructor({ metadata, spec }: PriorityLevelConfiguration, pool: SeatPool, totalShares: number) {
    this.name = metadata.name ?? '';
    this.uid = metadata.uid ?? '';
    this.isExempt = spec.type === 'Exempt';
    this.#pool = pool;
    const shares = spec.limited ?? spec.exempt;
    this.nominalSeats = Math.ceil((pool.limit * sharesOf({ metadata, spec })) / Math.max(totalShares, 1));
    const lendable = Math.round((this.nominalSeats * (shares?.lendablePercent ?? 0)) / 100);
    this.lowerSeats = this.nominalSeats - lendable;
    const borrowing = spec.limited?.borrowingLimitPercent;
    this.upperSeats =
      borrowing === undefined
        ? pool.limit
        : Math.min(pool.limit, this.nominalSeats + Math.round((this.nominalSeats * borrowing) / 100));
    const queuing = spec.limited?.limitResponse?.type === 'Queue' ? spec.limited.limitResponse.queuing : undefined;
    this.#handSize = queuing?.handSize ?? 8;
    this.#queueLength = queuing?.queueLengthLimit ?? 50;
    this.queueCount = queuing === undefined ? 0 : (queuing.queues ?? 64);
    pool.committed += this.lowerSeats;
  }

  /** Takes seats when there are enough and nobody waits for them. */
  tryEnter(seats: number): boolean {
    if (!this.isExempt && (this.waiting > 0 || !this.#hasRoom(seats))) return false;
    this.#take(seats);
    return true;
  }

  leave(seats: number): void {
    this.executing--;
    this.#commit(-seats);
  }

  #take(seats: number): void {
    this.executing++;
    this.counts.dispatched++;
    this.#commit(seats);
  }

  #commit(seats: number): void {
    const before = Math.max(this.seatsInUse, this.lowerSeats);
    this.seatsInUse += seats;
    if (!this.isExempt) this.#pool.committed += Math.max(this.seatsInUse, this.lowerSeats) - before;
  }

  #hasRoom(seats: number): boolean {
    const used = this.seatsInUse + seats;
    // A request wider than the level runs alone.
    if (used <= this.lowerSeats || this.seatsInUse === 0) return true;
    if (used > this.upperSeats) return false;
    const more = used - Math.max(this.seatsInUse, this.lowerSeats);
    return this.#pool.committed + more <= this.#pool.limit;
  }

  /** Puts a request into the queue it belongs to; undefined when that is full, or the level has none. */
  enqueue(request: Waiting): Queue | undefined {
    const queue = this.#deal(hashOf(request.flow.schemaName, request.distinguisher));
    if (queue === undefined || queue.waiting.length >= this.#queueLength) return undefined;
    // An idle queue earns no credit for the time it was idle.
    if (queue.waiting.length === 0 && queue.executing === 0) {
      queue.nextStart = Math.max(queue.nextStart, this.#virtualTime);
    }
    queue.waiting.push(request);
    queue.waitingSeats += request.seats;
    this.waiting++;
    return queue;
  }

  /** Takes a request out of its queue; false when it is no longer there. */
  withdraw(queue: Queue, request: Waiting): boolean {
    const index = queue.waiting.indexOf(request);
    if (index === -1) return false;
    queue.waiting.splice(index, 1);
    queue.waitingSeats -= request.seats;
    this.waiting--;
    return true;
  }

  /** Starts waiting requests while seats are free. */
  dispatch(): void {
    while (this.waiting > 0) {
      let next: Queue | undefined;
      for (const queue of this.queues.values()) {
        if (queue.waiting.length > 0 && (next === undefined || queue.nextStart < next.nextStart)) next = queue;
      }
      const request = next?.waiting[0];
      if (next === undefined || request === undefined || !this.#hasRoom(request.seats)) return;
      this.withdraw(next, request);
      next.executing++;
      this.#virtualTime = next.nextStart;
      next.nextStart += expectedSeconds * request.seats;
      this.#take(request.seats);
      request.start();
    }
  }

  /** A request that had waited is done: its queue pays for what it really took. */
  settle(queue: Queue, seats: number, seconds: number): void {
    queue.executing--;
    queue.nextStart += (seconds - expectedSeconds) * seats;
  }

  /** The first queue that a flow is dealt, where its requests are when nobody waits; -1 when there are no queues. */
  firstQueueOf({ schemaName }: Flow, distinguisher: string): number {
    return this.queueCount === 0 ? -1 : hashOf(schemaName, distinguisher) % this.queueCount;
  }

  #queue(index: number): Queue {
    return this.queues.getOrInsertComputed(index, () => ({
      index,
      waiting: [],
      waitingSeats: 0,
      executing: 0,
      nextStart: 0,
    }));
  }

  /** The queue with least to do among those that the flow's hash deals it. */
  #deal(hash: number): Queue | undefined {
    let best: Queue | undefined;
    let rest = hash;
    const taken: number[] = [];
    for (let card = 0; card < Math.min(this.#handSize, this.queueCount); card++) {
      const left = this.queueCount - card;
      let index = rest % left;
      rest = Math.floor(rest / left);
      for (const other of taken) if (other <= index) index++;
      taken.push(index);
      taken.sort((a, b) => a - b);
      const queue = this.#queue(index);
      if (best === undefined || queue.waitingSeats + queue.executing < best.waitingSeats + best.executing) best = queue;
    }
    return best;
  }
}

export function sharesOf({ spec }: PriorityLevelConfiguration): number {
  return spec.type === 'Exempt'
    ? (spec.exempt?.nominalConcurrencyShares ?? 0)
    : (spec.limited?.nominalConcurrencyShares ?? 30);
}

const hashes = new BoundedCache<number>(cacheBytes.small);

/** 48 bits of a digest: enough for a hand of eight out of 64 queues. */
function hashOf(schema: string, distinguisher: string): number {
  const flow = `${schema},${distinguisher}`;
  let hash = hashes.get(flow);
  if (hash === undefined) {
    hash = createHash('sha256').update(flow).digest().readUIntBE(0, 6);
    hashes.set(flow, hash, 0);
  }
  return hash;
}
