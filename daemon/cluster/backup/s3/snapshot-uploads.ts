import { statSync } from 'node:fs';
import { apiError } from '../../../apimachinery/api-error.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import type { Config } from '../../../config/options.ts';
import { s3BucketUrl } from '../../../config/s3-options.ts';
import { within } from '../../../lib/bounded-wait.ts';
import { errorMessage } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { RunningStore } from '../../../store/embedded/embedded.ts';
import { hasSnapshotSize, snapshotLabel } from '../../../store/snapshot/snapshot-file.ts';
import { isTakenBy, readScheduleConfig, scheduleOf } from '../schedule-config.ts';
import { listingWaitMs, SnapshotChecks, type StoredSnapshot } from '../snapshot-damage.ts';
import { labelOf, requireFreeSpace, type SnapshotFile } from '../snapshot-directory.ts';
import { snapshotBytes } from '../take-snapshot.ts';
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

/** Each check is a download, which may cost money, and a bucket may keep its snapshots for ever. */
const checkLimits = { everyMs: 7 * 24 * 3_600_000, newest: 30 };

/** This server's snapshots in S3. */
export class SnapshotUploads {
  /** The state of this server's scheduled snapshots. */
  readonly checks: SnapshotChecks;
  #owner: Owner | undefined;
  readonly #options: SnapshotUploadsOptions;
  readonly #bucket: Bucket;
  /** The object that was last read back, so that a failed delete does not repeat the transfer. */
  #verified: string | undefined;
  /** The file for which `sync` has nothing left to do. */
  #settled: string | undefined;
  #saveFailure: string | undefined;

  constructor(options: SnapshotUploadsOptions) {
    this.#options = options;
    this.checks = new SnapshotChecks(checkLimits.everyMs, options.now);
    this.#bucket = new Bucket(options.config, options.signal);
    if (s3BucketUrl(options.config).protocol === 'http:')
      options.logger.warn(
        "--etcd-s3-endpoint is an http:// URL: snapshots, with the cluster's keys, are sent unencrypted",
      );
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
    const failed = (error: unknown): never => {
      this.#saveFailure = `balsactl snapshot save failed: ${errorMessage(error)}`;
      throw error;
    };
    if ((await this.#bucket.list().catch(failed)).some((object) => object.name === name))
      throw apiError('BadRequest', `${path} is there already: choose another name`);
    requireFreeSpace(config.dataDir, (await store.store.status()).dbSizeInUse, 'free some space');
    const bytes = snapshotBytes(store, config, { withoutKeys, now: takenAt });
    const size = await withUnnamedSnapshot({ directory: config.dataDir, shownAs: path }, bytes, async (file) => {
      await snapshotLabel(file);
      await this.#bucket.upload(name, file);
      return statSync(file).size;
    }).catch(failed);
    this.#saveFailure = undefined;
    logger.info({ path }, 'snapshot uploaded');
    return { path, size, takenAt };
  }

  /**
   * Brings the newest scheduled snapshot of this server into the bucket, and then applies the retention. `files` are oldest first.
   * The first call after a start looks at the bucket even without files: it finishes an interrupted upload, and finds wrong options.
   */
  async sync(client: ApiClient, files: readonly SnapshotFile[]): Promise<void> {
    const state = files.at(-1)?.path ?? '';
    if (state === this.#settled) {
      // The report of a damaged snapshot ends when the administrator has deleted it.
      if (this.checks.problem() !== undefined) await this.#check(await this.#bucket.list());
      return;
    }
    const listing = await this.#bucket.list();
    const newest = await this.#newestOwn(client, files);
    if (newest !== undefined) {
      const { file, owner } = newest;
      const name = scheduledObjectName(owner, file.takenAt);
      const isListed = listing.some((object) => object.name === name && object.size === file.size);
      if (!isListed || (name !== this.#verified && !(await this.#bucket.matches(name, file.path)))) {
        await this.#bucket.upload(name, file.path);
        this.#saveFailure = undefined;
        this.#options.logger.info({ path: this.#bucket.urlOf(name) }, 'snapshot uploaded');
      }
      this.#verified = name;
      this.#owner = owner;
      await this.#check(await this.#bucket.list(), name);
      await this.#prune(client, owner, name);
    }
    this.#settled = state;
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
  async #newestOwn(
    client: ApiClient,
    files: readonly SnapshotFile[],
  ): Promise<{ readonly file: SnapshotFile; readonly owner: Owner } | undefined> {
    const { store, config } = this.#options;
    const configMap = await readScheduleConfig(client);
    if (configMap === undefined) return undefined;
    const owner = {
      clusterId: String(store.clusterId),
      schedule: configMap.metadata.uid ?? '',
      server: config.nodeName,
    };
    for (const file of files.toReversed()) {
      const label = await labelOf(file.path);
      if (label !== undefined && isTakenBy(configMap, config.nodeName, label)) return { file, owner };
    }
    return undefined;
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
