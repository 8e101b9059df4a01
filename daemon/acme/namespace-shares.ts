/** Each namespace's share of the orders that the CA allows the cluster's account. */
import { splitKey } from '../apimachinery/object-key.ts';
import type { Clock } from '../lib/clock.ts';

const namespaceOf = (key: string): string => splitKey(key).namespace ?? '';

/** Half of what Let's Encrypt allows an account: 300 orders in 3 hours, renewals not counted. */
export const ordersPerNamespace = { count: 150, hours: 3 } as const;
const periodMs = ordersPerNamespace.hours * 3_600_000;
const orderIntervalMs = periodMs / ordersPerNamespace.count;

/** A token bucket for each namespace. A new leader begins with full ones. */
export class OrderShares {
  readonly #clock: Clock;
  /** By namespace: when its bucket is full again, and the last turn that was given to a waiting Secret. */
  readonly #buckets = new Map<string, { fullAt: number; lastTurnAt: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Returns how long the Secret `key` must wait for an order. Each caller gets a later turn, so that they do not wake together. */
  waitMs(key: string): number {
    const now = this.#clock.elapsed();
    const bucket = this.#buckets.get(namespaceOf(key));
    const freeAt = (bucket?.fullAt ?? now) - periodMs + orderIntervalMs;
    if (bucket === undefined || freeAt <= now) return 0;
    bucket.lastTurnAt = Math.min(Math.max(freeAt, bucket.lastTurnAt + orderIntervalMs), now + periodMs / 10);
    return bucket.lastTurnAt - now;
  }

  spend(key: string): void {
    const now = this.#clock.elapsed();
    for (const [namespace, { fullAt }] of this.#buckets) if (fullAt <= now) this.#buckets.delete(namespace);
    const bucket = this.#buckets.get(namespaceOf(key)) ?? { fullAt: now, lastTurnAt: now - orderIntervalMs };
    bucket.fullAt += orderIntervalMs;
    this.#buckets.set(namespaceOf(key), bucket);
  }
}
