import { unlessNotFound } from '../../../apimachinery/api-error.ts';
import { keyOf } from '../../../apimachinery/object-key.ts';
import type { Node, PersistentVolume, Pod } from '../../../apimachinery/types/core-v1.ts';
import {
  nodes,
  persistentvolumeclaims,
  persistentvolumes,
  pods,
  storageclasses,
} from '../../../apimachinery/types/resources.ts';
import type { Informer, InformerHandler } from '../../../client/informer.ts';
import { createWorkQueue, type WorkQueue } from '../../../client/work-queue.ts';
import type { Logger } from '../../../lib/logger.ts';
import { includeInApiMetrics } from '../../../lib/metrics/metrics.ts';
import { Mutex } from '../../../lib/mutex.ts';
import { type ClusterView, siblingsOf } from '../rules/cluster-view.ts';
import { replicatedVolumesAnnotation, replicationOf } from '../rules/record.ts';
import { cachedView } from './cached-view.ts';
import { replicationMetrics } from './metrics.ts';
import { hasStandbyLostPrimary } from './plan-request.ts';
import { PrimaryProbes } from './primary-probes.ts';
import { type SyncContext, VolumeSync } from './volume-sync.ts';

export interface ReplicationOptions
  extends Pick<SyncContext, 'client' | 'informers' | 'events' | 'clock' | 'survivesServerLoss'> {
  /** Whether the node's machine answers the leader within a few seconds. */
  probe(node: Node): Promise<boolean>;
  readonly logger: Logger;
}

const nodeIndex = 'replication-node';
/** All volumes of a lost node fail over at once. */
const workers = 16;

function nodesOf(volume: PersistentVolume): string[] {
  const { copies = [], formerCopies = [] } = replicationOf(volume) ?? {};
  return [...new Set([...copies, ...formerCopies].map(({ node }) => node))];
}

/** The leader's part in replicated volumes: it places copies, requests failovers and switches, and lets the pods follow. */
export class ReplicationController {
  readonly #options: ReplicationOptions;
  readonly #view: ClusterView;
  readonly #volumes: Informer<PersistentVolume>;
  readonly #volumeQueue: WorkQueue;
  readonly #nodeQueue: WorkQueue;
  readonly #probes: PrimaryProbes;
  readonly #placing = new Mutex();
  readonly #syncs = new Map<string, VolumeSync>();
  readonly #subscriptions: readonly (() => void)[];

  constructor(options: ReplicationOptions) {
    const { informers, clock, logger } = options;
    const queueOptions = { clock, logger, maxDelayMs: 2000 };
    this.#options = options;
    this.#view = cachedView(informers);
    this.#volumes = informers.informer(persistentvolumes);
    this.#volumes.addIndex(nodeIndex, nodesOf);
    informers.informer(persistentvolumeclaims);
    informers.informer(storageclasses);
    this.#volumeQueue = createWorkQueue('volume_replication', queueOptions);
    this.#nodeQueue = createWorkQueue('volume_replication_nodes', queueOptions);
    this.#probes = new PrimaryProbes({
      ...queueOptions,
      isSuspected: (name) => this.#isSuspected(name),
      probe: async (name) => {
        const node = this.#view.node(name);
        return node !== undefined && options.probe(node);
      },
      onChange: (name) => this.#queue(this.#volumesOn(name)),
    });

    const onAnyChange = <T>(handle: (object: T, old?: T) => void): InformerHandler<T> => ({
      logger,
      onAdd: handle,
      onUpdate: handle,
      onDelete: handle,
    });
    this.#subscriptions = [
      this.#volumes.addHandler(onAnyChange((volume, old) => this.#onVolume(volume, old))),
      informers.informer(nodes).addHandler(onAnyChange<Node>((node) => this.#onNode(keyOf(node)))),
      informers.informer(pods).addHandler(onAnyChange<Pod>((pod) => this.#queue(this.#view.volumesOf(pod)))),
      includeInApiMetrics(() =>
        replicationMetrics(this.#volumes.lister.list(), (name) => this.#view.node(name) ?? null),
      ),
    ];
  }

  /** Call this once the informers have synced: a Node that is not in the cache counts as deleted. */
  run(): void {
    this.#volumeQueue.run((name) => this.#syncVolume(name), workers);
    this.#nodeQueue.run((name) => this.#tellNode(name), 1);
  }

  async stop(): Promise<void> {
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    await Promise.all([this.#volumeQueue.shutDown(), this.#nodeQueue.shutDown(), this.#probes.stop()]);
  }

  #volumesOn(node: string): readonly PersistentVolume[] {
    return this.#volumes.lister.byIndex(nodeIndex, node);
  }

  #queue(volumes: readonly PersistentVolume[]): void {
    for (const volume of volumes) if (replicationOf(volume) !== undefined) this.#volumeQueue.add(keyOf(volume));
  }

  #onVolume(volume: PersistentVolume, old = volume): void {
    this.#queue([volume, old, ...siblingsOf(volume, this.#view)]);
    for (const node of [volume, old].flatMap(nodesOf)) this.#nodeQueue.add(node);
  }

  #onNode(name: string): void {
    this.#queue(this.#volumesOn(name));
    this.#nodeQueue.add(name);
  }

  #isSuspected(node: string): boolean {
    return this.#volumesOn(node).some((volume) => {
      const record = replicationOf(volume);
      return record?.primary === node && hasStandbyLostPrimary(volume, record);
    });
  }

  async #syncVolume(name: string): Promise<void> {
    const volume = this.#volumes.lister.get(name);
    if (volume !== undefined) await this.#syncOf(name).sync(volume);
    if (volume === undefined || replicationOf(volume) === undefined) this.#syncs.delete(name);
  }

  #syncOf(name: string): VolumeSync {
    if (!this.#syncs.has(name)) {
      const recheck = (afterMs: number): void => this.#volumeQueue.addAfter(name, afterMs);
      const shared = { view: this.#view, probes: this.#probes, placing: this.#placing };
      this.#syncs.set(name, new VolumeSync({ ...this.#options, ...shared, recheck }));
    }
    return this.#syncs.get(name)!;
  }

  async #tellNode(name: string): Promise<void> {
    const node = this.#view.node(name);
    const volumes = this.#volumesOn(name).map(keyOf).sort().join();
    if (node === undefined || (node.metadata.annotations?.[replicatedVolumesAnnotation] ?? '') === volumes) return;
    const patch = { metadata: { annotations: { [replicatedVolumesAnnotation]: volumes || null } } };
    await unlessNotFound(this.#options.client.patch(nodes, { name }, patch, { type: 'merge' }));
  }
}
