import type { Pod } from '../../apimachinery/types/core-v1.ts';
import { within } from '../../lib/bounded-wait.ts';
import { pollUntil } from '../../lib/retry.ts';
import { uidOf } from '../container/labels.ts';
import type { KubeletContext } from '../context.ts';
import { isStatic } from '../static-pods/static-mark.ts';
import { dependsOn } from '../volumes/object-sources.ts';
import type { RuntimePod } from './lifecycle-events.ts';
import { PodWorker } from './pod-worker.ts';

const stopTimeoutMs = 2000;
/** How often it is asked whether preempted pods have ended. */
const preemptionMs = 100;

/** One worker for each pod that is on this node, or shall be, or was until its remains are gone. */
export class PodWorkers {
  readonly #context: KubeletContext;
  readonly #workers = new Map<string, PodWorker>();
  #stopped = false;
  /** False until the API's pods are listed, and the pods that only the runtime has are adopted. */
  knowsAllPods = false;

  constructor(context: KubeletContext) {
    this.#context = context;
  }

  get(uid: string): PodWorker | undefined {
    return this.#workers.get(uid);
  }

  get all(): readonly PodWorker[] {
    return [...this.#workers.values()];
  }

  /** Pods of this node, newest objects, by what the API said last. */
  get pods(): readonly Pod[] {
    return this.all.map(({ state }) => state.pod);
  }

  /** A pod was added to this node or changed. */
  update(pod: Pod): void {
    if (this.#stopped) return;
    const uid = uidOf(pod);
    const worker = this.#workers.get(uid);
    if (worker !== undefined) worker.update(pod);
    else this.#start(pod, false);
  }

  /** A pod is in the API no more. */
  remove(pod: Pod): void {
    this.#workers.get(uidOf(pod))?.remove(pod);
  }

  /** The runtime has a pod that the API does not know: a deletion that happened while no kubelet ran. */
  adoptOrphan({ uid, name, namespace }: RuntimePod): void {
    if (this.#stopped || this.#workers.has(uid)) return;
    this.#context.logger.info({ namespace, name, uid }, 'stopping an orphaned pod that is no longer in the API');
    this.#start({ apiVersion: 'v1', kind: 'Pod', metadata: { name, namespace, uid }, spec: { containers: [] } }, true);
  }

  wake(uid: string): void {
    this.#workers.get(uid)?.wake();
  }

  wakeAll(): void {
    for (const worker of this.#workers.values()) worker.wake();
  }

  /** Schedules a refresh of the volumes' content, such as tokens, which a jump of the host's clock may have expired. */
  renewVolumes(workers: readonly PodWorker[] = this.all): void {
    for (const worker of workers) {
      worker.state.volumesAt = Number.NEGATIVE_INFINITY;
      worker.wake();
    }
  }

  renewVolumesOf(uid: string): void {
    const worker = this.#workers.get(uid);
    if (worker !== undefined) this.renewVolumes([worker]);
  }

  /** An object has changed that volumes may be made of. */
  renewUsersOf(reference: string): void {
    this.renewVolumes(this.all.filter(({ state }) => dependsOn(state.pod, reference)));
  }

  /** Ends all workers; pods run on. A step that waits for a container's end is left to the next kubelet. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await within(stopTimeoutMs, Promise.all(this.all.map((worker) => worker.stop())));
  }

  async #preempt(pods: readonly Pod[]): Promise<void> {
    const message = 'Preempted in order to admit critical pod';
    for (const pod of pods) {
      this.#context.events.pod(pod, 'Warning', 'Preempting', message);
      this.get(uidOf(pod))?.condemn({ reason: 'Preempting', message, isDisruption: true });
    }
    const isActive = (pod: Pod): boolean => ['syncing', 'terminating'].includes(this.get(uidOf(pod))?.phase ?? '');
    await pollUntil(() => this.#stopped || !pods.some(isActive), { intervalMs: preemptionMs });
  }

  #start(pod: Pod, removed: boolean): void {
    const uid = uidOf(pod);
    // A new pod may be there to get a changed ConfigMap, and keeps the variables and subPath files that it reads first.
    this.#context.expireVolumeSources(pod);
    const worker: PodWorker = new PodWorker(this.#context, pod, {
      removed,
      others: () =>
        this.all.filter((other) => other.uid !== uid && other.active && other.state.admitted).map(({ state }) => state),
      stopping: () =>
        this.knowsAllPods || isStatic(pod)
          ? this.all.filter((other) => other.isStopping).map(({ state }) => state.pod)
          : undefined,
      preempt: (pods) => this.#preempt(pods),
      onGone: () => {
        this.#workers.delete(uid);
        this.#context.releaseVolumeSources(worker.state.pod, this.pods);
      },
    });
    this.#workers.set(uid, worker);
  }
}
