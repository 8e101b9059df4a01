import { isDeepStrictEqual } from 'node:util';
import { isApiError } from '../apimachinery/api-error.ts';
import type { KubernetesObject } from '../apimachinery/resource.ts';
import type { PersistentVolumeClaim, Pod } from '../apimachinery/types/core-v1.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { StartedInformer } from '../client/informer.ts';
import {
  type CheckpointContents,
  CheckpointFiles,
  ensureKey,
  filesOf,
  hasCheckpoint,
  type ObjectEntry,
  removeCheckpoint,
} from '../data-directory/checkpoint-files.ts';
import { wasRemoved } from '../data-directory/left-cluster.ts';
import { type Clock, systemClock } from '../lib/clock.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { Mutex } from '../lib/mutex.ts';
import { guarded, inBackground } from '../lib/uncaught-errors.ts';
import { markBehind, markCurrent } from './behind-marker.ts';
import { Collection } from './collection.ts';
import {
  candidatesFor,
  type Fetch,
  neededBy,
  ownPodsKey,
  requiredCollections,
  withoutBookkeeping,
} from './contents.ts';
import type { Recorder } from './recording-client.ts';

/** Changes that come within this time share a write. */
const debounceMs = 500;
const retryMs = 30_000;
/** Spares flash storage in a cluster that never stops changing: beyond the burst, writes wait, though never longer than `maxWaitMs`. */
const budget = { burstBytes: 1 << 20, bytesPerMs: 2, maxWaitMs: 300_000 };

export interface CheckpointWriterOptions {
  readonly dataDir: string;
  readonly runDir: string;
  readonly nodeName: string;
  /** The kubelet's recording client: reads what pods need and the kubelet has had no reason to read. */
  readonly client: () => ApiClient;
  /** Aborted before the node's components stop: their informers then still belong in the last write. */
  readonly signal: AbortSignal;
  readonly logger: Logger;
  readonly clock?: Clock;
}

/** Keeps the checkpoint equal to what this node's components know. It does nothing until `start`. */
export class CheckpointWriter implements Recorder {
  /** Why there is no checkpoint. */
  problem: string | undefined;
  readonly #options: CheckpointWriterOptions;
  readonly #clock: Clock;
  readonly #writes = new Mutex();
  readonly #informers = new Map<string, Set<StartedInformer>>();
  readonly #collections = new Map<string, Collection>();
  /** `text` is held only until it is written. */
  readonly #objects = new Map<string, { entry: ObjectEntry; text?: string | undefined }>();
  /** Objects of the last run's checkpoint that may have changed since. The kubelet reads an object again only when it changes. */
  readonly #inherited = new Set<string>();
  #files: CheckpointFiles | undefined;
  #written: CheckpointContents | undefined;
  #isStarted = false;
  #isMarkedBehind = false;
  #isFetching = false;
  #cancelWrite: (() => void) | undefined;
  #cancelFetch: (() => void) | undefined;
  /** When the budget has made up for all writes so far. */
  #repaidAt = Number.NEGATIVE_INFINITY;

  constructor(options: CheckpointWriterOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
  }

  start(): void {
    this.#isStarted = true;
    if (this.#informers.size > 0) this.#changed();
  }

  async stop(): Promise<void> {
    this.#cancelFetch?.();
    await this.flush();
    this.#isStarted = false;
    this.#cancelWrite?.();
    for (const collection of this.#collections.values()) collection.stop();
  }

  addInformer(key: string, informer: StartedInformer): () => void {
    const informers = this.#informers.getOrInsertComputed(key, () => new Set());
    informers.add(informer);
    inBackground(
      this.#options.logger,
      informer.synced.then(() => this.#changed()),
    );
    return () => {
      if (this.#options.signal.aborted || !informers.delete(informer)) return;
      if (informers.size === 0) this.#informers.delete(key);
      this.#changed();
    };
  }

  addObject(key: string, object: KubernetesObject | undefined): void {
    if (this.#files === undefined) return;
    this.#inherited.delete(key);
    const text = object && JSON.stringify(withoutBookkeeping(object));
    const known = this.#objects.get(key);
    const file = text === undefined ? undefined : this.#files.nameOf(text);
    if (known === undefined ? !this.#needed(key).has(key) : known.entry.file === file) return;
    const volume = (object as PersistentVolumeClaim | undefined)?.spec?.volumeName;
    this.#objects.set(key, { entry: { ...(file && { file }), ...(volume && { volume }) }, text });
    this.#schedule();
  }

  /** Returns undefined for an object that the checkpoint lacks, and rejects with NotFound for one that did not exist. */
  read<T>(key: string): Promise<T> | undefined {
    const known = this.#objects.get(key);
    if (known?.text !== undefined) return Promise.resolve(JSON.parse(known.text) as T);
    return known && this.#files?.readObject(key, known.entry);
  }

  /** Writes what has changed now. A failure is reported in `problem`. */
  flush(): Promise<void> {
    return this.#writes.run(async () => {
      this.#cancelWrite?.();
      this.#cancelWrite = undefined;
      if (!this.#isStarted) return;
      try {
        await this.#write();
        if (wasRemoved(this.#options.dataDir)) removeCheckpoint(this.#options.dataDir);
      } catch (error) {
        this.#giveUp(error);
      }
    });
  }

  #changed(): void {
    if (!this.#isStarted) return;
    this.#schedule();
    if (this.#isMarkedBehind) return;
    this.#isMarkedBehind = true;
    try {
      markBehind(this.#options.runDir);
    } catch (err) {
      this.#options.logger.warn({ err }, 'cannot mark the checkpoint as behind');
    }
  }

  #schedule(): void {
    const debtMs = this.#repaidAt - this.#clock.elapsed() - budget.burstBytes / budget.bytesPerMs;
    const delayMs = this.problem === undefined ? Math.max(debounceMs, debtMs) : retryMs;
    this.#cancelWrite ??= this.#clock.after(
      delayMs,
      guarded(this.#options.logger, () => this.flush()),
    );
  }

  #charge(bytes: number): void {
    const now = this.#clock.elapsed();
    const limit = now + budget.burstBytes / budget.bytesPerMs + budget.maxWaitMs;
    this.#repaidAt = Math.min(limit, Math.max(this.#repaidAt, now) + bytes / budget.bytesPerMs);
    if (this.#cancelWrite === undefined) return;
    // Changes made during this write must also wait for the write budget.
    this.#cancelWrite();
    this.#cancelWrite = undefined;
    this.#schedule();
  }

  #synced(key: string): StartedInformer | undefined {
    return [...(this.#informers.get(key) ?? [])].find((informer) => informer.hasSynced());
  }

  /** With `key`, pods that cannot need it are left out. */
  #needed(key = ''): Map<string, Fetch> {
    const pods = this.#synced(ownPodsKey(this.#options.nodeName))?.lister.list() ?? [];
    return neededBy(candidatesFor(key, pods as readonly Pod[]), (claim) => this.#objects.get(claim)?.entry.volume);
  }

  /** Takes over what is intact of the last run's checkpoint. */
  async #open(): Promise<CheckpointFiles> {
    const { dataDir, logger } = this.#options;
    ensureKey(dataDir);
    const files = new CheckpointFiles(dataDir);
    if (!hasCheckpoint(dataDir)) return files;
    try {
      const index = await files.readIndex();
      for (const name of filesOf(index)) await files.verify(name);
      this.#written = { collections: index.collections, objects: index.objects };
      for (const [key, entry] of Object.entries(index.objects)) this.#objects.set(key, { entry });
      for (const key of this.#objects.keys()) if (!key.startsWith('token ')) this.#inherited.add(key);
    } catch (err) {
      logger.warn({ err }, 'replacing a checkpoint that cannot be read');
    }
    return files;
  }

  #followInformers(): void {
    for (const [key, collection] of this.#collections) {
      if (collection.informer === this.#synced(key)) continue;
      collection.stop();
      this.#collections.delete(key);
    }
    for (const key of this.#informers.keys()) {
      const informer = this.#synced(key);
      if (informer !== undefined && !this.#collections.has(key))
        this.#collections.set(key, new Collection(key, informer, () => this.#changed()));
    }
  }

  async #write(): Promise<void> {
    const { nodeName, runDir, logger } = this.#options;
    const isComplete = (): boolean => requiredCollections(nodeName).every((key) => this.#synced(key) !== undefined);
    if (this.#files === undefined && isComplete()) this.#files = await this.#open();
    const files = this.#files;
    if (files === undefined || !isComplete()) return;

    // Captured without an await in between, so that the checkpoint shows one moment.
    this.#followInformers();
    const captured = [...this.#informers.keys()].map((key) => [key, this.#collections.get(key)?.capture()] as const);
    const needed = this.#needed();
    for (const key of this.#objects.keys()) if (!needed.has(key)) this.#objects.delete(key);
    const objects = [...this.#objects];
    this.#isMarkedBehind = false;

    const bytesBefore = files.bytesWritten;
    const collections: Record<string, readonly string[]> = {};
    for (const [key, write] of captured) {
      const previous = this.#written?.collections[key];
      const shards = write === undefined ? previous : await write(files, previous ?? []);
      if (shards !== undefined) collections[key] = shards;
    }
    for (const [, object] of objects) {
      if (object.text !== undefined) await files.add(object.text);
      object.text = undefined;
    }
    const contents = { collections, objects: Object.fromEntries(objects.map(([key, { entry }]) => [key, entry])) };
    if (!isDeepStrictEqual(contents, this.#written)) await files.commit(contents, new Date(this.#clock.now()));
    this.#written = contents;
    if (!this.#isMarkedBehind) markCurrent(runDir);
    if (this.problem !== undefined) logger.info('the checkpoint is written again');
    this.problem = undefined;
    this.#charge(files.bytesWritten - bytesBefore);
    inBackground(this.#options.logger, this.#fetchMissing());
  }

  /** A checkpoint that cannot follow the cluster is removed: it would bring back deleted pods, and lack new NetworkPolicies. */
  #giveUp(error: unknown): void {
    const { dataDir, logger } = this.#options;
    const problem = `cannot write the checkpoint, so pods will not start after a reboot without a server: ${errorMessage(error)}`;
    logger[this.problem === undefined ? 'error' : 'debug'](problem);
    this.problem = problem;
    for (const collection of this.#collections.values()) collection.stop();
    this.#collections.clear();
    this.#objects.clear();
    this.#files = undefined;
    this.#written = undefined;
    try {
      removeCheckpoint(dataDir);
    } catch (err) {
      logger.error({ err }, 'cannot remove the outdated checkpoint');
    }
    this.#cancelWrite?.();
    this.#cancelWrite = undefined;
    this.#schedule();
  }

  #isKnown(key: string): boolean {
    return this.#objects.has(key) && !this.#inherited.has(key);
  }

  /** The kubelet reads the Secret of an environment variable only when the container starts, which may have been before `start`. */
  async #fetchMissing(): Promise<void> {
    const { client, signal, logger } = this.#options;
    if (this.#isFetching) return;
    this.#isFetching = true;
    this.#cancelFetch?.();
    for (const [key, fetch] of this.#needed()) {
      if (this.#isKnown(key) || signal.aborted) continue;
      try {
        await fetch(client());
      } catch (err) {
        logger.debug({ err, object: key }, 'cannot read an object for the checkpoint');
        if (isApiError(err, 'ServiceUnavailable')) break;
      }
    }
    this.#isFetching = false;
    if (!signal.aborted && [...this.#needed().keys()].some((key) => !this.#isKnown(key)))
      this.#cancelFetch = this.#clock.after(
        retryMs,
        guarded(this.#options.logger, () => this.#fetchMissing()),
      );
  }
}
