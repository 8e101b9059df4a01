import { startsAfterAnnotation } from '../../apimachinery/balsa/predecessors.ts';
import { isHeld } from '../../apimachinery/balsa/successors.ts';
import type { PersistentVolume, Pod, Volume } from '../../apimachinery/types/core-v1.ts';
import { errorMessage } from '../../lib/errors.ts';
import { KeyedMutex } from '../../lib/mutex.ts';
import { retry } from '../../lib/retry.ts';
import type { LocalPathGuard } from '../../volumes/entries/node/index.ts';
import type { DownwardFacts } from '../container/downward.ts';
import { uidOf } from '../container/labels.ts';
import { type KubeletEvents, waitFor } from '../events.ts';
import { type KubeletPaths, volumeDirectory } from '../paths.ts';
import { configMap, downwardApi, projected, secret } from './api-volumes.ts';
import { type ClaimedVolume, claimedVolume } from './claimed-volume.ts';
import { linkDevice } from './device-link.ts';
import { emptyDir } from './empty-dir.ts';
import { hostPath } from './host-path.ts';
import { mountOptionsOf } from './mount.ts';
import { checkFirstMount, checkResponding, checkVolumeMode, type OwnNode } from './mount-checks.ts';
import { nfs } from './nfs.ts';
import { payloadCounter } from './payload.ts';
import {
  type MountedVolume,
  VolumeError,
  VolumePending,
  type VolumePlugin,
  type VolumeRequest,
  type VolumeSources,
  type VolumeUsage,
} from './plugin.ts';
import type { WrittenVolume } from './shared-storage.ts';
import { SingleWriters } from './single-writer.ts';
import { tearDownAll } from './tear-down.ts';
import { groupOf } from './volume-groups.ts';
import { VolumeMetrics } from './volume-metrics.ts';
import { measureVolume } from './volume-usage.ts';

/** The kinds of volume that are the same on every host and runtime. */
export const volumePlugins: readonly VolumePlugin[] = [
  emptyDir,
  hostPath,
  configMap,
  secret,
  downwardApi,
  projected,
  nfs,
];

export interface VolumeManager {
  /**
   * Sets up, or brings up to date, all volumes of a pod. Rejects with the VolumeError of the first that failed or, when none did,
   * with the VolumePending of the first that has to wait. `hasSandbox`: the pod runs, so an earlier kubelet may have set them up.
   */
  setUp(
    pod: Pod,
    facts: DownwardFacts,
    signal?: AbortSignal,
    hasSandbox?: boolean,
  ): Promise<ReadonlyMap<string, MountedVolume>>;
  /** Takes away all volumes of a pod by what is on disk. `pod` gets an event for each that fails or hangs. */
  tearDown(uid: string, pod?: Pod, signal?: AbortSignal): Promise<void>;
  /** The usage of the volumes whose plugins report it. */
  usage(): Promise<VolumeUsage[]>;
  /** The part of `usage` that comes from CSI drivers. */
  driverUsage(): Promise<VolumeUsage[]>;
}

function unsupportedSource({ name: _, ...inline }: Volume, persistent: PersistentVolume | undefined): Error {
  const others = ['capacity', 'claimRef', 'nodeAffinity'];
  const [type] = Object.entries(persistent?.spec ?? inline).find(
    ([key, value]) => typeof value === 'object' && !Array.isArray(value) && !others.includes(key),
  ) ?? ['such'];
  const instead = type === 'gitRepo' ? 'clone into an emptyDir in an init container' : 'use a CSI driver';
  return new Error(`no volume plugin matched: ${type} volumes are not supported; ${instead}`);
}

function setUpError(name: string, error: unknown): Error {
  if (error instanceof VolumePending || error instanceof VolumeError) return error;
  const message = `MountVolume.SetUp failed for volume ${JSON.stringify(name)} : ${errorMessage(error)}`;
  return new VolumeError(message, { cause: error });
}

/** A volume that cannot be refreshed keeps its files, so that the containers of a running pod can restart. */
async function setUpOrKeep(
  plugin: VolumePlugin,
  request: VolumeRequest,
  name: string,
  metrics: VolumeMetrics,
): Promise<MountedVolume> {
  try {
    return await metrics.mount(plugin.name, uidOf(request.pod), request.volume.name, () => plugin.setUp(request));
  } catch (error) {
    const existing = request.isRunning && !request.signal?.aborted ? await plugin.existing?.(request) : undefined;
    if (existing === undefined) throw error;
    request.warn('FailedMount', setUpError(name, error).message);
    return existing;
  }
}

function requireAllMounted(
  volumes: readonly Volume[],
  results: readonly PromiseSettledResult<MountedVolume>[],
): Map<string, MountedVolume> {
  const mounted = new Map<string, MountedVolume>();
  const missing = new Map<string, Error>();
  results.forEach((result, index) => {
    const name = volumes[index]?.name ?? '';
    if (result.status === 'fulfilled') mounted.set(name, result.value);
    else missing.set(name, result.reason);
  });
  for (const [volume, problem] of missing) if (problem instanceof VolumeError) throw Object.assign(problem, { volume });
  const [waiting] = missing.values();
  const isAtAttachLimit = [...missing.values()].some((one) => one instanceof VolumePending && one.isAtAttachLimit);
  if (waiting !== undefined) throw new VolumePending(waiting.message, [...missing.keys()], isAtAttachLimit);
  return mounted;
}

interface ClaimGuards {
  readonly localPaths?: Pick<LocalPathGuard, 'admit'>;
  readonly confirmWriter?: ((pod: Pod, written: WrittenVolume) => Promise<void>) | undefined;
}

/** Rejects unless the pod may mount the volume. Returns the check for the start of each container. */
async function admit(
  { localPaths, confirmWriter }: ClaimGuards,
  pod: Pod,
  volume: Volume,
  claimed: ClaimedVolume | undefined,
  { isRunning, signal }: Pick<VolumeRequest, 'isRunning' | 'signal'>,
): Promise<MountedVolume['verify']> {
  // Mounting writes too: it replays a journal, and applies the fsGroup.
  if (!isRunning) await confirmWriter?.(pod, { volume, claimed, isRunning: false });
  if (claimed === undefined) return undefined;

  const verifyDirectory = await localPaths?.admit(claimed.persistent, pod, signal);
  return async () => {
    await verifyDirectory?.();
    await confirmWriter?.(pod, { volume, claimed, isRunning: true });
  };
}

/** An unmount that the kubelet's stop has interrupted is no failure. */
const failedUnmountWarner =
  (events: Pick<KubeletEvents, 'pod'>, pod: Pod | undefined, signal: AbortSignal | undefined) =>
  (message: string): void => {
    if (pod !== undefined && !signal?.aborted) events.pod(pod, 'Warning', 'FailedUnmount', message);
  };

/** A pod's end is reported before its volumes are unmounted, so its successor may come a moment too early. */
function afterPredecessor(pod: Pod, signal: AbortSignal | undefined, acquire: () => Promise<void>): Promise<void> {
  if (pod.metadata.annotations?.[startsAfterAnnotation] === undefined) return acquire();
  return retry(acquire, { intervalMs: 50, timeoutMs: 5000, ...(signal && { signal }) });
}

export function createVolumeManager(
  paths: KubeletPaths,
  sources: VolumeSources,
  events: Pick<KubeletEvents, 'pod'>,
  node: OwnNode,
  plugins: readonly VolumePlugin[] = volumePlugins,
  metrics: VolumeMetrics = new VolumeMetrics(),
  guards: ClaimGuards = {},
): VolumeManager {
  /** The volumes that have a `measure`, by the pod's uid and their name in the pod. */
  const measurable = new Map<string, Map<string, { claim: VolumeUsage['claim']; mounted: MountedVolume }>>();
  /** The uids of the pods whose volumes have all been set up once. */
  const mountedPods = new Set<string>();
  /** A pod may name one claim in two volumes, which then share a directory. */
  const directories = new KeyedMutex();
  const singleWriters = new SingleWriters(paths);
  /** The claimed volumes as last read, by the pod's uid and the volume's name in the pod. */
  const claims = new Map<string, Map<string, ClaimedVolume>>();

  /** A pod keeps the volume that it has, even if its claim is removed by force, lost or made again. */
  async function readClaim(pod: Pod, volume: Volume): Promise<ClaimedVolume | undefined> {
    const known = mountedPods.has(uidOf(pod)) ? claims.get(uidOf(pod))?.get(volume.name) : undefined;
    try {
      const read = await claimedVolume(pod, volume, sources, known !== undefined);
      if (known !== undefined && known.persistent.metadata.name !== read?.persistent.metadata.name)
        throw new Error('its claim is now bound to another volume; recreate the pod to use that');
      if (read !== undefined) claims.getOrInsertComputed(uidOf(pod), () => new Map()).set(volume.name, read);
      return read;
    } catch (error) {
      if (known === undefined) throw error;
      events.pod(pod, 'Warning', 'FailedMount', setUpError(volume.name, error).message);
      return known;
    }
  }

  async function setUpOne(
    pod: Pod,
    volume: Volume,
    shared: Pick<VolumeRequest, 'facts' | 'isRunning' | 'signal' | 'countPayloadFile'>,
  ): Promise<MountedVolume> {
    let { name } = volume;
    const warn = (reason: string, message: string): void => events.pod(pod, 'Warning', reason, message);
    try {
      const { claim, persistent } = (await readClaim(pod, volume)) ?? {};
      name = persistent?.metadata.name ?? name;
      const plugin = plugins.find((candidate) => candidate.handles(volume, persistent));
      if (plugin === undefined) throw unsupportedSource(volume, persistent);
      const directoryOf = (uid: string): string => volumeDirectory(paths, uid, plugin.name, name);
      const directory = directoryOf(uidOf(pod));
      if (claim && persistent && !mountedPods.has(uidOf(pod))) {
        checkVolumeMode(pod, volume.name, persistent);
        await checkFirstMount(node, pod, { claim, persistent }, warn);
      }
      const acquire = () => singleWriters.acquire(name, uidOf(pod), shared.isRunning === true, directoryOf);
      if (claim?.spec?.accessModes?.includes('ReadWriteOncePod')) await afterPredecessor(pod, shared.signal, acquire);
      const verify = await admit(guards, pod, volume, claim && persistent && { claim, persistent }, shared);
      const request = { ...shared, pod, volume, claim, persistent, directory, sources, paths, warn };
      const mounted = await directories.run(directory, async () => {
        const mounted = await setUpOrKeep(plugin, request, name, metrics);
        if (mounted.block) await linkDevice(request, mounted.path);
        return mounted;
      });
      await checkResponding(request, mounted);
      if (mounted.measure !== undefined) {
        const reference = claim && { name: claim.metadata.name ?? '', namespace: claim.metadata.namespace ?? '' };
        const own = measurable.getOrInsertComputed(uidOf(pod), () => new Map());
        own.set(volume.name, { claim: reference, mounted });
      }
      const mountOptions = mountOptionsOf(persistent);
      const group = groupOf(persistent);
      // The runtime would bind it writable again.
      const readOnly = mounted.readOnly || mountOptions.includes('ro');
      return { ...mounted, group, mountOptions, readOnly, ...(verify && { verify }) };
    } catch (error) {
      throw setUpError(name, error);
    }
  }

  return {
    async setUp(pod, facts, signal, hasSandbox = false) {
      const isRunning = hasSandbox || mountedPods.has(uidOf(pod));
      const volumes = pod.spec?.volumes ?? [];
      const shared = { facts, isRunning, signal, countPayloadFile: payloadCounter() };
      const results = await Promise.allSettled(
        volumes.map((volume) => {
          const mount = (): Promise<MountedVolume> => setUpOne(pod, volume, shared);
          return isRunning ? mount() : waitFor(events, pod, `volume ${volume.name} to be mounted`, mount);
        }),
      );
      const mounted = requireAllMounted(volumes, results);
      // A held pod has only some of its volumes yet.
      if (!isHeld(pod)) mountedPods.add(uidOf(pod));
      return mounted;
    },
    async usage() {
      const measured = [...measurable].flatMap(([podUid, volumes]) =>
        [...volumes].map(async ([volume, { claim, mounted }]) => [
          { podUid, volume, claim, ...(await measureVolume(mounted)) },
        ]),
      );
      const all = await Promise.allSettled([...measured, ...plugins.map((plugin) => plugin.usage?.() ?? [])]);
      // A volume that was just removed, or whose server is down, has no figures.
      return all.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
    },
    driverUsage: async () => (await Promise.all(plugins.map((plugin) => plugin.usage?.() ?? []))).flat(),
    async tearDown(uid, pod, signal) {
      measurable.delete(uid);
      metrics.removePod(uid);
      mountedPods.delete(uid);
      claims.delete(uid);
      singleWriters.release(uid);
      await tearDownAll(paths, plugins, uid, metrics, failedUnmountWarner(events, pod, signal), signal);
    },
  };
}
