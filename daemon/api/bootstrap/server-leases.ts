import type { Store } from '../../store/store.ts';

/** As in kube-apiserver, each server has a key below this prefix, which expires unless the server renews it. */
const prefix = '/registry/masterleases/';
const prefixEnd = '/registry/masterleases0';
const ttlSeconds = 15;

/** Which API servers live: each holds a lease in the store, and the store forgets those that are dead. */
export class ServerLeases {
  readonly #store: Store;
  readonly #address: string;
  #lease: bigint | undefined;

  constructor(store: Store, address: string) {
    this.#store = store;
    this.#address = address;
  }

  /** Renews this server's own; to be called well within the 15 s that it lasts. Throws StoreError. */
  async renew(): Promise<void> {
    if (await this.extend()) return;
    const { id } = await this.#store.leaseGrant(ttlSeconds);
    const object = {
      kind: 'Endpoints',
      apiVersion: 'v1',
      metadata: {},
      subsets: [{ addresses: [{ ip: this.#address }] }],
    };
    const key = Buffer.from(`${prefix}${this.#address}`);
    await this.#store.put({ key, value: Buffer.from(JSON.stringify(object)), lease: id });
    this.#lease = id;
  }

  /** Returns whether this server's lease was extended. It requests no new one. */
  async extend(): Promise<boolean> {
    if (this.#lease === undefined) return false;
    try {
      return (await this.#store.leaseKeepAlive(this.#lease)).ttl > 0;
    } catch {
      // The lease has expired, or the store has no leader. A new lease is requested either way, and that request reports any error.
      return false;
    }
  }

  /** The addresses of the servers that live. */
  async live(): Promise<readonly string[]> {
    const { kvs } = await this.#store.range({ key: Buffer.from(prefix), rangeEnd: Buffer.from(prefixEnd) });
    return kvs.map(({ key }) => key.toString('utf8', prefix.length)).sort();
  }

  /** Does not wait for the lease of a server that has left: it cannot give it up itself any more. */
  async forget(address: string): Promise<void> {
    await this.#store.deleteRange({ key: Buffer.from(`${prefix}${address}`) });
  }

  async withdraw(): Promise<void> {
    if (this.#lease !== undefined) await this.#store.leaseRevoke(this.#lease);
    this.#lease = undefined;
  }
}
