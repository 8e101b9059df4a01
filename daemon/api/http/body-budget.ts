import { every, type Periodic } from '../../lib/periodic.ts';

/** Memory for one large request body, from before it is read until its response has been sent. */
export interface BodyClaim {
  /** Resolves true when the body may be read; false when the request has to come again, or was released meanwhile. */
  readonly granted: Promise<boolean>;
  /** The request waits for its client, which has just been heard from. */
  awaitClient(): void;
  /** The body has arrived with this size, and the request waits for the server. */
  received(bytes: number): void;
  release(): void;
}

interface Entry {
  readonly user: User;
  bytes: number;
  state: 'queued' | 'awaiting-client' | 'processing' | 'released';
  /** The seconds spent in this state. They are counted in ticks, so that no client is blamed for a busy event loop. */
  seconds: number;
  readonly resolve: (granted: boolean) => void;
  readonly onStalled: () => void;
}

interface User {
  readonly name: string;
  heldBytes: number;
  readonly queue: Set<Entry>;
}

/** A queued request keeps its flow control seat and one window of its body. This is fewer than the seats of `global-default`. */
const maxQueuedPerUser = 32;
const queueTimeoutSeconds = 15;
const stallTimeoutSeconds = 5;

/**
 * Bounds what large request bodies hold together. One user gets half of it at most, and users with queued requests take turns.
 * While any request is queued, one whose client has stalled loses its claim.
 */
export class BodyBudget {
  readonly #maxBytes: number;
  /** The users that hold or want memory, in the order of their turns. */
  readonly #users = new Map<string, User>();
  readonly #entries = new Set<Entry>();
  #heldBytes = 0;
  #timer: Periodic | undefined;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** `bytes`: at most half of the budget. `onStalled`: the claim has been taken away, and its memory must be let go. */
  claim(name: string, bytes: number, onStalled: () => void): BodyClaim {
    const user = this.#users.getOrInsertComputed(name, () => ({ name, heldBytes: 0, queue: new Set() }));
    let entry: Entry;
    const granted = new Promise<boolean>((resolve) => {
      entry = { user, bytes, state: 'queued', seconds: 0, resolve, onStalled };
      this.#entries.add(entry);
      user.queue.add(entry);
      if (user.queue.size > maxQueuedPerUser) this.#remove(entry);
    });
    this.#timer ??= every(1000, {}, () => this.#tick());
    this.#admit();
    const isHeld = (): boolean => entry.state !== 'queued' && entry.state !== 'released';
    return {
      granted,
      awaitClient: () => {
        if (isHeld()) enter(entry, 'awaiting-client');
      },
      received: (size) => {
        if (!isHeld()) return;
        enter(entry, 'processing');
        this.#count(user, size - entry.bytes);
        entry.bytes = size;
        this.#admit();
      },
      release: () => {
        this.#remove(entry);
        this.#admit();
      },
    };
  }

  #count(user: User, bytes: number): void {
    user.heldBytes += bytes;
    this.#heldBytes += bytes;
  }

  #admit(): void {
    // A user that is served moves to the end of the map, where this loop meets it again.
    for (const user of this.#users.values()) {
      const [next] = user.queue;
      if (next === undefined || user.heldBytes + next.bytes > this.#maxBytes / 2) continue;
      // Smaller bodies do not overtake, or a large one would never fit.
      if (this.#heldBytes + next.bytes > this.#maxBytes) return;
      user.queue.delete(next);
      this.#count(user, next.bytes);
      enter(next, 'awaiting-client');
      next.resolve(true);
      this.#users.delete(user.name);
      this.#users.set(user.name, user);
    }
  }

  #remove(entry: Entry): void {
    if (!this.#entries.delete(entry)) return;
    const { user } = entry;
    if (!user.queue.delete(entry)) this.#count(user, -entry.bytes);
    enter(entry, 'released');
    entry.resolve(false);
    if (user.heldBytes === 0 && user.queue.size === 0) this.#users.delete(user.name);
    if (this.#entries.size > 0) return;
    void this.#timer?.stop();
    this.#timer = undefined;
  }

  #tick(): void {
    const isContended = [...this.#users.values()].some(({ queue }) => queue.size > 0);
    for (const entry of this.#entries) {
      entry.seconds++;
      if (entry.state === 'queued' && entry.seconds >= queueTimeoutSeconds) this.#remove(entry);
      else if (isContended && entry.state === 'awaiting-client' && entry.seconds >= stallTimeoutSeconds) {
        this.#remove(entry);
        entry.onStalled();
      }
    }
    this.#admit();
  }
}

function enter(entry: Entry, state: Entry['state']): void {
  entry.state = state;
  entry.seconds = 0;
}
