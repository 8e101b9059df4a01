import { type Store, StoreError } from '../store/store.ts';

/** Below the prefix that the servers watch, so that its release wakes the next one. */
const key = Buffer.from('/balsa/settings/restart');
const ttlSeconds = 30;

/** Lets one server at a time restart its API server. One whose API does not come back keeps it, so the others go on serving. */
export class RestartLock {
  readonly #store: Store;
  #lease: bigint | undefined;

  constructor(store: Store) {
    this.#store = store;
  }

  get isHeld(): boolean {
    return this.#lease !== undefined;
  }

  /** Takes or renews the lock. Returns the name of the server that holds it instead, if any. */
  async hold(server: string): Promise<string | undefined> {
    const [held] = (await this.#store.range({ key })).kvs;
    if (held !== undefined && held.value.toString() !== server) return held.value.toString();
    if (held !== undefined) {
      this.#lease = held.lease;
      await this.#store.leaseKeepAlive(held.lease);
      return undefined;
    }
    const { id: lease } = await this.#store.leaseGrant(ttlSeconds);
    await this.#store.txn({
      compare: [{ key, result: 'equal', target: { version: 0 } }],
      success: [{ put: { key, value: Buffer.from(server), lease } }],
      failure: [],
    });
    return this.hold(server);
  }

  async release(): Promise<void> {
    if (this.#lease === undefined) return;
    await this.#store.leaseRevoke(this.#lease).catch((error: unknown) => {
      if (!(error instanceof StoreError && error.code === 'lease_not_found')) throw error;
    });
    this.#lease = undefined;
  }
}
