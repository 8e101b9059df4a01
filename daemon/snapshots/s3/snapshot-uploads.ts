import { createReadStream, statSync } from 'node:fs';
import { apiError } from '../../apimachinery/api-error.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Config } from '../../config/options.ts';
import { within } from '../../lib/bounded-wait.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { RunningStore } from '../../store/embedded/embedded.ts';
import { hasSnapshotSize } from '../../store/snapshot/snapshot-file.ts';
import { encryptSnapshot, isEncrypted } from '../encrypted-snapshot.ts';
import { isTakenBy, readScheduleConfig, scheduleOf } from '../schedule-config.ts';
import { listingWaitMs, SnapshotChecks, type StoredSnapshot } from '../snapshot-damage.ts';
import { lacksPasswordFor } from '../snapshot-destination.ts';
import {
  type KnownSnapshot,
  newestSnapshot,
  requireFreeSpace,
  type SnapshotFile,
  verifySnapshot,
} from '../snapshot-directory.ts';
import { rememberedPasswordsIn, type SnapshotPassword, snapshotPasswordsOf } from '../snapshot-password.ts';
import { encryptedSnapshotBytes } from '../take-snapshot.ts';
import { Bucket, type BucketObject } from './bucket.ts';
import { isOwnedBy, type Owner, onDemandObjectName, scheduledObjectName, snapshotsInBucket } from './object-names.ts';
import { surplusObjects } from './retention.ts';
import { withUnnamedSnapshot } from './unnamed-file.ts';

export interface SnapshotUploadsOptions {
  readonly store: RunningStore;
  readonly config: Config;
  readonly now: () => Date;
  /** Ends the transfers in flight. */
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

interface OwnSnapshot extends KnownSnapshot {
  readonly file: SnapshotFile;
  readonly owner: Owner;
}

/** Each check is a download, which may cost money, and a bucket may keep its snapshots for ever. */
const checkLimits = { everyMs: 7 * 24 * 3_600_000, newest: 30 };

/** This server's snapshots in S3. */
export class SnapshotUploads {
  /** The state of this server's scheduled snapshots. */
  readonly checks: SnapshotChecks;
  #owner: Owner | undefined;
  readonly #options: SnapshotUploadsOptions;
  readonly #bucket: Bucket;
  /** The file and password whose object was last read back, so that a failed delete does not repeat the transfer. */
  #verified: string | undefined;
  /** The file and password for which `sync` has nothing left to do. */
  #settled: string | undefined;
  #saveFailure: string | undefined;
  #isExposed = false;

  constructor(options: SnapshotUploadsOptions) {
    this.#options = options;
    this.checks = new SnapshotChecks(checkLimits.everyMs, options.now);
    this.#bucket = new Bucket(options.config, options.signal);
  }

  /** Whether the newest scheduled snapshot went to the bucket unencrypted. */
  get isExposed(): boolean {
    return this.#isExposed;
  }

  /** Why the last `save` failed, until any upload succeeds. */
  get saveFailure(): string | undefined {
    return this.#saveFailure;
  }

  async list(): Promise<SnapshotFile[]> {
    await within(listingWaitMs, this.#check(await this.#bucket.list()));
    return (await snapshotsInBucket(this.#bucket)).map((file) => ({
      ...file,
      damage: this.checks.damageOf(file.path),
    }));
  }

  /** Takes a snapshot and uploads it. It replaces no object, and retention never deletes it. Needs no quorum. */
  async save(wanted: string, withoutKeys: boolean): Promise<SnapshotFile> {
    const { store, config, now, logger } = this.#options;
    const takenAt = now();
    const name = onDemandObjectName(wanted, config.nodeName, takenAt);
    const path = this.#bucket.urlOf(name);
    const { leader, dbSizeInUse } = await store.store.status();
    // A server that has started without a quorum has not read its settings yet.
    const [password] = [
      ...snapshotPasswordsOf(config),
      ...(leader === 0n ? rememberedPasswordsIn(config.dataDir) : []),
    ];
    if (password === undefined) throw apiError('BadRequest', lacksPasswordFor(this.#bucket.urlOf('')));

    const failed = (error: unknown): never => {
      this.#saveFailure = `balsactl snapshot save failed: ${errorMessage(error)}`;
      throw error;
    };
    if ((await this.#bucket.list().catch(failed)).some((object) => object.name === name))
      throw apiError('BadRequest', `${path} is there already: choose another name`);
    requireFreeSpace(config.dataDir, dbSizeInUse, 'free some space');
    const bytes = encryptedSnapshotBytes(store, config, { withoutKeys, now: takenAt }, password);
    const size = await this.#upload(name, bytes, password).catch(failed);
    this.#saveFailure = undefined;
    logger.info({ path }, 'snapshot uploaded');
    return { path, size, takenAt };
  }

  /**
   * Brings the newest scheduled snapshot of this server into the bucket, and then applies the retention. `files` are oldest first.
   * The first call after a start looks at the bucket even without files: it finishes an interrupted upload, and finds wrong options.
   */
  async sync(client: ApiClient, files: readonly SnapshotFile[]): Promise<void> {
    const [password] = snapshotPasswordsOf(this.#options.config);
    const state = JSON.stringify([files.at(-1)?.path, password]);
    if (state === this.#settled) {
      // The report of a damaged snapshot ends when the administrator has deleted it.
      if (this.checks.problem() !== undefined) await this.#check(await this.#bucket.list());
      return;
    }
    const listing = await this.#bucket.list();
    const newest = await this.#newestOwn(client, files);
    if (newest !== undefined) {
      const { file, owner, header } = newest;
      const isExposed = header === undefined && password === undefined;
      if (isExposed && !(await this.#hasUploadedPlain(listing, owner)))
        throw new Error(lacksPasswordFor(this.#bucket.urlOf('')));
      this.#isExposed = isExposed;

      const name = scheduledObjectName(owner, file.takenAt);
      const isListed = listing.some((object) => object.name === name && hasSnapshotSize(object.size));
      // A file that is encrypted already is uploaded as it is.
      const encryption = header === undefined ? password : undefined;
      if (!isListed || (state !== this.#verified && !(await this.#bucket.matches(name, file.path, encryption?.text)))) {
        if (encryption === undefined) await this.#bucket.upload(name, file.path);
        else await this.#uploadEncrypted(name, newest, encryption);
        this.#saveFailure = undefined;
        this.#options.logger.info({ path: this.#bucket.urlOf(name) }, 'snapshot uploaded');
      }
      this.#verified = state;
      this.#owner = owner;
      await this.#check(await this.#bucket.list(), name);
      await this.#prune(client, owner, name);
    }
    this.#settled = state;
  }

  /** A schedule that already uploads plain snapshots goes on, because they may be the owner's only backup. */
  async #hasUploadedPlain(listing: readonly BucketObject[], owner: Owner): Promise<boolean> {
    const own = listing.filter(({ name, size }) => isOwnedBy(owner, name) && hasSnapshotSize(size));
    const newest = own.sort((a, b) => a.name.localeCompare(b.name)).at(-1);
    return newest !== undefined && !(await isEncrypted(this.#bucket.download(newest.name)));
  }

  async #uploadEncrypted(name: string, { file, origin }: OwnSnapshot, password: SnapshotPassword): Promise<void> {
    requireFreeSpace(this.#options.config.dataDir, file.size, 'free some space');
    // The file is opened at the first read, so that no earlier failure leaves it open.
    const plain = { [Symbol.asyncIterator]: () => createReadStream(file.path)[Symbol.asyncIterator]() };
    await this.#upload(name, encryptSnapshot(plain, password, origin), password);
  }

  /** Uploads encrypted content once it has been decrypted for a test. Returns its size. */
  #upload(name: string, content: AsyncIterable<Buffer>, password: SnapshotPassword): Promise<number> {
    const place = { directory: this.#options.config.dataDir, shownAs: this.#bucket.urlOf(name) };
    return withUnnamedSnapshot(place, content, async (file) => {
      await verifySnapshot(file, password.text);
      await this.#bucket.upload(name, file);
      return statSync(file).size;
    });
  }

  #stored({ name, size, modifiedAt }: BucketObject): StoredSnapshot {
    const version = `${size} ${new Date(modifiedAt).getTime()}`;
    return { path: this.#bucket.urlOf(name), size, version, read: () => this.#bucket.download(name) };
  }

  /** Checks this server's scheduled snapshots. The object `justVerified` needs no second download. */
  async #check(listing: readonly BucketObject[], justVerified?: string): Promise<void> {
    const owner = this.#owner;
    if (owner === undefined) return;

    const own = listing.filter(({ name }) => isOwnedBy(owner, name)).sort((a, b) => a.name.localeCompare(b.name));
    for (const object of own) if (object.name === justVerified) this.checks.markIntact(this.#stored(object));
    await this.checks.update(own.slice(-checkLimits.newest).map((object) => this.#stored(object)));
  }

  /** The directory may be shared with other servers, and may hold damaged files. */
  async #newestOwn(client: ApiClient, files: readonly SnapshotFile[]): Promise<OwnSnapshot | undefined> {
    const { store, config } = this.#options;
    const configMap = await readScheduleConfig(client);
    if (configMap === undefined) return undefined;
    const owner = {
      clusterId: String(store.clusterId),
      schedule: configMap.metadata.uid ?? '',
      server: config.nodeName,
    };
    const newest = await newestSnapshot(files, (origin) => isTakenBy(configMap, config.nodeName, origin));
    return newest && { ...newest, owner };
  }

  /** By the schedule and the bucket as they are now: an upload takes time. */
  async #prune(client: ApiClient, owner: Owner, verified: string): Promise<void> {
    const { config, now, logger } = this.#options;
    const configMap = await readScheduleConfig(client);
    const schedule = scheduleOf(configMap);
    if (configMap?.metadata.uid !== owner.schedule || schedule.everySeconds === 0) return;
    const keep = config.etcdS3Retention ?? schedule.keep;
    const listing = await this.#bucket.list();
    // A damaged snapshot must not displace an intact one. An incomplete object is an interrupted upload, and is removed.
    const candidates = listing.filter(
      ({ name, size }) => !hasSnapshotSize(size) || !this.checks.isInDoubt(this.#bucket.urlOf(name)),
    );
    const surplus = surplusObjects(candidates, { owner, keep, verified, now: now() });
    for (const name of surplus) {
      await this.#bucket.remove(name);
      logger.info({ path: this.#bucket.urlOf(name) }, 'old snapshot removed');
    }
    await this.#check(listing.filter(({ name }) => !surplus.includes(name)));
  }
}
