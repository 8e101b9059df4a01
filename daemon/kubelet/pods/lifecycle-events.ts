import { labels } from '../../host/container-labels.ts';
import { sleepUnlessAborted, unlessAborted } from '../../lib/bounded-wait.ts';
import type { Logger } from '../../lib/logger.ts';
import { alignedDelayMs } from '../../lib/periodic.ts';
import { guarded, inBackground } from '../../lib/uncaught-errors.ts';
import type { KubeletContext } from '../context.ts';
import type { KubeletMetrics } from '../kubelet-metrics.ts';
import type { Container, ContainerRuntime, PodSandbox } from '../runtime/runtime.ts';

const relistMs = 1000;
/** While the node has no pods, or the runtime's events show that nothing has changed. */
const quietRelistMs = 10_000;

/** The pod that a sandbox or container belongs to, as its labels say; undefined for what no kubelet made. */
export interface RuntimePod {
  readonly uid: string;
  readonly name: string;
  readonly namespace: string;
  /** State of each sandbox and container, by id. */
  readonly states: ReadonlyMap<string, number>;
}

function group(sandboxes: readonly PodSandbox[], containers: readonly Container[]): Map<string, RuntimePod> {
  const pods = new Map<string, RuntimePod & { states: Map<string, number> }>();
  for (const item of [...sandboxes, ...containers]) {
    const uid = item.labels[labels.podUid];
    if (uid === undefined) continue;
    const pod = pods.getOrInsertComputed(uid, () => {
      const name = item.labels[labels.podName] ?? '';
      return { uid, name, namespace: item.labels[labels.podNamespace] ?? '', states: new Map() };
    });
    pod.states.set(item.id, item.state);
  }
  return pods;
}

const same = (a: RuntimePod | undefined, b: RuntimePod): boolean =>
  a !== undefined &&
  a.states.size === b.states.size &&
  [...b.states].every(([id, state]) => a.states.get(id) === state);

/**
 * Lists what the runtime has, and tells which pods are no longer as they were: level-triggered. It lists every second, unless it
 * follows the runtime's events. Those only say when to list, so a lost one costs time and nothing else.
 */
export class PodLifecycleEvents {
  readonly #runtime: ContainerRuntime;
  readonly #logger: Logger;
  readonly #metrics: KubeletMetrics;
  readonly #onChange: (pod: RuntimePod) => void;
  readonly #hasWorkers: () => boolean;
  #pods: ReadonlyMap<string, RuntimePod> = new Map();
  #timer: NodeJS.Timeout | undefined;
  #listedAt: number | undefined;
  #failing = false;
  readonly #stopping = new AbortController();
  #isFollowing = false;
  #hasEvent = false;
  #current: Promise<void> = Promise.resolve();

  constructor(
    { runtime, logger, metrics }: Pick<KubeletContext, 'runtime' | 'logger' | 'metrics'>,
    onChange: (pod: RuntimePod) => void,
    hasWorkers: () => boolean,
  ) {
    this.#hasWorkers = hasWorkers;
    this.#runtime = runtime;
    this.#logger = logger;
    this.#metrics = metrics;
    this.#onChange = onChange;
  }

  /** All pods the runtime had when it was last asked, whether or not the API knows them. */
  get pods(): ReadonlyMap<string, RuntimePod> {
    return this.#pods;
  }

  /** Milliseconds since the runtime last answered; 0 before it first did. */
  age(): number {
    return this.#listedAt === undefined ? 0 : performance.now() - this.#listedAt;
  }

  /** Resolves after the first list. */
  async start({ followsEvents = false } = {}): Promise<void> {
    if (followsEvents) inBackground(this.#logger, this.#followEvents());
    await this.relist();
    this.#schedule();
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    clearTimeout(this.#timer);
    await this.#current;
  }

  async #followEvents(): Promise<void> {
    const { signal } = this.#stopping;
    const onEvent = (): void => {
      this.#hasEvent = true;
    };
    while (!signal.aborted) {
      this.#isFollowing = true;
      await this.#runtime
        .followEvents?.(onEvent, signal)
        .catch((err: unknown) => this.#logger.debug({ err }, "cannot follow the container runtime's events"));
      this.#isFollowing = false;
      await sleepUnlessAborted(quietRelistMs, signal, { ref: false });
    }
  }

  get #isQuiet(): boolean {
    if (this.#failing) return false;
    return this.#isFollowing ? !this.#hasEvent : this.#pods.size === 0 && !this.#hasWorkers();
  }

  #schedule(): void {
    if (this.#stopping.signal.aborted) return;
    this.#timer = setTimeout(
      guarded(this.#logger, () => {
        if (!this.#isQuiet || this.age() >= quietRelistMs) this.#current = this.relist();
        inBackground(
          this.#logger,
          this.#current.then(() => this.#schedule()),
        );
      }),
      alignedDelayMs(relistMs),
    );
    this.#timer.unref();
  }

  async relist(): Promise<void> {
    const began = performance.now();
    this.#hasEvent = false;
    if (this.#listedAt !== undefined) this.#metrics.relistInterval.observe((began - this.#listedAt) / 1000);
    const { signal } = this.#stopping;
    try {
      // A busy runtime may take minutes, which the stop of the kubelet must not wait for.
      const lists = Promise.all([this.#runtime.listPodSandboxes(), this.#runtime.listContainers()]);
      const [sandboxes, containers] = await unlessAborted(lists, signal);
      const before = this.#pods;
      this.#pods = group(sandboxes, containers);
      this.#listedAt = performance.now();
      this.#metrics.relistDuration.observe((this.#listedAt - began) / 1000);
      this.#metrics.lastRelist.set(Date.now() / 1000);
      if (this.#failing) this.#logger.info('the container runtime answers again');
      this.#failing = false;
      for (const pod of this.#pods.values()) if (!same(before.get(pod.uid), pod)) this.#onChange(pod);
      for (const pod of before.values()) if (!this.#pods.has(pod.uid)) this.#onChange({ ...pod, states: new Map() });
    } catch (err) {
      if (signal.aborted) return;
      if (!this.#failing) this.#logger.warn({ err }, 'the container runtime does not answer');
      this.#failing = true;
    }
  }
}
