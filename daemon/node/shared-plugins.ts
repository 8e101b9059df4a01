import { isDeepStrictEqual } from 'node:util';
import { gunzipSync, gzipSync } from 'node:zlib';
import { apiError } from '../apimachinery/api-error.ts';
import type { ClusterStore } from '../external-etcd/cluster-store.ts';
import type { ComponentStatus } from '../lib/components/component.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { pollUntil } from '../lib/retry.ts';
import type { PluginHost } from '../plugins/plugin-host.ts';
import { type StoredPlugin, withOwnFile } from '../plugins/stored-plugin.ts';
import { keysBelow, replaceKey, StoreFollower } from '../settings/store-follower.ts';
import { type KeyValue, StoreError } from '../store/store.ts';

/** Outside `/registry`, so that no right in the Kubernetes API reaches them. */
const prefix = '/balsa/plugins/';
const startRetryMs = 500;

type Running = Pick<ClusterStore, 'store' | 'clusterId' | 'memberId'>;

function decode({ key, value }: KeyValue): StoredPlugin {
  const stored = JSON.parse(gunzipSync(value).toString()) as StoredPlugin;
  if (stored.format !== 1) throw new Error(`${key} is of format ${stored.format}: upgrade this server`);
  return stored;
}

/** Stores the plug-ins of this server's directory, and has the server run the stored ones. */
export class SharedPlugins {
  readonly #host: PluginHost;
  readonly #running: Running;
  readonly #follower: StoreFollower;
  readonly #unsubscribe: () => void;
  #problems = new Map<string, string>();

  constructor(host: PluginHost, running: Running, logger: Logger) {
    this.#host = host;
    this.#running = running;
    this.#follower = new StoreFollower({ store: running.store, prefix, sync: () => this.#sync(), logger });
    this.#unsubscribe = host.onChange(() => this.#follower.request());
  }

  /** Resolves when each of the cluster's plug-ins runs here, or its failure policy holds. */
  async start(signal?: AbortSignal): Promise<void> {
    const isDone = (): boolean => this.#follower.error === undefined;
    await pollUntil(() => this.#follower.sync(), { intervalMs: startRetryMs, signal, isDone });
  }

  stop(): void {
    this.#unsubscribe();
    this.#follower.stop();
  }

  problems(): ComponentStatus[] {
    return [...this.#problems].map(([name, message]) => ({ name, state: 'unhealthy', restarts: 0, message }));
  }

  /** For a plug-in that came with a snapshot, or from a server that is gone. */
  async remove(name: string): Promise<void> {
    const { store } = this.#running;
    const [found] = (await store.range({ key: Buffer.from(prefix + name) })).kvs;
    if (found === undefined) throw apiError('NotFound', `the cluster has no plugin ${JSON.stringify(name)}`);
    const { files } = decode(found);
    const holders = [...(await this.#servers())].filter(([id]) => id in files).map(([, server]) => server);
    if (holders.length > 0)
      throw apiError('BadRequest', `delete ${name}.ts from --plugin-dir on ${holders.join(', ')} instead`);
    if (!(await replaceKey(store, found.key, found.modRevision, undefined))) return this.remove(name);
    await this.#follower.sync();
  }

  /** A restored or rejoined server has another id, so the files that it lacks do not count as deleted. */
  #idOf(member: bigint): string {
    return `${this.#running.clusterId}/${member}`;
  }

  async #servers(): Promise<Map<string, string>> {
    return new Map((await this.#running.store.members()).map(({ id, name }) => [this.#idOf(id), name]));
  }

  async #sync(): Promise<boolean> {
    const { kvs } = await this.#running.store.range(keysBelow(prefix));
    const stored = new Map(kvs.map((kv) => [kv.key.toString().slice(prefix.length), kv]));
    const names = new Set([...stored.keys(), ...this.#host.plugins.map(({ name }) => name)]);
    const servers = await this.#servers();
    const problems = new Map<string, string>();
    let isFull = false;
    const syncs = [...names].map(async (name) => {
      try {
        const problem = await this.#syncOne(name, stored.get(name), servers);
        if (problem !== undefined) problems.set(name, problem);
      } catch (error) {
        if (error instanceof StoreError && !['no_space', 'corrupt', 'request_too_large'].includes(error.code))
          throw error;
        isFull ||= error instanceof StoreError && error.code === 'no_space';
        problems.set(name, `the plugin is not shared with the other servers: ${errorMessage(error)}`);
      }
    });
    await Promise.all(syncs);
    this.#problems = problems;
    return isFull;
  }

  /** Returns how this server's file differs. */
  async #syncOne(
    name: string,
    kv: KeyValue | undefined,
    servers: ReadonlyMap<string, string>,
  ): Promise<string | undefined> {
    const { store, memberId } = this.#running;
    const key = Buffer.from(prefix + name);
    const file = this.#host.fileOf(name);
    const before = kv && decode(kv);
    const after = withOwnFile(before, file, this.#idOf(memberId), [...servers.keys()]);
    const isWritten =
      isDeepStrictEqual(after, before) ||
      (await replaceKey(store, key, kv?.modRevision ?? 0, after && gzipSync(JSON.stringify(after))));
    if (!isWritten) return this.#syncOne(name, (await store.range({ key })).kvs[0], servers);
    await this.#host.follow(name, after?.version, file);
    const [own, used] = [file?.version.program.digest, after?.version.program.digest];
    if (own === undefined || own === used) return undefined;
    return `${name}.ts is version ${own} here, but the cluster's version ${used} runs: update or delete this file`;
  }
}
