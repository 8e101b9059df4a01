import { mkdir, rm, rmdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { type NodeGetVolumeStatsResponse, VolumeUsage_Unit as Unit } from '../../../proto/generated/csi/v1/csi.ts';
import { isApiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import { attachedVolumeName, volumeAttachmentName } from '../../apimachinery/attached-volume.ts';
import type { SecretReference } from '../../apimachinery/types/core-v1.ts';
import { nodes, volumeattachments } from '../../apimachinery/types/resources.ts';
import type { CSIDriver } from '../../apimachinery/types/storage-v1.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { statsTimeoutMs } from '../../host/file-system-usage.ts';
import { removeTree } from '../../host/files.ts';
import { hasSeLinuxLabels, isMountPoint, refuseMountsBelow } from '../../host/mount-table.ts';
import { errorMessage } from '../../lib/errors.ts';
import { isResponding } from '../../lib/isolated-files/isolated-files.ts';
import type { Logger } from '../../lib/logger.ts';
import { KeyedMutex } from '../../lib/mutex.ts';
import { grpcStatus } from '../../transport/grpc/status.ts';
import { decodeSecret } from '../container/environment.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletEvents } from '../events.ts';
import type { KubeletPaths } from '../paths.ts';
import { applyFsGroup } from '../volumes/ownership.ts';
import {
  type MountedVolume,
  VolumeError,
  VolumePending,
  type VolumePlugin,
  type VolumeRequest,
  type VolumeSources,
  type VolumeUsage,
} from '../volumes/plugin.ts';
import { Capability, type CsiDriver, isFinalError } from './csi-driver.ts';
import type { CsiDrivers } from './csi-drivers.ts';
import { type CsiSource, capabilityOf, checkLifecycleMode, sourceOf, withSeLinuxContext } from './csi-source.ts';
import { NodeExpansion } from './node-expansion.ts';
import { podAttributes, tokenAttributes } from './pod-attributes.ts';
import {
  ifDamaged,
  isUsed,
  type KeptVolume,
  pluginName,
  podVolumes,
  readVolumeData,
  removeVolumeData,
  repairVolumeData,
  stagedVolumes,
  stagingPath,
  type VolumeData,
  writeVolumeData,
} from './volume-data.ts';

interface PublishedVolume {
  readonly source: CsiSource;
  readonly data: VolumeData;
  readonly path: string;
  readonly user: Pick<VolumeUsage, 'podUid' | 'volume' | 'claim'>;
  readonly expansion: NodeExpansion;
}

export interface CsiVolumesOptions {
  readonly client: ApiClient;
  readonly nodeName: string;
  readonly paths: KubeletPaths;
  readonly drivers: CsiDrivers;
  readonly logger: Logger;
  readonly events: KubeletEvents;
  /** Whether the runtime gives containers SELinux labels. */
  readonly hasSeLinux: () => Promise<boolean>;
  /** Writes the node's status, with the volumes in use, now. */
  readonly reportNode: () => Promise<void>;
}

const keyOf = ({ driverName, volumeHandle }: VolumeData): string => attachedVolumeName(driverName, volumeHandle);

/**
 * Volumes of storage drivers: attached by the cluster's controller, staged once on the node, published to each pod. What has been
 * done is on disk beside the mounts, written before it is begun, so that it can be undone by whichever kubelet comes next.
 */
export class CsiVolumes implements VolumePlugin {
  readonly name = pluginName;
  readonly #options: CsiVolumesOptions;
  readonly #locks = new KeyedMutex();
  /** Volumes that this process has seen published, by their directory. */
  readonly #published = new Map<string, PublishedVolume>();
  readonly #staged = new Set<string>();

  constructor(options: CsiVolumesOptions) {
    this.#options = options;
  }

  handles: VolumePlugin['handles'] = (volume, persistent) =>
    volume.csi !== undefined || persistent?.spec?.csi !== undefined;

  async setUp(request: VolumeRequest): Promise<MountedVolume> {
    const { directory } = request;
    const path = join(directory, 'mount');
    const plain = sourceOf(request);
    const object = await this.#options.drivers.objectOf(plain.driver);
    this.#options.drivers.followLimit(plain.driver, object);
    const hasSeLinux = await this.#options.hasSeLinux();
    const source = hasSeLinux ? withSeLinuxContext(plain, request.pod, object) : plain;
    const mounted = async (): Promise<MountedVolume> => ({
      path,
      readOnly: source.readOnly,
      block: source.block,
      relabel: hasSeLinux && source === plain && !source.readOnly && (await hasSeLinuxLabels(path)),
    });
    const refresh = object?.spec.requiresRepublish === true;
    if (this.#published.has(directory) && !refresh) {
      await this.#expand(request, source, path);
      return mounted();
    }
    // A mounted volume stays mounted, even if its CSIDriver has changed since.
    if (!(await isMountPoint(path))) checkLifecycleMode(source, object);
    const data: VolumeData = {
      specVolID: source.name,
      volumeHandle: source.handle,
      driverName: source.driver,
      nodeName: this.#options.nodeName,
      attachmentID: volumeAttachmentName(source.driver, source.handle, this.#options.nodeName),
      volumeLifecycleMode: source.ephemeral ? 'Ephemeral' : 'Persistent',
    };
    return this.#locks.run(keyOf(data), async () => {
      const before = await readVolumeData(directory).catch(ifDamaged(undefined));
      if (before === undefined) await writeVolumeData(directory, data);
      const isReady = this.#published.has(directory) || (await isPublished(directory));
      const record = (publication: VolumeData['publication']) => writeVolumeData(directory, { ...data, publication });
      if (refresh || !isReady) await this.#mount(request, source, object, isReady ? undefined : record);
      const { namespace = '', name = '' } = request.claim?.metadata ?? {};
      const claim = request.claim && { namespace, name };
      this.#published.set(directory, {
        source,
        data: { ...data, publication: 'done' },
        path,
        user: { podUid: uidOf(request.pod), volume: request.volume.name, claim },
        expansion: this.#published.get(directory)?.expansion ?? new NodeExpansion(this.#options),
      });
      await this.#expand(request, source, path);
      return mounted();
    });
  }

  async existing(request: VolumeRequest): Promise<MountedVolume | undefined> {
    const { readOnly, block } = sourceOf(request);
    return (await isPublished(request.directory))
      ? { path: join(request.directory, 'mount'), readOnly, block }
      : undefined;
  }

  /** `record` writes down how far it has come. Undefined: the volume is in use, and only published again. */
  async #mount(
    request: VolumeRequest,
    source: CsiSource,
    object: CSIDriver | undefined,
    record: ((publication: VolumeData['publication']) => Promise<void>) | undefined,
  ): Promise<void> {
    const path = join(request.directory, 'mount');
    const context =
      source.ephemeral || object?.spec.attachRequired === false ? {} : await this.#attachment(source, object);
    let stagingTargetPath = '';
    if (!source.ephemeral) {
      try {
        stagingTargetPath = await this.#stage(request, source, context);
      } catch (error) {
        const message = `MountVolume.MountDevice failed for volume ${JSON.stringify(source.name)} : ${errorMessage(error)}`;
        throw new VolumeError(message, { cause: error });
      }
    }
    const driver = this.#driver('mounter.SetUpAt failed to get CSI client', source.driver);
    const { pod } = request;
    const { fsGroup } = pod.spec.securityContext ?? {};
    const ownsFiles = fsGroup !== undefined && (await driver.can(Capability.VOLUME_MOUNT_GROUP));
    const tokens = await tokenAttributes(request, object);
    const inSecrets = object?.spec.serviceAccountTokenInSecrets === true;
    await record?.('begun');
    await driver.publish({
      volumeId: source.handle,
      publishContext: context,
      stagingTargetPath,
      targetPath: path,
      volumeCapability: await this.#capability(driver, source, ownsFiles ? fsGroup : undefined),
      readonly: source.readOnly,
      secrets: { ...(await secretData(request.sources, source.publishSecret)), ...(inSecrets ? tokens : {}) },
      volumeContext: {
        ...source.attributes,
        ...podAttributes(pod, source.ephemeral, object),
        ...(inSecrets ? {} : tokens),
      },
    });
    if (record === undefined) return;
    if (!ownsFiles && takesFsGroup(source, object)) await applyFsGroup(pod, path, false, request);
    await record('done');
  }

  /** Mounts the volume for the node, if the driver has such a step; returns where. */
  async #stage(request: VolumeRequest, source: CsiSource, publishContext: Record<string, string>): Promise<string> {
    const driver = this.#driver('attacher.MountDevice failed to create newCsiDriverClient', source.driver);
    if (!(await driver.can(Capability.STAGE_UNSTAGE_VOLUME))) return '';
    const path = stagingPath(this.#options.paths, source.driver, source.handle);
    if (this.#staged.has(path)) return path;
    const wasBegun = (await readVolumeData(dirname(path)).catch(ifDamaged(true))) !== undefined;
    await writeVolumeData(dirname(path), {
      driverName: source.driver,
      volumeHandle: source.handle,
      specVolID: source.name,
    });
    await mkdir(path, { recursive: true, mode: 0o750 });
    const ownsFiles = await driver.can(Capability.VOLUME_MOUNT_GROUP);
    const mountGroup = ownsFiles ? request.pod.spec.securityContext?.fsGroup : undefined;
    await driver
      .stage({
        volumeId: source.handle,
        publishContext,
        stagingTargetPath: path,
        volumeCapability: await this.#capability(driver, source, mountGroup),
        secrets: await secretData(request.sources, source.stageSecret),
        volumeContext: { ...source.attributes },
      })
      .catch(async (error: unknown) => {
        // A driver that has refused a volume may also refuse to unstage it, which would keep the volume attached for ever.
        if (!wasBegun && isFinalError(error) && !(await isMountPoint(path))) await this.#removeStaging(dirname(path));
        throw error;
      });
    this.#staged.add(path);
    return path;
  }

  /** Has the driver make use of what the volume has grown by. */
  async #expand(request: VolumeRequest, source: CsiSource, path: string): Promise<void> {
    if (source.readOnly) return;
    await this.#published.get(request.directory)?.expansion.sync(request, async (bytes) => {
      const driver = this.#driver('Expander.NodeExpand failed to create newCsiDriverClient', source.driver);
      if (!(await driver.can(Capability.EXPAND_VOLUME))) return false;
      const isStaged = await driver.can(Capability.STAGE_UNSTAGE_VOLUME);
      await driver.expand({
        volumeId: source.handle,
        volumePath: path,
        stagingTargetPath: isStaged ? stagingPath(this.#options.paths, source.driver, source.handle) : '',
        capacityRange: { requiredBytes: BigInt(bytes), limitBytes: 0n },
        volumeCapability: await this.#capability(driver, source),
        secrets: await secretData(request.sources, request.persistent?.spec.csi?.nodeExpandSecretRef),
      });
      return true;
    });
  }

  async usage(): Promise<VolumeUsage[]> {
    const all = await Promise.allSettled(
      [...this.#published.values()].map(async ({ source, path, user }) => {
        const driver = this.#options.drivers.get(source.driver);
        if (!(await driver.can(Capability.GET_VOLUME_STATS))) return [];
        // Each call on a hung volume would cost the driver a thread.
        if (!(await isResponding(path, { timeoutMs: statsTimeoutMs }))) return [];
        return [{ ...user, ...usageOf(await driver.stats(source.handle, path)) }];
      }),
    );
    // A driver that does not answer is skipped. Its failure is reported when a pod needs it.
    return all.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
  }

  async #capability(driver: CsiDriver, source: CsiSource, mountGroup?: number) {
    return capabilityOf(source, await driver.can(Capability.SINGLE_NODE_MULTI_WRITER), mountGroup);
  }

  #driver(failure: string, name: string): CsiDriver {
    try {
      return this.#options.drivers.get(name);
    } catch (error) {
      throw new Error(`kubernetes.io/csi: ${failure}: ${errorMessage(error)}`, { cause: error });
    }
  }

  /**
   * Returns the publish context from attaching the volume to this node. First the node says that it uses the volume,
   * then it checks whether it has it; the controller takes it off the list first, and then checks whether it is in use:
   * so one of the two sees the other.
   */
  async #attachment({ driver, handle }: CsiSource, object: CSIDriver | undefined): Promise<Record<string, string>> {
    const { client, nodeName, reportNode } = this.#options;
    const volume = attachedVolumeName(driver, handle);
    let { status } = await client.get(nodes, { name: nodeName });
    if (status?.volumesInUse?.includes(volume) !== true) {
      await reportNode();
      ({ status } = await client.get(nodes, { name: nodeName }));
      if (status?.volumesInUse?.includes(volume) !== true)
        throw new VolumePending("Volume has not been added to the list of VolumesInUse in the node's volume status");
    }
    const read = () => client.get(volumeattachments, { name: volumeAttachmentName(driver, handle, nodeName) });
    if (status.volumesAttached?.some(({ name }) => name === volume))
      return { ...(await read()).status?.attachmentMetadata };
    // Only a driver that corrects the node's limit keeps the next pod from being scheduled here again.
    const attachment = object?.spec.nodeAllocatableUpdatePeriodSeconds ? await read().catch(unlessAbsent) : undefined;
    const isAtLimit = attachment?.status?.attachError?.errorCode === grpcStatus.resourceExhausted;
    throw new VolumePending('Volume not attached according to node status', [], isAtLimit);
  }

  async tearDown(directory: string): Promise<void> {
    const known = this.#published.get(directory)?.data;
    if (known !== undefined) await repairVolumeData(directory, known);
    const data = await readVolumeData(directory);
    if (data === undefined) return;
    await this.#locks.run(keyOf(data), async () => {
      const path = join(directory, 'mount');
      const { drivers, paths } = this.#options;
      await repairVolumeData(dirname(stagingPath(paths, data.driverName, data.volumeHandle)), data);
      // Forgotten first: a teardown that fails may have unmounted it all the same.
      this.#published.delete(directory);
      // A driver that has not registered again yet must still delete what it made. One that was never asked, or is uninstalled, cannot.
      const isAwaited = async () =>
        data.publication !== undefined && (await drivers.objectOf(data.driverName)) !== undefined;
      if (drivers.has(data.driverName) || (await isMountPoint(path)) || (await isAwaited()))
        await this.#driver('Unmounter.TearDownAt failed to get CSI client', data.driverName).unpublish(
          data.volumeHandle,
          path,
        );
      await refuseMountsBelow(directory);
      await rm(path, { force: true, recursive: false }).catch(() => rmdir(path));
      await removeVolumeData(directory);
      await rmdir(directory);
    });
    // The pod need not wait for what only the node still has.
    this.releaseUnused()
      .then(() => this.#options.reportNode())
      .catch((err: unknown) => this.#options.logger.warn({ err }, 'cannot release CSI volumes; will retry'));
  }

  /** Takes volumes off the node that none of its pods has any more, so that they can be detached. */
  async releaseUnused(): Promise<void> {
    const { paths, logger } = this.#options;
    const staged = await stagedVolumes(paths);
    for (const directory of staged.damaged)
      logger.warn(
        { directory },
        'the vol_data.json of a staged CSI volume is damaged: once no pod uses the volume, unmount it and remove the file',
      );
    if (staged.whole.length === 0) return;
    const ofPods = await podVolumes(paths);
    const releases = staged.whole.map(async (volume) => {
      const key = keyOf(volume.data);
      // A volume in use may hold its lock for as long as its server is down.
      if (isUsed(volume.data, ofPods)) return;
      const release = async (): Promise<void> => {
        if (!isUsed(volume.data, await podVolumes(paths))) await this.#unstage(volume);
      };
      await this.#locks.run(key, release).catch((err: unknown) => {
        logger.warn({ err, volume: key }, 'cannot release a CSI volume; will retry');
      });
    });
    await Promise.all(releases);
  }

  async #unstage({ directory, data }: KeptVolume): Promise<void> {
    const path = join(directory, 'globalmount');
    // Forgotten first: after a failure below, the next pod could otherwise be given the empty directory.
    this.#staged.delete(path);
    await this.#driver('attacher.UnmountDevice failed to create newCsiDriverClient', data.driverName).unstage(
      data.volumeHandle,
      path,
    );
    await this.#removeStaging(directory);
  }

  async #removeStaging(directory: string): Promise<void> {
    const path = join(directory, 'globalmount');
    await refuseMountsBelow(directory);
    const hasFiles = await rmdir(path).then(
      () => false,
      (error: NodeJS.ErrnoException) => error.code === 'ENOTEMPTY',
    );
    if (!hasFiles) return removeTree(directory);
    this.#options.logger.warn(
      { path },
      "files in the staging path of a released CSI volume are kept: pods may have written them to the node's disk",
    );
    await removeVolumeData(directory);
  }

  /** Volumes that must not be detached from this node now, as its status lists them. */
  async inUse(): Promise<string[]> {
    const { paths } = this.#options;
    const [ofPods, staged] = [await podVolumes(paths), await stagedVolumes(paths)];
    const all = [...ofPods.whole, ...staged.whole, ...this.#published.values()];
    const persistent = all.filter(({ data }) => data.volumeLifecycleMode !== 'Ephemeral');
    const attachable = new Map<string, boolean>();
    for (const name of new Set(persistent.map(({ data }) => data.driverName)))
      attachable.set(name, (await this.#options.drivers.objectOf(name))?.spec.attachRequired !== false);
    const keys = persistent.filter(({ data }) => attachable.get(data.driverName)).map(({ data }) => keyOf(data));
    return [...new Set([...keys, ...(await this.#attachedAt(staged.damaged))])].sort();
  }

  /** The attached volumes that are staged in these directories, whose names are hashes of the handles. */
  async #attachedAt(directories: readonly string[]): Promise<string[]> {
    if (directories.length === 0) return [];
    const { client, nodeName, paths } = this.#options;
    const node = await unlessNotFound(client.get(nodes, { name: nodeName }));
    return (node?.status?.volumesInUse ?? []).filter((name) => {
      const [, driver = '', handle = ''] = /^kubernetes\.io\/csi\/([^^]+)\^(.*)$/s.exec(name) ?? [];
      return directories.includes(dirname(stagingPath(paths, driver, handle)));
    });
  }
}

/** A node may not read a VolumeAttachment that does not exist yet. */
function unlessAbsent(error: unknown): undefined {
  if (!isApiError(error, 'NotFound') && !isApiError(error, 'Forbidden')) throw error;
}

/** Whether the kubelet gives the volume's files to the pod's `fsGroup`, by the driver's policy. */
function takesFsGroup(
  { fsType, accessModes, readOnly, block, ephemeral }: CsiSource,
  object: CSIDriver | undefined,
): boolean {
  const policy = object?.spec.fsGroupPolicy ?? 'ReadWriteOnceWithFSType';
  if (readOnly || block || policy === 'None') return false;
  const isOnOneNode = ephemeral || accessModes.some((mode) => mode.startsWith('ReadWriteOnce'));
  return policy === 'File' || (fsType !== '' && isOnOneNode);
}

/** A mount alone does not say so: the kubelet may have been killed before the driver had answered. */
const isPublished = async (directory: string): Promise<boolean> =>
  (await isMountPoint(join(directory, 'mount'))) && (await readVolumeData(directory))?.publication !== 'begun';

async function secretData(
  sources: VolumeSources,
  reference: SecretReference | undefined,
): Promise<Record<string, string>> {
  if (reference === undefined) return {};
  const { data = {} } = await sources.secret(reference.namespace ?? '', reference.name ?? '');
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, decodeSecret(value).toString()]));
}

function usageOf({ usage }: NodeGetVolumeStatsResponse): Partial<VolumeUsage> {
  const bytes = usage.find(({ unit }) => unit === Unit.BYTES);
  const inodes = usage.find(({ unit }) => unit === Unit.INODES);
  return {
    ...(bytes && {
      capacityBytes: Number(bytes.total),
      availableBytes: Number(bytes.available),
      usedBytes: Number(bytes.used),
    }),
    ...(inodes && {
      inodes: Number(inodes.total),
      inodesFree: Number(inodes.available),
      inodesUsed: Number(inodes.used),
    }),
  };
}
