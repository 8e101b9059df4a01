import type { FillingDisk } from '../apimachinery/balsa/low-space.ts';
import { findFileSystems } from '../host/file-systems.ts';
import { namesIn, removeTree } from '../host/files.ts';
import { podDirectory } from '../host/pod-directory.ts';
import { setTrashSpace } from '../host/trash-space.ts';
import { within } from '../lib/bounded-wait.ts';
import { failureOf } from '../lib/components/component.ts';
import { LastingFailure } from '../lib/components/health-checks.ts';
import { every, type Periodic } from '../lib/periodic.ts';
import { classPathsOf, diskOf } from '../volumes/directories/rules/free-space.ts';
import { LocalPathVolumes, podsUsingDirectory, Trash } from '../volumes/entries/node/index.ts';
import type { QosTiers } from './container/qos-tiers.ts';
import type { KubeletContext } from './context.ts';
import type { ContainerdStore } from './images/containerd-store.ts';
import { diskUsage, ImageGarbageCollector } from './images/image-garbage-collection.ts';
import { pauseImage } from './images/local-images.ts';
import { imagesOfPod } from './images/reference.ts';
import { expireKeptLogs } from './logs/kept-logs.ts';
import { LogRotation } from './logs/log-rotation.ts';
import { removeDeadLogLinks, removeLogsOf } from './logs/pod-logs.ts';
import { EvictionManager } from './node/eviction.ts';
import type { NodeHealth } from './node/node-health.ts';
import { PodStorage } from './node/pod-storage.ts';
import { oomKillReporter } from './oom-kills.ts';
import { podsDirectory } from './paths.ts';
import type { PodLifecycleEvents } from './pods/lifecycle-events.ts';
import type { PodWorkers } from './pods/pod-workers.ts';
import { traitsOf } from './runtime/runtime-traits.ts';
import { SpaceWatch, spaceOf } from './volumes/space-watch.ts';

/** How long a run of an overlapping chore holds up the next one, and any run the stop. */
const choreWaitMs = 3000;

interface Chore {
  readonly name: string;
  readonly everyMs: number;
  /** The task also runs while the node works from its checkpoint, without a server. */
  readonly offline?: true;
  /** The task also runs on a simulated node. */
  readonly simulated?: true;
  /** A run may wait for a hung volume. The next one then starts beside it, and passes over what is in flight. */
  readonly overlaps?: true;
  readonly run: () => Promise<void>;
}

export interface HousekeepingOptions {
  readonly context: KubeletContext;
  readonly workers: PodWorkers;
  readonly lifecycle: PodLifecycleEvents;
  readonly health: NodeHealth;
  readonly tiers: QosTiers;
  /** The memory limit of the `kubepods` cgroup; 0: none. */
  readonly podsMemoryBytes: number;
  readonly nodeName: string;
  readonly dataDir: string;
  /** Undefined with another runtime. */
  readonly containerdStore: ContainerdStore | undefined;
  /** True while the pods come from the checkpoint, which may be stale. Only the tasks marked `offline` run then. */
  readonly isOffline?: boolean;
  readonly refreshNode: () => void;
  /** Starts to take down the runtime's pods that neither the API nor a manifest has. */
  readonly adoptOrphans: () => void;
  /** Ends the watches of objects that nothing reads any more. */
  readonly releaseWatches: () => void;
  /** Takes volumes off the node that no pod has any more. */
  readonly releaseVolumes: () => Promise<void>;
}

/** The kubelet's periodic tasks: removing leftovers of pods and old images, rotating logs, and evicting under pressure. */
export class Housekeeping {
  readonly #options: HousekeepingOptions;
  readonly #timers: Periodic[] = [];
  /** Pods whose remains could not be removed. */
  readonly #stuck = new Set<string>();
  readonly #removing = new Set<string>();
  readonly #stopping = new AbortController();
  #space: SpaceWatch | undefined;
  #trashSpace: Disposable | undefined;

  constructor(options: HousekeepingOptions) {
    this.#options = options;
  }

  get fillingDisks(): FillingDisk[] {
    return [...this.#options.health.fillingDisks, ...(this.#space?.fillingDisks ?? [])];
  }

  start(): void {
    const { context, workers, health, nodeName, dataDir, refreshNode } = this.#options;
    const fileSystems = findFileSystems(context);
    const collector = new ImageGarbageCollector({
      runtime: context.runtime,
      usage: () => fileSystems().then(({ node, images }) => diskUsage(images ?? node)),
      pinned: [pauseImage],
      importedIds: () => context.importedImages.ids(),
      podImages: () => workers.all.flatMap(({ state }) => imagesOfPod(state.pod)),
      hasDiskPressure: () => health.pressures.disk,
      logger: context.logger,
      policy: context.settings.imageGc,
    });
    // Images that are here at the start are old enough to be removed.
    collector
      .observe(Number.MIN_SAFE_INTEGER)
      .catch((err: unknown) => context.logger.warn({ err }, 'cannot list images'));
    const storage = new PodStorage(context, this.#options.containerdStore);
    const { signal } = this.#stopping;
    const isSimulated = context.simulation !== undefined;
    const trash = new Trash({ client: context.client, logger: context.logger, nodeName, dataDir, fileSystems, signal });
    if (!isSimulated && !this.#options.isOffline) this.#trashSpace = setTrashSpace(trash);
    const eviction = new EvictionManager({
      trash,
      context,
      workers,
      health,
      storage,
      collector,
      fileSystems,
      podsMemoryBytes: this.#options.podsMemoryBytes,
      refreshNode,
      signal,
    });
    const localPaths = new LocalPathVolumes({
      client: context.client,
      watched: context.watched,
      logger: context.logger,
      nodeName,
      dataDir,
      isSimulated,
      signal,
      async onNode(node) {
        // The first claim of a new class waits for this.
        if (classPathsOf(node).some((path) => diskOf(node, path) === undefined)) refreshNode();
        await context.localPaths.replication?.followVolumesOf(node);
        if (!isSimulated) trash.report(node);
      },
      userOf: (directory) => podsUsingDirectory(workers, directory)[0]?.metadata.name,
    });
    const space = new SpaceWatch({
      pods: () => workers.all.filter(({ active }) => active),
      driverUsage: () => context.volumes.driverUsage(),
      spaceOf: async (volume) => spaceOf(volume, await fileSystems()),
      logger: context.logger,
    });
    this.#space = space;
    const chores: readonly Chore[] = [
      { name: 'pod directories', everyMs: 2000, simulated: true, overlaps: true, run: () => this.#removeRemains() },
      { name: 'orphaned pods', everyMs: 20_000, simulated: true, run: async () => this.#options.adoptOrphans() },
      { name: 'CPU shares', everyMs: 10_000, offline: true, run: () => this.#shareCpu() },
      ...this.#logChores(),
      { name: 'log links', everyMs: 60_000, offline: true, run: () => removeDeadLogLinks(context.paths) },
      { name: 'kept logs', everyMs: 600_000, run: () => this.#expireKeptLogs() },
      { name: 'OOM kills', everyMs: 10_000, run: oomKillReporter(context, workers) },
      { name: 'eviction', everyMs: 2000, run: () => eviction.check() },
      { name: 'local volumes', everyMs: 5000, simulated: true, overlaps: true, run: () => localPaths.reclaim() },
      { name: 'trash', everyMs: 2000, run: () => trash.check() },
      { name: 'orphaned volumes', everyMs: 15_000, run: () => localPaths.reportOrphans() },
      { name: 'missing volumes', everyMs: 15_000, run: () => context.localPaths.checkAll(signal) },
      { name: 'space of volumes', everyMs: 60_000, overlaps: true, run: () => space.check() },
      { name: 'unused volumes', everyMs: 15_000, run: () => this.#options.releaseVolumes() },
      { name: 'watches', everyMs: 60_000, simulated: true, run: async () => this.#options.releaseWatches() },
      { name: 'new images', everyMs: 10_000, run: () => collector.collectIfDiskHasGrown() },
      { name: 'images', everyMs: 300_000, run: async () => void (await collector.collect()) },
    ];
    for (const chore of chores)
      if ((chore.offline || !this.#options.isOffline) && (chore.simulated || !isSimulated)) this.#repeat(chore);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#trashSpace?.[Symbol.dispose]();
    await within(choreWaitMs, Promise.all(this.#timers.map((timer) => timer.stop())));
  }

  #repeat(chore: Chore): void {
    const { logger } = this.#options.context;
    const failure = new LastingFailure(logger, 60_000);
    const failed = (err: unknown): void => {
      logger.warn({ err, chore: chore.name }, 'housekeeping failed');
      failure.failed(failureOf(`housekeeping of ${chore.name} keeps failing`, err));
    };
    const run = (): Promise<void> => chore.run().then(() => failure.clear(), failed);
    this.#timers.push(
      every(chore.everyMs, { logger, isAligned: true }, chore.overlaps ? () => within(choreWaitMs, run()) : run),
    );
  }

  #logChores(): Chore[] {
    const { runtime, runtimeName, settings } = this.#options.context;
    if (!traitsOf(runtimeName).reopensLogs) return [];
    const logs = new LogRotation(runtime, settings.logs);
    return [
      { name: 'logs', everyMs: 10_000, offline: true, overlaps: true, run: () => logs.rotate() },
      { name: 'fast logs', everyMs: 2000, offline: true, overlaps: true, run: () => logs.rotateFastLogs() },
      { name: 'log compression', everyMs: 10_000, offline: true, run: () => logs.compress(this.#stopping.signal) },
    ];
  }

  async #expireKeptLogs(): Promise<void> {
    const { keptLogs } = this.#options.context;
    if (keptLogs !== undefined) await expireKeptLogs(keptLogs.directory, keptLogs.retentionMs);
  }

  async #shareCpu(): Promise<void> {
    const { tiers, workers } = this.#options;
    const pods = workers.all.filter((worker) => worker.active).map(({ state }) => state.pod);
    await tiers.update(pods);
  }

  /** Directories of pods that neither the API nor the runtime knows any more. */
  async #removeRemains(): Promise<void> {
    const { context, workers, lifecycle } = this.#options;
    const known = (uid: string): boolean => workers.get(uid) !== undefined || lifecycle.pods.has(uid);
    const unfinished = workers.all.filter(({ phase }) => phase === 'syncing' || phase === 'terminating');
    await context.devices.keepOnly(new Set(unfinished.map(({ uid }) => uid)));
    for (const uid of await namesIn(podsDirectory(context.paths))) {
      // The workers of a stopped kubelet do not know the next one's pods.
      if (this.#stopping.signal.aborted) return;
      if (known(uid) || this.#removing.has(uid)) continue;
      this.#removing.add(uid);
      try {
        await context.volumes.tearDown(uid, undefined, this.#stopping.signal);
        await context.claims.release(uid);
        await removeLogsOf(context.paths, [uid]);
        await removeTree(podDirectory(context.paths, uid));
        this.#stuck.delete(uid);
      } catch (err) {
        if (this.#stopping.signal.aborted) return;
        // Said once: it may take until a storage driver is back.
        context.logger[this.#stuck.has(uid) ? 'debug' : 'warn'](
          { err, uid },
          'cannot clean up a deleted pod; retrying',
        );
        this.#stuck.add(uid);
      } finally {
        this.#removing.delete(uid);
      }
    }
  }
}
