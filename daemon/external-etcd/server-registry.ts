import { createHash } from 'node:crypto';
import { httpsUrl } from '../lib/host-port.ts';
import type { Member, PutRequest, Store } from '../store/store.ts';

export interface ServerRecord {
  readonly name: string;
  readonly address: string;
  /** `removed` stays until a server of that name joins: the removed one still reaches etcd, and must learn that it is out. */
  readonly state: 'joining' | 'started' | 'removed';
}

const prefix = '/balsa/servers/';
export const serverKeys = { key: Buffer.from(prefix), rangeEnd: Buffer.from('/balsa/servers0') };

const keyOf = (name: string): Buffer => Buffer.from(`${prefix}${name}`);
const parse = (value: Buffer): ServerRecord => JSON.parse(value.toString()) as ServerRecord;

export const serverPut = (record: ServerRecord): PutRequest => ({
  key: keyOf(record.name),
  value: Buffer.from(JSON.stringify({ format: 1, ...record })),
});

/** Derives a substitute for a member ID from a server's name. */
export const serverId = (name: string): bigint =>
  BigInt(createHash('sha256').update(name).digest().readUIntBE(0, 6)) + 1n;

/** The servers of a cluster on an external etcd, running or not. The embedded store has its Raft members for this. */
export class ServerRegistry {
  readonly #store: Store;
  readonly #ports: { readonly apiPort: number; readonly controlPort: number };

  constructor(store: Store, ports: { readonly apiPort: number; readonly controlPort: number }) {
    this.#store = store;
    this.#ports = ports;
  }

  async list(): Promise<ServerRecord[]> {
    const { kvs } = await this.#store.range(serverKeys);
    return kvs.map(({ value }) => parse(value)).filter(({ state }) => state !== 'removed');
  }

  async members(): Promise<Member[]> {
    return (await this.list()).map(({ name, address }) => ({
      id: serverId(name),
      name,
      peerUrls: [httpsUrl(address, this.#ports.controlPort)],
      clientUrls: [httpsUrl(address, this.#ports.apiPort)],
      isLearner: false,
    }));
  }

  async admit(name: string, address: string): Promise<void> {
    await this.#store.put(serverPut({ name, address, state: 'joining' }));
  }

  async remove(name: string): Promise<void> {
    await this.#store.put(serverPut({ name, address: '', state: 'removed' }));
  }

  /** Records that a server has started at this address. Returns false if it was removed. */
  async announce(name: string, address: string): Promise<boolean> {
    const put = serverPut({ name, address, state: 'started' });
    for (;;) {
      const [known] = (await this.#store.range({ key: put.key })).kvs;
      if (known?.value.equals(put.value)) return true;
      if (known !== undefined && parse(known.value).state === 'removed') return false;
      const compare = [{ key: put.key, result: 'equal', target: { modRevision: known?.modRevision ?? 0 } }] as const;
      if ((await this.#store.txn({ compare, success: [{ put }], failure: [] })).succeeded) return true;
    }
  }
}
