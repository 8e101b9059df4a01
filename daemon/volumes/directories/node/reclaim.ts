import { isApiError } from '../../../apimachinery/api-error.ts';
import type { Node, PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import { nodes, persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient, ObjectReader } from '../../../client/api-client.ts';
import { refuseMountsBelow } from '../../../host/mount-table.ts';
import { ifMissing } from '../../../lib/errors.ts';
import { isolatedFiles } from '../../../lib/isolated-files/isolated-files.ts';
import type { Logger } from '../../../lib/logger.ts';
import { leftoversAnnotation, operationOf } from '../../operations/rules/operation.ts';
import { replicationOf } from '../../replication/rules/record.ts';
import { putInTrash } from '../../trash/node/put.ts';
import {
  directoryOf,
  directoryRemoved,
  firstGeneration,
  generationOf,
  hasDeleteRequest,
  isAccepted,
  type LocalPath,
  localPathOf,
  maxReportedOrphans,
  missingMessage,
  orphanGenerationsAnnotation,
  orphansAnnotation,
  parseDirectoryName,
  volumeMissing,
  volumesToDeleteAnnotation,
} from '../rules/volume.ts';
import { removeDirectory } from './backing.ts';
import { exists, isRecorded, migrateRecords, removeRecord, volumeDirectories } from './directories.ts';
import { whyNotMounted } from './disks.ts';
import { removeFence } from './fence.ts';
import { isNew } from './guard.ts';
import { generationOnDisk, removeIdentity, whyMissing, writeIdentity } from './identity.ts';
import { leadsToReplica } from './image.ts';
import { isAbsent } from './is-absent.ts';
import { leftoverDirectories } from './leftovers.ts';
import { findVolume } from './moved.ts';

/** Keeps the annotation well below the API's limit; the log names them all. */
const maxReportedGenerations = 200;

export interface LocalPathOptions {
  readonly client: ApiClient;
  /** For the periodic reads, on which nothing is removed. Default: `client`. */
  readonly watched?: ObjectReader;
  readonly nodeName: string;
  readonly dataDir: string;
  readonly logger: Logger;
  readonly signal?: AbortSignal;
  /** A simulated node makes no directories, so what is at a volume's path is not its to remove. */
  readonly isSimulated?: boolean;
  /** Called with the Node whenever it has been read. */
  readonly onNode?: (node: Node) => Promise<void> | void;
  /** The name of a pod of this node that has the directory, or a part of it, as a volume. */
  readonly userOf: (directory: string) => string | undefined;
}

/** The node's part in local-path volumes: moves the directories of deleted ones to the trash, and reports those without a volume. */
export class LocalPathVolumes {
  readonly #options: LocalPathOptions;
  readonly #watched: ObjectReader;
  readonly #reclaiming = new Set<string>();
  /** The orphaned directories that have been logged. */
  #orphans: readonly string[] = [];

  constructor(options: LocalPathOptions) {
    this.#options = options;
    this.#watched = options.watched ?? options.client;
  }

  /** The Node lists the volumes to check, but only a request on the PersistentVolume itself deletes anything. Calls may overlap. */
  async reclaim(): Promise<void> {
    const names = (await this.#nodeAnnotation(volumesToDeleteAnnotation))?.split(',') ?? [];
    for (const name of names) {
      if (this.#reclaiming.has(name) || this.#options.signal?.aborted) continue;
      this.#reclaiming.add(name);
      await this.#reclaim(name).finally(() => this.#reclaiming.delete(name));
    }
  }

  async #nodeAnnotation(key: string): Promise<string | undefined> {
    const { nodeName, onNode } = this.#options;
    const node = await this.#watched.get(nodes, { name: nodeName });
    await onNode?.(node);
    return node.metadata.annotations?.[key];
  }

  #ordered(volume: PersistentVolume): LocalPath | undefined {
    const local = localPathOf(volume);
    const isOpen = hasDeleteRequest(volume) && volume.status?.reason !== directoryRemoved;
    return isOpen && local?.node === this.#options.nodeName ? local : undefined;
  }

  /** A failure is reported on the volume, and tried again at the next check. */
  async #reclaim(name: string): Promise<void> {
    const { client, logger } = this.#options;
    try {
      const volume = await client.get(persistentvolumes, { name });
      const local = this.#ordered(volume);
      if (local === undefined) return;
      const status = await this.#remove(volume, local).catch((error: Error) => ({
        reason: 'VolumeFailedDelete',
        message: error.message,
      }));
      if (this.#options.signal?.aborted || status.message === volume.status?.message) return;
      if (status.message !== null) logger.warn({ volume: name, cause: status.message }, 'cannot remove a volume');
      const patch = { metadata: { resourceVersion: volume.metadata.resourceVersion }, status };
      await client.patch(persistentvolumes, { name }, patch, { type: 'merge', subresource: 'status' });
      if (status.reason !== directoryRemoved || this.#options.isSimulated) return;
      // Until the API knows, only the identity tells a removed directory from one whose disk is absent.
      await removeIdentity(local);
      await removeRecord(this.#options.dataDir, name);
      await removeFence(this.#options.dataDir, name);
    } catch (err) {
      logger[isApiError(err, 'Conflict') || isAbsent(err) ? 'debug' : 'warn'](
        { err, volume: name },
        'cannot reclaim a volume',
      );
    }
  }

  /** Returns the volume's new status. */
  async #remove(volume: PersistentVolume, local: LocalPath): Promise<{ reason: string; message: string | null }> {
    const { dataDir, logger, signal, userOf } = this.#options;
    const { path } = local;
    const removed = { reason: directoryRemoved, message: null };
    const pod = userOf(path);
    if (pod !== undefined) throw new Error(`not removing ${path}: the pod ${pod} uses it`);
    if (this.#options.isSimulated) return removed;
    const files = isolatedFiles(path, { signal });
    if (replicationOf(volume) !== undefined || (await leadsToReplica(path, signal))) {
      const { trashCopiesBeside } = await import('../../replication/node/stop-copies.ts');
      await trashCopiesBeside(this.#options, volume, local);
    }
    await refuseMountsBelow(path, files);
    // This call fails on a hung share, before a process is started that would hang too.
    await files.statfs(path).catch(ifMissing(undefined));
    const found = await findVolume(dataDir, local, generationOf(volume), signal);
    const problem = whyMissing(found, generationOf(volume));
    const isOnThisDisk = found.generation >= Math.max(generationOf(volume), firstGeneration);
    const isUnmade = isNew(volume, found, await isRecorded(dataDir, local.volume));
    if (problem !== undefined && !isOnThisDisk && !isUnmade && !isAccepted(volume)) {
      if (found.movedTo === undefined && (await this.#hasNothingLeftOf(volume, local))) return removed;
      return { reason: volumeMissing, message: missingMessage(local, problem, found.movedTo, 'Released') };
    }
    // A full disk must not keep a volume from being deleted.
    if (problem === undefined && !isOnThisDisk)
      await writeIdentity(local, firstGeneration).catch((err: unknown) => logger.debug({ err, path }, 'no identity'));
    await putInTrash(this.#options, { volume, place: local }, path);
    await removeDirectory(path, signal);
    logger.info({ volume: local.volume, path }, 'removed the directory of a deleted volume');
    return removed;
  }

  /**
   * A replicated volume's files are in its copies, and this node has reported its own as deleted before it got the order for
   * the path. If the node was reinstalled or has a new disk, no identity is there to confirm that, and none will ever come.
   */
  async #hasNothingLeftOf(volume: PersistentVolume, local: LocalPath): Promise<boolean> {
    if (replicationOf(volume) === undefined || (await exists(local.path))) return false;
    return (await whyNotMounted(this.#options.dataDir, local)) === undefined;
  }

  /** A directory whose volume is on another node counts even while a pod uses it, but not while it moves. */
  async #isOrphan(path: string): Promise<boolean> {
    const { nodeName, userOf } = this.#options;
    try {
      const volume = await this.#watched.get(persistentvolumes, { name: parseDirectoryName(path)?.volume ?? '' });
      const operation = operationOf(volume);
      const places = operation?.type === 'Move' ? [operation.source, operation.target] : [];
      if (places.some((place) => place.node === nodeName && place.path === path)) return false;
      const { copies = [], formerCopies = [] } = replicationOf(volume) ?? {};
      const isCopy = [...copies, ...formerCopies].some((copy) => copy.node === nodeName && copy.path === path);
      // A copy's own report tells of a disk that hangs or fails.
      if (isCopy && (await leadsToReplica(path).catch(() => true))) return false;
      if (directoryOf(volume) === path) return (localPathOf(volume)?.node ?? nodeName) !== nodeName;
    } catch (error) {
      if (!isAbsent(error)) throw error;
    }
    return userOf(path) === undefined;
  }

  /** Logs the directories that have no volume, and lists them on the Node. */
  async reportOrphans(): Promise<void> {
    const { client, nodeName, dataDir, logger } = this.#options;
    await migrateRecords(dataDir);
    const orphans: string[] = [];
    for (const path of await volumeDirectories(dataDir)) if (await this.#isOrphan(path)) orphans.push(path);
    for (const path of orphans)
      if (!this.#orphans.includes(path))
        logger.warn({ path }, 'a volume directory has no PersistentVolume and is kept: see balsactl volume list');
    this.#orphans = orphans;
    const reported = orphans.slice(0, maxReportedOrphans);
    const generations: [string, number][] = [];
    for (const path of reported.slice(0, maxReportedGenerations)) {
      // A disk that hangs or fails must not keep the others from being reported.
      const generation = await generationOnDisk(path, this.#options.signal).catch(() => 0);
      if (generation > 0) generations.push([path, generation]);
    }
    const leftovers = (await leftoverDirectories(client, dataDir)).slice(0, maxReportedGenerations);
    const annotations = {
      [leftoversAnnotation]: leftovers.length === 0 ? null : JSON.stringify(leftovers),
      [orphansAnnotation]: reported.length === 0 ? null : JSON.stringify(reported),
      [orphanGenerationsAnnotation]: generations.length === 0 ? null : JSON.stringify(Object.fromEntries(generations)),
    };
    const { metadata } = await this.#watched.get(nodes, { name: nodeName });
    if (Object.entries(annotations).every(([key, value]) => (metadata.annotations?.[key] ?? null) === value)) return;
    await client.patch(nodes, { name: nodeName }, { metadata: { annotations } }, { type: 'merge' });
  }
}
