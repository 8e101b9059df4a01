// Lets pods and jobs onto the mounted primary, and knows who is on it.
import type { LocalCopy } from './local-copy.ts';
import type { NodeContext } from './node-context.ts';

const failoverVerdict = {
  reason: 'VolumeFailover',
  message: "The pod was killed, because this node's copy of its replicated volume can no longer be used.",
  isDisruption: true,
};

export class VolumeGate {
  /** A container could not start, because the file system has shut down. */
  hasSeenShutDown = false;
  readonly #context: Pick<NodeContext, 'workers' | 'freezes'>;
  readonly #copy: LocalCopy;
  readonly #pods = new Set<string>();
  readonly #jobs = new Set<AbortController>();
  /** A copy that an earlier balsad has mounted stays usable without a server: it acknowledges nothing once it has lost. */
  #isClosed = false;

  constructor(context: Pick<NodeContext, 'workers' | 'freezes'>, copy: LocalCopy) {
    this.#context = context;
    this.#copy = copy;
  }

  async isOpen(): Promise<boolean> {
    return (await this.#copy.isMounted()) && !this.#isClosed;
  }

  /** Returns whether the gate was closed. */
  open(): boolean {
    const wasClosed = this.#isClosed;
    this.#isClosed = false;
    return wasClosed;
  }

  /** Returns false if a pod or a job has the volume. */
  closeIfUnused(): boolean {
    if (this.hasUsers()) return false;
    this.#isClosed = true;
    return true;
  }

  /** Returns whether the pod has the volume now. It keeps it until its worker has ended. */
  async admitPod(uid: string): Promise<boolean> {
    if (!(await this.#copy.isMounted()) || this.#isClosed) return false;
    this.#forgetEndedPods();
    this.#pods.add(uid);
    return true;
  }

  /** Rejects unless a container of the pod may start now. */
  async checkStart(uid: string): Promise<void> {
    if (!this.#pods.has(uid) || !(await this.isOpen())) throw new Error('the replicated volume has left this node');
    if ((await this.#copy.device.status())?.state.isSuspended !== false)
      throw new Error(
        'the replicated volume has lost its other copy, and waits for a server to say which copy goes on',
      );
    this.hasSeenShutDown = await this.#copy.isShutDown();
    if (this.hasSeenShutDown) throw new Error('the file system of the replicated volume has shut down');
  }

  /** The job's signal aborts if the copy is abandoned. */
  async runJob<T>(job: (abandoned: AbortSignal) => Promise<T>): Promise<T> {
    const abandoned = new AbortController();
    this.#jobs.add(abandoned);
    return job(abandoned.signal).finally(() => this.#jobs.delete(abandoned));
  }

  get podUids(): string[] {
    this.#forgetEndedPods();
    return [...this.#pods];
  }

  hasUsers(): boolean {
    this.#forgetEndedPods();
    return this.#pods.size + this.#jobs.size > 0;
  }

  /** Ends all users, and then fails the device's writes. */
  async cutOff(): Promise<void> {
    const { workers, freezes } = this.#context;
    this.#isClosed = true;
    this.#forgetEndedPods();
    for (const job of this.#jobs) job.abort(new Error('the replicated volume has left this node'));
    for (const uid of this.#pods) workers.get(uid)?.condemn(failoverVerdict, 1);

    const starts = freezes.watch(this.#copy.files.path);
    await this.#copy.cutOff([...this.#pods], starts.close()).finally(() => starts.end());
  }

  #forgetEndedPods(): void {
    for (const uid of this.#pods)
      if (!['syncing', 'terminating'].includes(this.#context.workers.get(uid)?.phase ?? '')) this.#pods.delete(uid);
  }
}
