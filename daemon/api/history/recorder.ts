import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { Mutex } from '../../lib/mutex.ts';
import { pollUntil } from '../../lib/retry.ts';
import { guarded } from '../../lib/uncaught-errors.ts';
import { discardedUpTo, historyMarkKey } from '../../store/history-mark.ts';
import type { Store, WatchEvent, Watcher } from '../../store/store.ts';
import type { WriteObserver } from '../registry/object-store.ts';
import { registryPrefix } from '../watchcache/watch-caches.ts';
import { type Entry, entryOf, mergeEntry, timeOf, type WriteRecord } from './entry.ts';
import { Journal, type JournalLimits, type Transition } from './journal.ts';
import type { Position, Span } from './segment.ts';

export interface RecorderOptions extends JournalLimits {
  readonly directory: string;
  /** The store below all encryption: values reach the disk as they are stored. */
  readonly store: Store;
}

/** The history that one server has recorded of one key. */
export interface Records {
  readonly entries: readonly Entry[];
  /** Older entries were left for the next page. */
  readonly isCut: boolean;
  readonly spans: readonly Span[];
  readonly warnings: readonly string[];
}

/** Heartbeats, Events and pods' requests for certificates would crowd out everything else. */
export const unrecordedStorages: ReadonlySet<string> = new Set([
  'leases',
  'masterleases',
  'events',
  'podcertificaterequests',
]);

const flushDelayMs = 250;
/** Other servers' changes wait for so many flushes: until then they could be this server's, whose answer is still to come. */
const flushesToWait = 2;
/** While nothing is recorded, the position is saved this often, so that a restart finds it not yet compacted. */
const positionEveryMs = 170_000;
const retryMs = 2000;
const catchUpTimeoutMs = 1000;
const blockBytes = 512 * 1024;
/** A block takes several turns of the event loop, in which a busy server writes more than `blockBytes`. */
const backlogBlock = { maxBytes: 4 * 2 ** 20, shareOfJournal: 1 / 24 };
/** With more waiting for the disk, the watch pauses. */
const maxPendingBytes = 32 * 2 ** 20;
const maxUnmatchedWrites = 50_000;
const pageLimit = { entries: 200, bytes: 2 ** 20 };
const damaged = 'a part of the history on disk is damaged';

interface Pending extends Transition {
  readonly flush: number;
  readonly bytes: number;
}

/** Copies the store's changes into the journal, behind the writes: no request waits for it or fails with it. */
export class HistoryRecorder implements WriteObserver {
  readonly #options: RecorderOptions;
  readonly #logger: Logger;
  readonly #writing = new Mutex();
  #journal: Journal | undefined;
  /** Identifies the watch that is listened to. */
  #watch: { watcher?: Watcher } | undefined;
  /** Everything up to this revision is pending or in the journal. */
  #seen = 0;
  #pending: Pending[] = [];
  #pendingBytes = 0;
  /** This server's own writes by revision, until they are in the journal. */
  readonly #writes = new Map<number, WriteRecord>();
  #flushes = 0;
  #isFlushingEarly = false;
  #flushTimer: NodeJS.Timeout | undefined;
  #retryTimer: NodeJS.Timeout | undefined;
  #isStopped = false;
  /** Why nothing is being recorded. */
  problem: string | undefined;

  constructor(options: RecorderOptions, logger: Logger) {
    this.#options = options;
    this.#logger = logger;
  }

  get limits(): JournalLimits {
    const { retentionMs, maxBytes } = this.#options;
    return { retentionMs, maxBytes: this.#journal?.maxBytes ?? maxBytes };
  }

  /** Never fails: it tries again later. */
  async start(): Promise<void> {
    await this.#writing
      .run(() => this.#follow())
      .catch((error: unknown) => {
        this.#report(error);
        this.#resumeLater();
      });
  }

  async stop(): Promise<void> {
    await this.#catchUp([...this.#writes.keys()].reduce((newest, revision) => Math.max(newest, revision), 0));
    this.#isStopped = true;
    clearTimeout(this.#flushTimer);
    clearTimeout(this.#retryTimer);
    await this.#writing.run(async () => {
      this.#pause();
      await this.#flush(true);
      await this.#journal?.close();
    });
  }

  written(storage: string, revision: number, manager: string, user: string): void {
    if (unrecordedStorages.has(storage) || this.#writes.size >= maxUnmatchedWrites) return;
    this.#writes.set(revision, { at: Date.now(), manager, user });
  }

  /** Returns the newest entries of a key before a revision, back to the first that has expired. */
  async read(key: string, before: number): Promise<Records> {
    await this.#catchUp(before - 1);
    const known = new Map<number, Entry>();
    const horizon = Date.now() - this.#options.retentionMs;
    const warnings = new Set(this.problem === undefined ? [] : [this.problem]);
    const journal = this.#journal;
    // Pending entries stay pending until the journal has them, so none is missed between the two.
    const pending = this.#pending
      .filter(({ entry }) => entry.key === key)
      .map(({ entry, previous }) => [this.#withWrite(entry), ...(previous === undefined ? [] : [previous])]);
    const spans = this.#spans();
    async function* newestFirst(): AsyncIterable<Entry[] | undefined> {
      yield* pending.reverse();
      if (journal !== undefined) yield* journal.read(key, before);
    }
    let bytes = 0;
    let isCut = false;
    for await (const entries of newestFirst()) {
      if (entries === undefined) warnings.add(damaged);
      const wanted = (entries ?? []).filter(({ revision }) => revision < before);
      for (const entry of wanted) {
        mergeEntry(known, entry);
        bytes += entry.value.length;
      }
      if (wanted.some((entry) => (timeOf(entry) ?? horizon) < horizon)) break;
      isCut = known.size >= 2 && (known.size >= pageLimit.entries || bytes >= pageLimit.bytes);
      if (isCut) break;
    }
    return { entries: [...known.values()], isCut, spans, warnings: [...warnings] };
  }

  /** Returns the deletions of the wanted keys after a position and before a revision. It reads every block of that period. */
  async deletions(isWanted: (key: string) => boolean, after: Position, before: number): Promise<Records> {
    await this.#catchUp(before - 1);
    const matches = ({ key, version, revision, seenAt = after.at }: Entry): boolean =>
      version === 0 && revision > after.revision && revision < before && seenAt >= after.at && isWanted(key);
    const warnings = new Set(this.problem === undefined ? [] : [this.problem]);
    const entries = this.#pending.map(({ entry }) => entry).filter(matches);
    for await (const block of this.#journal?.deletions(after, before) ?? []) {
      if (block === undefined) warnings.add(damaged);
      else entries.push(...block.filter(matches));
    }
    return { entries, isCut: false, spans: this.#spans(), warnings: [...warnings] };
  }

  #spans(): Span[] {
    const journal = this.#journal;
    const present = { revision: this.#seen, at: Date.now() };
    return journal === undefined ? [] : [...journal.spans, { from: journal.end, to: present }];
  }

  async #catchUp(revision: number): Promise<void> {
    await pollUntil(() => this.#seen >= revision || this.#watch === undefined, {
      intervalMs: 5,
      timeoutMs: catchUpTimeoutMs,
      onPending: () => void this.#watch?.watcher?.requestProgress(),
    });
  }

  /** Watches the store from where recording has stopped. */
  async #follow(): Promise<void> {
    if (this.#isStopped) return;
    const { store, directory } = this.#options;
    const { kvs, revision } = await store.range({ key: historyMarkKey });
    if (this.#journal === undefined) {
      const { clusterId } = await store.status();
      this.#journal = await Journal.open(directory, clusterId, { revision, at: Date.now() }, this.#options);
      this.#seen = this.#journal.end.revision;
    }
    if (kvs[0] !== undefined) await this.#discard(discardedUpTo(kvs[0]));
    const watch: { watcher?: Watcher } = {};
    this.#watch = watch;
    watch.watcher = await store.watch(
      {
        key: Buffer.from(registryPrefix),
        rangeEnd: Buffer.from('/registry0'),
        startRevision: this.#seen + 1,
        prevKv: true,
      },
      {
        onEvents: (events, seen) => watch === this.#watch && this.#onEvents(events, seen),
        onProgress: (seen) => watch === this.#watch && this.#onEvents([], seen),
        onCancel: (_reason, compactRevision) => watch === this.#watch && this.#onCancel(compactRevision),
      },
    );
    if (watch !== this.#watch) watch.watcher.cancel();
    this.problem = undefined;
  }

  #pause(): void {
    const watcher = this.#watch?.watcher;
    this.#watch = undefined;
    watcher?.cancel();
  }

  #resumeLater(afterMs = retryMs): void {
    this.#pause();
    clearTimeout(this.#retryTimer);
    if (!this.#isStopped)
      this.#retryTimer = setTimeout(
        guarded(this.#logger, () => this.start()),
        afterMs,
      ).unref();
  }

  #onCancel(compactRevision: number | undefined): void {
    if (compactRevision === undefined || compactRevision - 1 <= this.#seen) {
      this.#resumeLater();
      return;
    }
    this.#pause();
    this.#inBackground(async () => {
      await this.#flush(true);
      this.#seen = compactRevision - 1;
      await this.#journal!.skipTo({ revision: this.#seen, at: Date.now() });
      this.#resumeLater(0);
    });
  }

  #onEvents(events: readonly WatchEvent[], seen: number): void {
    const now = Date.now();
    for (const event of events) {
      const { kv } = event;
      const key = kv.key.toString('latin1', registryPrefix.length);
      const slash = key.indexOf('/');
      if (slash === -1) {
        if (kv.key.equals(historyMarkKey)) this.#inBackground(() => this.#discard(discardedUpTo(kv)));
        continue;
      }
      if (unrecordedStorages.has(key.slice(0, slash))) continue;
      const { prevKv } = event;
      const bytes = kv.key.length + kv.value.length + (prevKv?.value.length ?? 0);
      const previous = prevKv === undefined ? undefined : entryOf(key, prevKv);
      this.#pending.push({ entry: entryOf(key, kv, now), previous, flush: this.#flushes, bytes });
      this.#pendingBytes += bytes;
    }
    this.#seen = Math.max(this.#seen, seen);
    if (this.#pendingBytes > maxPendingBytes) this.#resumeLater(flushDelayMs * (flushesToWait + 1));
    if (this.#pending.length > 0 || Math.abs(now - this.#journal!.end.at) > positionEveryMs) this.#flushSoon();
    if (this.#pendingBytes >= blockBytes) this.#flushEarly();
  }

  /** Writes a full block before it reaches V8's old heap. */
  #flushEarly(): void {
    if (this.#isFlushingEarly || !this.#writes.has(this.#pending[0]!.entry.revision)) return;
    this.#isFlushingEarly = true;
    this.#inBackground(async () => {
      if (!this.#isStopped) await this.#flush(false);
      this.#isFlushingEarly = false;
    });
  }

  #flushSoon(): void {
    if (this.#isStopped) return;
    this.#flushTimer ??= setTimeout(
      guarded(this.#logger, () => {
        this.#inBackground(async () => {
          this.#flushes++;
          await this.#flush(false);
          this.#flushTimer = undefined;
          if (this.#pending.length > 0) this.#flushSoon();
        });
      }),
      flushDelayMs,
    ).unref();
  }

  #inBackground(task: () => Promise<void>): void {
    this.#writing.run(task).catch((error: unknown) => this.#report(error));
  }

  #withWrite(entry: Entry): Entry {
    const write = this.#writes.get(entry.revision);
    // The watch may report a write before the store answers it.
    return write === undefined ? entry : { ...entry, write: { ...write, at: Math.min(write.at, entry.seenAt!) } };
  }

  /** Moves pending changes to the journal, a block at a time. Never fails. */
  async #flush(all: boolean): Promise<void> {
    const journal = this.#journal;
    if (journal === undefined) return;
    const due = this.#flushes - flushesToWait;
    const waiting = this.#pending.findIndex(({ entry, flush }) => flush > due && !this.#writes.has(entry.revision));
    let left = all || waiting === -1 ? this.#pending.length : waiting;
    if (left === 0 && this.#pending.length > 0) return;
    const limit = Math.max(blockBytes, Math.min(backlogBlock.maxBytes, journal.maxBytes * backlogBlock.shareOfJournal));
    do {
      let [count, bytes] = [0, 0];
      while (count < left && bytes < limit) bytes += this.#pending[count++]!.bytes;
      const block = this.#pending
        .slice(0, count)
        .map(({ entry, previous }) => ({ entry: this.#withWrite(entry), previous }));
      const next = this.#pending[count]?.entry;
      const to = { revision: next === undefined ? this.#seen : next.revision - 1, at: next?.seenAt ?? Date.now() };
      try {
        await journal.append(block, to);
        if (this.#watch !== undefined) this.problem = undefined;
      } catch (error) {
        this.#report(error);
      }
      this.#pending.splice(0, count);
      this.#pendingBytes -= bytes;
      left -= count;
    } while (left > 0);
    for (const revision of this.#writes.keys()) if (revision <= journal.end.revision) this.#writes.delete(revision);
  }

  async #discard(revision: number): Promise<void> {
    this.#pending = this.#pending.filter(({ entry }) => entry.revision > revision);
    this.#pendingBytes = this.#pending.reduce((sum, { bytes }) => sum + bytes, 0);
    this.#seen = Math.max(this.#seen, revision);
    await this.#journal!.discard(revision, Date.now());
  }

  #report(error: unknown): void {
    if (this.problem === undefined) this.#logger.warn({ err: error }, 'cannot record the history of objects');
    this.problem = `cannot record the history of objects: ${errorMessage(error)}`;
  }
}
