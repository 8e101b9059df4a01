import { keyOf } from '../../apimachinery/object-key.ts';
import type { Node, Pod } from '../../apimachinery/types/core-v1.ts';
import { pods } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { Informer } from '../../client/informer.ts';
import { createWorkQueue, type WorkQueue } from '../../client/work-queue.ts';
import type { Logger } from '../../lib/logger.ts';
import { uidOf } from '../container/labels.ts';
import type { PodWorkers } from '../pods/pod-workers.ts';
import type { ProbeManager } from '../probes/probe-manager.ts';
import type { StatusManager } from '../status/status-manager.ts';
import { isMirror, type ManifestReader, mirrorAnnotation } from './manifest.ts';
import { ManifestDirectory } from './manifest-directory.ts';
import { deleteMirror } from './orphan-mirrors.ts';
import { isStatic } from './static-mark.ts';

/** How often it is asked whether the last containers of a pod have ended. */
const endingMs = 500;
/** A mirror that was deleted is missing for so long: `kubectl delete` would wait for the end of the next one if that came at once. */
const absenceMs = 1000;
const retryMs = { baseDelayMs: 500, maxDelayMs: 30_000 };

export interface StaticPodsOptions extends ManifestReader {
  readonly directory: string;
  readonly client: ApiClient;
  readonly workers: PodWorkers;
  readonly status: StatusManager;
  readonly probes: ProbeManager;
  /** All pods of this node in the API. */
  readonly informer: Informer<Pod>;
  /** This node as the API knows it. */
  readonly node: () => Node | undefined;
  readonly logger: Logger;
}

/**
 * Pods that files on the node describe: they run though no API can be reached. In the API each has a mirror, by which others see
 * it and read its logs; to delete that changes nothing, it is made again.
 */
export class StaticPods {
  readonly #options: StaticPodsOptions;
  readonly #directory: ManifestDirectory;
  readonly #queue: WorkQueue;
  /** Pods of which the file is there no more, or says something else, until their containers have ended. */
  #started: ReadonlyMap<string, Pod> = new Map();
  /** When mirrors that are missing were deleted, by the clock of `performance.now`. */
  readonly #deleted = new Map<string, number>();

  constructor(options: StaticPodsOptions) {
    this.#options = options;
    this.#queue = createWorkQueue('static-pod', { logger: options.logger, ...retryMs });
    this.#directory = new ManifestDirectory({ ...options, onChange: () => this.#run() });
  }

  /** Resolves when all pods have begun to run. */
  start(): Promise<void> {
    return this.#directory.start();
  }

  /** From now on, the API is known: mirrors are made and deleted. */
  mirror(): void {
    const { informer } = this.#options;
    const check = (pod: Pod): void => {
      if (isMirror(pod)) this.#queue.add(keyOf(pod));
    };
    informer.addHandler({
      onAdd: check,
      onUpdate: check,
      onDelete: (pod) => {
        if (isMirror(pod)) this.#deleted.set(keyOf(pod), performance.now());
        check(pod);
      },
    });
    for (const key of this.#directory.pods.keys()) this.#queue.add(key);
    this.#queue.run((key) => this.#reconcile(key), 1);
  }

  async stop(): Promise<void> {
    await this.#directory.stop();
    await this.#queue.shutDown();
  }

  /** Whether a pod of the runtime may be that of a manifest which cannot be read now. Their uids are MD5 hashes. */
  mayOwn(uid: string): boolean {
    return !this.#directory.isComplete && /^[0-9a-f]{32}$/.test(uid);
  }

  /** The object in the API that stands for a static pod; undefined while there is none. */
  mirrorOf(pod: Pod): Pod | undefined {
    const mirror = this.#options.informer.lister.get(keyOf(pod));
    const isOurs = mirror?.metadata.annotations?.[mirrorAnnotation] === uidOf(pod);
    return isOurs && mirror.metadata.deletionTimestamp === undefined ? mirror : undefined;
  }

  #run(): void {
    const before = this.#started;
    this.#started = this.#directory.pods;
    for (const key of new Set([...before.keys(), ...this.#started.keys()])) {
      this.#startPod(key);
      this.#queue.add(key);
    }
  }

  /** Starts a static pod once its predecessor of the same name is completely gone. Returns false if it must still wait. */
  #startPod(key: string): boolean {
    const { workers } = this.#options;
    const wanted = this.#directory.pods.get(key);
    const others = workers.pods.filter(
      (pod) => isStatic(pod) && keyOf(pod) === key && pod.metadata.uid !== wanted?.metadata.uid,
    );
    for (const pod of others) workers.remove(pod);
    if (others.length > 0) return false;
    if (wanted !== undefined && workers.get(uidOf(wanted)) === undefined) workers.update(wanted);
    return true;
  }

  async #reconcile(key: string): Promise<void> {
    if (!this.#startPod(key)) return this.#queue.addAfter(key, endingMs);
    const { informer, status, probes } = this.#options;
    const wanted = this.#directory.pods.get(key);
    const present = informer.lister.get(key);
    const mirror = wanted && this.mirrorOf(wanted);
    if (wanted !== undefined && mirror !== undefined) {
      // A changed result makes the pod's worker report. The status from before would call the pod not ready.
      if (!probes.resumeFrom(uidOf(wanted), mirror)) status.onMirrorPodChanged(uidOf(wanted));
      return;
    }
    // Another's pod of that name is not ours to delete: creation says that it is there.
    if (present !== undefined && isMirror(present)) return deleteMirror(this.#options.client, present);
    if (wanted !== undefined) {
      const absent = performance.now() - (this.#deleted.get(key) ?? Number.NEGATIVE_INFINITY);
      if (absent < absenceMs) return this.#queue.addAfter(key, absenceMs - absent);
      await this.#create(wanted);
    }
    this.#deleted.delete(key);
  }

  async #create(pod: Pod): Promise<void> {
    const { client, node } = this.#options;
    const { name = '', uid = '' } = node()?.metadata ?? {};
    if (uid === '') throw new Error('the node is not registered yet');
    const { uid: hash = '', namespace = '', ...metadata } = pod.metadata;
    const annotations = { ...metadata.annotations, [mirrorAnnotation]: hash };
    const ownerReferences = [{ apiVersion: 'v1', kind: 'Node', name, uid, controller: true }];
    await client.create(pods, { ...pod, metadata: { ...metadata, namespace, annotations, ownerReferences } });
  }
}
