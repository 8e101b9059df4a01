// The one serial loop of a replicated volume on a node: read the record from a server, take a step, and begin again.
import { isApiError } from '../../../apimachinery/api-error.ts';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ObjectReader } from '../../../client/api-client.ts';
import { backoffMs } from '../../../lib/backoff.ts';
import { sleepUnlessAborted } from '../../../lib/bounded-wait.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { every } from '../../../lib/periodic.ts';
import { isAbsent } from '../../directories/node/is-absent.ts';
import { hasDeleteRequest, localPathOf } from '../../directories/rules/volume.ts';
import { copyOn, isReplicated, type Replication, replicationOf } from '../rules/record.ts';
import { CopyFiles } from './copy-files.ts';
import { CopyRunner } from './copy-runner.ts';
import { LocalCopy } from './local-copy.ts';
import { fromServer, type NodeContext } from './node-context.ts';
import type { Verifications } from './verification.ts';

/** Short, because writes may be suspended meanwhile. */
const retryBackoff = { initialMs: 100, maxMs: 2000 };
const newsIntervalMs = 2000;
/** A server that has just started, or lags, refuses a node its own volumes for a moment. */
const absentForMs = 60_000;
const longestSleepMs = 3_600_000;

export class VolumeLoop {
  readonly #name: string;
  readonly #context: NodeContext;
  readonly #verifications: Verifications;
  /** By the copy's ID. */
  readonly #runners = new Map<string, CopyRunner>();
  #woken = new AbortController();
  #volume: PersistentVolume | undefined;
  #absentSince: number | undefined;
  #problem: string | undefined;
  #hasWork = true;

  constructor(name: string, context: NodeContext, verifications: Verifications) {
    this.#name = name;
    this.#context = { ...context, logger: context.logger.child({ volume: name }) };
    this.#verifications = verifications;
  }

  /** Why the last round has failed. */
  get problem(): string | undefined {
    return this.#problem;
  }

  /** As the last round has read it. */
  get record(): Replication | undefined {
    return this.#volume && replicationOf(this.#volume);
  }

  get isPrimary(): boolean {
    return this.record?.primary === this.#context.nodeName;
  }

  /** The pods that have the volume on this node. */
  get podUids(): string[] {
    return [...this.#runners.values()].flatMap(({ gate }) => gate.podUids);
  }

  runnerOf(location: { readonly id: string; readonly path: string }): CopyRunner {
    let runner = this.#runners.get(location.id);
    if (runner === undefined) {
      const { logger, signal } = this.#context;
      const copy = new LocalCopy(new CopyFiles(location, signal), logger, signal);
      runner = new CopyRunner(this.#context, copy, this.#verifications, () => this.wake());
      this.#runners.set(location.id, runner);
      this.wake();
    }
    return runner;
  }

  hasCopy(id: string): boolean {
    return this.#runners.has(id);
  }

  wake(): void {
    this.#woken.abort();
  }

  /** Resolves when this node has nothing left to do with the volume, or the kubelet stops. */
  async run(): Promise<void> {
    const { logger, signal } = this.#context;
    const news = every(newsIntervalMs, { logger, isAligned: true }, () =>
      this.#lookForNews().catch((err: unknown) => logger.debug({ err }, 'cannot check a replicated volume')),
    );
    let failures = 0;
    while (!signal.aborted) {
      this.#woken = new AbortController();
      let waitMs: number;
      try {
        waitMs = await this.#round();
        [failures, this.#problem] = [0, undefined];
        if (!this.#hasWork && !this.#woken.signal.aborted) break;
      } catch (err) {
        waitMs = backoffMs(failures++, retryBackoff);
        this.#noteFailure(err);
      }
      if (waitMs > 0) await sleepUnlessAborted(Math.min(waitMs, longestSleepMs), this.#woken.signal, { ref: false });
    }
    void news.stop();
  }

  #noteFailure(err: unknown): void {
    const { logger, signal } = this.#context;
    if (signal.aborted || isApiError(err, 'Conflict') || errorMessage(err) === this.#problem) return;
    this.#problem = errorMessage(err);
    logger.warn({ err }, 'cannot look after a replicated volume');
  }

  #read(reader: ObjectReader): Promise<PersistentVolume | undefined> {
    return fromServer(reader.get(persistentvolumes, { name: this.#name })).catch((error: unknown) => {
      if (isAbsent(error)) return undefined;
      throw error;
    });
  }

  /** The read keeps the kubelet's watch of the volume open, and goes to a server only while that watch is broken. */
  async #lookForNews(): Promise<void> {
    const watched = await this.#read(this.#context.watched);
    if (watched?.metadata.resourceVersion !== this.#volume?.metadata.resourceVersion) this.wake();
    for (const runner of this.#runners.values()) if (await runner.hasNews()) this.wake();
  }

  /** Returns the milliseconds until the next round, unless something happens before. */
  async #round(): Promise<number> {
    const { client, nodeName } = this.#context;
    // A copy that a pod's admission adds during the read may be newer than the record.
    const known = [...this.#runners.values()];
    const volume = await this.#read(client);
    this.#volume = volume;
    if (volume === undefined) return this.#withoutVolume();
    this.#absentSince = undefined;

    const record = replicationOf(volume);
    if (record === undefined && isReplicated(volume)) throw new Error('its annotation balsa.io/replication is damaged');
    const isBeingDeleted = hasDeleteRequest(volume) && localPathOf(volume)?.node === nodeName;
    const own = isBeingDeleted ? undefined : record && copyOn(record, nodeName);
    const formerCopies = record?.formerCopies?.filter(({ node }) => node === nodeName) ?? [];

    const waits: number[] = [];
    const others = known.filter(({ copy }) => copy.files.id !== own?.id);
    for (const runner of others) waits.push(await runner.takeDown());
    this.#hasWork = own !== undefined || formerCopies.length > 0 || others.some(({ isDown }) => !isDown);
    if (record === undefined || waits.includes(0)) return Math.min(...waits);

    if (own !== undefined) waits.push(await this.runnerOf(own).advance(volume, record, own));
    for (const former of formerCopies)
      if (!waits.includes(0)) waits.push(await this.runnerOf(former).retire(volume, record, former));
    return Math.min(...waits);
  }

  /** The files are kept, and so is a device that still serves a pod. */
  async #withoutVolume(): Promise<number> {
    this.#absentSince ??= performance.now();
    const runners = [...this.#runners.values()].filter(({ isDown }) => !isDown);
    this.#hasWork = runners.length > 0;
    const waitMs = this.#absentSince + absentForMs - performance.now();
    if (waitMs > 0) return waitMs;

    const waits = [absentForMs];
    for (const runner of runners) {
      const status = await runner.copy.device.status();
      const isServing = status?.state.peerRole === 'Primary' || (await runner.isInUse());
      if (!isServing || status?.state.isSuspended) waits.push(await runner.takeDown());
    }
    return Math.min(...waits);
  }
}
