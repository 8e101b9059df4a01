// Makes the empty directory of each new local-path volume on this node, and keeps pods off a volume
// whose files are missing. A missing directory may be on a disk that is not mounted. If it were
// simply made again, a database would start empty and look healthy.
//
// So a directory is made only on a request that was freshly read from a server, and never from the
// checkpoint. The request is the annotation `balsa.io/make-directory: <generation>`. The
// provisioner requests generation 1, and `balsactl volume accept` the next generation.
//
// 1. Make the directory.
// 2. Write and sync its identity (identity.ts), which names the generation.
// 3. Replace the request with the annotation `balsa.io/directory-generation`.
// 4. Only then let a pod in, because a volume with an open request could be made again.
//
// From then on, the directory is the volume only beside an identity of at least the API's
// generation. Otherwise the volume gets `status.reason: VolumeMissing`. This is checked before each
// container starts, and periodically by `checkAll`. A directory from before 0.3.0 has no
// identity and no generation, and is given both.

import { isApiError } from '../../../apimachinery/api-error.ts';
import { hasStarted } from '../../../apimachinery/claim-users.ts';
import type { PersistentVolume, Pod } from '../../../apimachinery/types/core-v1.ts';
import { persistentvolumes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient, ObjectReader } from '../../../client/api-client.ts';
import type { ComponentProblem } from '../../../lib/components/component.ts';
import { addHealthCheck } from '../../../lib/components/health-checks.ts';
import { NotRespondingError } from '../../../lib/isolated-files/isolated-files.ts';
import type { Logger } from '../../../lib/logger.ts';
import { KeyedMutex } from '../../../lib/mutex.ts';
import { blockingOperationOf, describeOperation } from '../../operations/rules/operation.ts';
import type { ReplicationOnDemand } from '../../replication/node/on-demand.ts';
import type { ReplicatedVolumes } from '../../replication/node/replicated-volumes.ts';
import { isReplicated } from '../../replication/rules/record.ts';
import { enforcesSize } from '../rules/size.ts';
import {
  directoryOf,
  firstGeneration,
  generationAnnotation,
  generationOf,
  hasDeleteRequest,
  isAccepted,
  type LocalPath,
  localPathOf,
  makeRequestAnnotation,
  makeRequestOf,
  missingMessage,
  parseDirectoryName,
  volumeMissing,
} from '../rules/volume.ts';
import { makeDirectory } from './backing.ts';
import { isRecorded, recordDirectory, recordedDirectories, volumeDirectories } from './directories.ts';
import { recordDisk, whyDiskIsAbsent } from './disks.ts';
import { fenceOf, removeFence } from './fence.ts';
import { keepSize } from './growth.ts';
import { inspectVolume, type VolumeOnDisk, whyMissing, writeIdentity } from './identity.ts';
import { leadsToReplica, mountImageOf } from './image.ts';
import { isAbsent } from './is-absent.ts';
import { type FoundVolume, findVolume } from './moved.ts';
import { closeParentsOf } from './privacy.ts';

const fencedMessage = 'the volume is being moved or restored, and no server has said that this node may use it again';

export interface GuardOptions {
  /** Answers from a server, unless `offline` is set. */
  readonly client: ApiClient;
  /** For the periodic check, which reads from `client` before it acts. Default: `client`. */
  readonly watched?: ObjectReader;
  readonly nodeName: string;
  readonly dataDir: string;
  readonly logger: Logger;
  /** Set while the node works from its checkpoint. No volume is created then. */
  readonly offline?: object | undefined;
  /** Reports the node's free space now. The scheduler counts an enforced volume itself only until that is reported as made. */
  readonly reportFreeSpace?: () => Promise<void>;
  /** Absent on a simulated node. */
  readonly replication?: ReplicationOnDemand | undefined;
}

interface Outcome {
  /** The newest generation that the disk or the API knows. */
  readonly generation: number;
  /** Why the volume is missing. */
  readonly problem?: string | undefined;
  readonly movedTo?: string | undefined;
  /** True if the volume is new and its disk is absent. The request to create it stays open. */
  readonly awaitsDisk?: boolean;
}

/**
 * An open request does not prove that a volume is new: a pod of 0.2.0 or earlier has used its volume and left the request.
 * Only an ephemeral container adds a volume to a pod that has started.
 */
const hasUsedItsVolumes = (pod: Pod | undefined): boolean =>
  pod !== undefined && hasStarted(pod) && !pod.spec.ephemeralContainers?.length;

/** Whether nothing has used the volume yet. `isUsed`: this node has a record of it. */
export const isNew = (volume: PersistentVolume, found: VolumeOnDisk, isUsed: boolean, pod?: Pod): boolean =>
  !isUsed &&
  found.generation === 0 &&
  generationOf(volume) === 0 &&
  makeRequestOf(volume) === firstGeneration &&
  !hasUsedItsVolumes(pod);

/** An administrator's PersistentVolume may name an orphaned directory that is file-backed. */
async function openReused(volume: PersistentVolume, signal?: AbortSignal): Promise<undefined> {
  const path = directoryOf(volume) ?? '';
  const problem = parseDirectoryName(path) && (await mountImageOf(path, signal));
  if (problem !== undefined) throw new Error(`${path} ${problem}`);
}

function refuseIfConverted(before: PersistentVolume, now: PersistentVolume): void {
  if (isReplicated(now) && !isReplicated(before)) throw new Error('the volume has just become a replicated one');
}

/** The patch that brings the PersistentVolume in line with what the node has found; undefined if it is. */
function patchFor(volume: PersistentVolume, local: LocalPath, { generation, problem, movedTo, awaitsDisk }: Outcome) {
  const annotations = {
    ...(generation > generationOf(volume) && { [generationAnnotation]: String(generation) }),
    ...(makeRequestOf(volume) > 0 && !awaitsDisk && { [makeRequestAnnotation]: null }),
  };
  const { phase, reason, message } = volume.status ?? {};
  const wanted = problem === undefined ? undefined : missingMessage(local, problem, movedTo);
  const status = {
    ...(wanted === undefined && reason === volumeMissing && { reason: null, message: null }),
    ...(wanted !== undefined && wanted !== message && phase === 'Bound' && { reason: volumeMissing, message: wanted }),
  };
  if (Object.keys({ ...annotations, ...status }).length === 0) return undefined;
  return { metadata: { resourceVersion: volume.metadata.resourceVersion, annotations }, status };
}

export class LocalPathGuard {
  readonly #options: GuardOptions;
  readonly #locks = new KeyedMutex();
  /** The volumes that were last found missing. Some have no record, because they may never have been made. */
  readonly #missing = new Set<string>();

  /** The paths that were searched for copies of replicated volumes. Later copies are known to their loops. */
  #searched = new Set<string>();

  #exposure: ComponentProblem | undefined;

  constructor(options: GuardOptions) {
    this.#options = options;
    addHealthCheck(options.logger, { warning: () => this.#exposure });
  }

  /**
   * Rejects unless the pod may use the volume. Returns a check of the disk alone, for the start of each container; undefined for a
   * volume of another provisioner.
   */
  async admit(volume: PersistentVolume, pod: Pod, signal?: AbortSignal): Promise<(() => Promise<void>) | undefined> {
    const local = localPathOf(volume);
    if (local === undefined) return openReused(volume, signal);
    const { nodeName, dataDir } = this.#options;
    const refuse = (problem: string | undefined, movedTo?: string): void => {
      if (problem !== undefined) throw new Error(missingMessage(local, problem, movedTo));
    };
    const blocking = blockingOperationOf(volume);
    if (blocking !== undefined && !hasStarted(pod))
      throw new Error(
        `the volume ${describeOperation(blocking)}${blocking.waitingFor ? `: ${blocking.waitingFor}` : ''}`,
      );
    if (isReplicated(volume)) return this.#admitReplicated(volume, local, pod, signal);
    // The second directory of a split volume has no identity, and is never made again.
    if (local.node !== nodeName) {
      const verify = async (): Promise<void> => {
        const found = await inspectVolume(local, signal);
        // On a shared disk, the directory is the volume itself. Only a move or a restore leaves a copy.
        const isCopy = found.generation > 0 && Math.max(found.generation, generationOf(volume)) > firstGeneration;
        const problem = found.problem ?? (isCopy ? 'is an earlier copy' : undefined);
        if (problem !== undefined) throw new Error(`the volume is on node ${local.node}; ${local.path} ${problem}`);
      };
      await verify();
      await recordDirectory(dataDir, local);
      return verify;
    }
    const { generation, problem, movedTo } = await this.#check(volume, local, pod, signal);
    refuse(problem, movedTo);
    return async () => {
      if ((await fenceOf(dataDir, local.volume)) !== undefined) throw new Error(fencedMessage);
      refuse(whyMissing(await inspectVolume(local, signal), generation));
    };
  }

  async #admitReplicated(known: PersistentVolume, local: LocalPath, pod: Pod, signal?: AbortSignal) {
    const volume = await this.exclusive(local.volume, () => this.#passFence(known, local));
    const checkStart = await (await this.replicatedVolumes()).admit(volume, pod, signal);
    return async (): Promise<void> => {
      if ((await fenceOf(this.#options.dataDir, local.volume)) !== undefined) throw new Error(fencedMessage);
      await checkStart();
    };
  }

  async replicatedVolumes(): Promise<ReplicatedVolumes> {
    if (this.#options.replication === undefined) throw new Error('a simulated node has no replicated volumes');
    return this.#options.replication.load();
  }

  get replication(): ReplicationOnDemand | undefined {
    return this.#options.replication;
  }

  /**
   * Makes or checks a volume that no pod asks for, such as the ordinary image that is to become a replicated volume's
   * first copy. `user` is a pod with the volume's claim that has started, which shows that the volume is not new.
   */
  async prepare(volume: PersistentVolume, signal?: AbortSignal, user?: Pod): Promise<void> {
    const local = localPathOf(volume);
    if (local?.node !== this.#options.nodeName) throw new Error('the volume is on another node');
    const { problem, movedTo } = await this.#check(volume, local, user, signal);
    if (problem !== undefined) throw new Error(missingMessage(local, problem, movedTo));
  }

  /** Runs a task that changes a volume's directory or its fence, with no check of that volume beside it. */
  exclusive<T>(volume: string, task: () => Promise<T>): Promise<T> {
    return this.#locks.run(volume, task);
  }

  /** Checks the volumes that no pod asks for too: gives them their identity, reports them, and carries out their pending requests. */
  async checkAll(signal?: AbortSignal): Promise<void> {
    const { dataDir, nodeName, logger, watched } = this.#options;
    const paths = [...(await recordedDirectories(dataDir)), ...(await volumeDirectories(dataDir))];
    const names = new Set([...this.#missing, ...paths.flatMap((path) => parseDirectoryName(path)?.volume ?? [])]);
    this.#searched = new Set(paths.filter((path) => this.#searched.has(path)));
    for (const name of names) {
      if (signal?.aborted) return;
      const volume = await this.#read(name, watched);
      const local = volume && localPathOf(volume);
      if (volume === undefined || local?.node !== nodeName || hasDeleteRequest(volume) || isReplicated(volume)) {
        this.#missing.delete(name);
        await this.#followCopies(name, paths, signal).catch((err: unknown) =>
          logger.debug({ err, volume: name }, 'cannot look for copies of a volume'),
        );
      } else if (blockingOperationOf(volume) === undefined)
        await this.#checkWithSize(volume, local, signal).catch((err: unknown) => {
          const isExpected = err instanceof NotRespondingError || signal?.aborted;
          logger[isExpected ? 'debug' : 'warn']({ err, volume: name }, 'cannot check a volume');
        });
    }
    this.#exposure = await closeParentsOf(paths, logger, signal);
  }

  async #followCopies(name: string, paths: readonly string[], signal?: AbortSignal): Promise<void> {
    const path = paths.find((one) => parseDirectoryName(one)?.volume === name);
    if (path === undefined || this.#searched.has(path)) return;
    if (await leadsToReplica(path, signal)) await (await this.replicatedVolumes()).followCopiesAt(name, path);
    this.#searched.add(path);
  }

  async #checkWithSize(volume: PersistentVolume, local: LocalPath, signal?: AbortSignal): Promise<void> {
    const { problem } = await this.#check(volume, local, undefined, signal);
    if (problem === undefined && enforcesSize(volume))
      await this.exclusive(local.volume, () => keepSize(this.#options, volume, local, signal));
  }

  #read(name: string, reader: ObjectReader = this.#options.client): Promise<PersistentVolume | undefined> {
    return reader.get(persistentvolumes, { name }).catch((error: unknown) => {
      if (isAbsent(error)) return undefined;
      throw error;
    });
  }

  /** Returns the volume to check. A fence is lifted only if a server confirms that the volume is on this node and open to pods. */
  async #passFence(known: PersistentVolume, { volume: name }: LocalPath): Promise<PersistentVolume> {
    const { client, dataDir, nodeName, offline } = this.#options;
    if ((await fenceOf(dataDir, name)) === undefined) return known;
    const volume = offline ? undefined : await client.get(persistentvolumes, { name });
    if (volume === undefined || blockingOperationOf(volume) !== undefined || localPathOf(volume)?.node !== nodeName)
      throw new Error(fencedMessage);
    await removeFence(dataDir, name);
    return volume;
  }

  #check(given: PersistentVolume, local: LocalPath, pod?: Pod, signal?: AbortSignal): Promise<Outcome> {
    const { client, dataDir, logger, offline } = this.#options;
    return this.#locks.run(local.volume, async () => {
      const known = await this.#passFence(given, local);
      refuseIfConverted(given, known);
      const isUsed = await isRecorded(dataDir, local.volume);
      const found = await findVolume(dataDir, local, generationOf(known), signal);
      const seen = outcomeOf(known, found);
      if (offline || (isUsed && found.isCurrent && patchFor(known, local, seen) === undefined))
        return this.#note(local, seen);
      // `known` may come from the checkpoint, or from before another pod's turn.
      const volume = await client.get(persistentvolumes, { name: local.volume }).catch((err: unknown) => {
        if (!isUsed && makeRequestOf(known) > 0) throw err;
        logger.debug({ err, volume: local.volume }, 'cannot read a volume');
      });
      if (volume === undefined || hasDeleteRequest(volume) || blockingOperationOf(volume))
        return this.#note(local, seen);
      refuseIfConverted(given, volume);
      const outcome = await this.#settle(volume, local, found, isNew(volume, found, isUsed, pod));
      await this.#report(volume, local, outcome);
      if (outcome.problem === undefined || outcome.generation > 0)
        await recordDirectory(dataDir, local).catch((err: unknown) => this.#warn(local, err, 'cannot record a volume'));
      return this.#note(local, outcome);
    });
  }

  /** Does on the disk what the freshly read volume asks for. */
  async #settle(volume: PersistentVolume, local: LocalPath, found: FoundVolume, isFirst: boolean): Promise<Outcome> {
    const seen = outcomeOf(volume, found);
    if (seen.problem === undefined && !isFirst) return found.isCurrent ? seen : this.#adopt(local, found);
    const isOrdered = isAccepted(volume) && makeRequestOf(volume) > found.generation;
    if (!isOrdered && !isFirst) return seen;
    if (!isOrdered && seen.problem !== undefined) {
      const isInApi = async (name: string): Promise<boolean> => (await this.#read(name)) !== undefined;
      const problem = await whyDiskIsAbsent(this.#options.dataDir, local, isInApi);
      if (problem !== undefined) return { generation: 0, problem, awaitsDisk: true };
    }
    const generation = isOrdered ? makeRequestOf(volume) : firstGeneration;
    await makeDirectory(local.path, volume);
    await this.#identify(local, generation);
    if (enforcesSize(volume)) await this.#options.reportFreeSpace?.();
    if (isOrdered) this.#options.logger.warn(local, 'accepted the directory in place of a missing volume');
    return { generation };
  }

  /** Writes the identity file of a volume that has none, or that was copied. Its pod also runs if the disk is full or read-only. */
  async #adopt(local: LocalPath, found: VolumeOnDisk): Promise<Outcome> {
    const generation = Math.max(found.generation, firstGeneration);
    try {
      await this.#identify(local, generation);
      return { generation };
    } catch (err) {
      this.#warn(local, err, 'cannot write the identity of a volume');
      return { generation: found.generation };
    }
  }

  async #identify(local: LocalPath, generation: number): Promise<void> {
    await recordDisk(this.#options.dataDir, local);
    await writeIdentity(local, generation);
  }

  /** Rejects only if the creation request stays open: no pod may write to a volume that would be made again. */
  async #report(volume: PersistentVolume, local: LocalPath, outcome: Outcome): Promise<void> {
    const { client, logger } = this.#options;
    const patch = patchFor(volume, local, outcome);
    if (patch === undefined) return;
    try {
      await client.patch(persistentvolumes, { name: local.volume }, patch, { type: 'merge', subresource: 'status' });
    } catch (err) {
      if (makeRequestOf(volume) > 0 && outcome.problem === undefined) throw err;
      logger[isApiError(err, 'Conflict') ? 'debug' : 'warn']({ err, ...local }, 'cannot report a volume');
    }
  }

  #note(local: LocalPath, outcome: Outcome): Outcome {
    if (outcome.problem === undefined) this.#missing.delete(local.volume);
    else if (!this.#missing.has(local.volume)) {
      this.#missing.add(local.volume);
      this.#options.logger.warn({ volume: local.volume }, missingMessage(local, outcome.problem, outcome.movedTo));
    }
    return outcome;
  }

  #warn({ volume }: LocalPath, err: unknown, message: string): void {
    this.#options.logger.warn({ err, volume }, message);
  }
}

const outcomeOf = (volume: PersistentVolume, found: FoundVolume): Outcome => ({
  generation: Math.max(found.generation, generationOf(volume)),
  problem: whyMissing(found, generationOf(volume)),
  movedTo: found.movedTo,
});
