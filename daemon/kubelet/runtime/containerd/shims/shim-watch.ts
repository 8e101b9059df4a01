// Knows the shim of each sandbox, notices when it dies or stalls, and tells its pods.
import { PodSandboxState } from '../../../../../proto/generated/cri/runtime/v1/api.ts';
import { shimEventReasons, unresponsiveRepeatMs } from '../../../../apimachinery/balsa/shim-events.ts';
import type { Pod } from '../../../../apimachinery/types/core-v1.ts';
import type { EventType } from '../../../../client/event-recorder.ts';
import type { CgroupHost } from '../../../../host/cgroup-names.ts';
import { RuntimeError } from '../../../../host/runtime-error.ts';
import { endsWithin } from '../../../../lib/bounded-wait.ts';
import type { Logger } from '../../../../lib/logger.ts';
import { every, type Periodic } from '../../../../lib/periodic.ts';
import { inBackground } from '../../../../lib/uncaught-errors.ts';
import { annotations } from '../../../container/labels.ts';
import type { KubeletEvents } from '../../../events.ts';
import { defaultGraceSeconds } from '../../../pods/grace-period.ts';
import type { Container, ContainerRuntime, ContainerStats, PodSandboxStatus } from '../../runtime.ts';
import { stopProcesses } from './container-processes.ts';
import { examineShim, type ShimFault } from './examine-shim.ts';
import { pingWithin } from './ping-shim.ts';
import { isSameShim, killShim, type Shim, shimOf, stateOf } from './shim-process.ts';

/** Each poll reads one file of /proc for each shim. Only every third also wakes the shims with a call. */
const pollIntervalMs = 10_000;
const pollsPerPing = 3;
const checkIntervalMs = 5000;
const checksUntilStuck = 6;
const statsTimeoutMs = 2000;

const faultTexts: Readonly<Record<ShimFault, string>> = {
  stopped: 'was stopped by a signal',
  deadlocked: 'answers no call, although it has no work',
  'lost-socket': 'has lost its socket',
};

interface Sandbox {
  /** Only its name, namespace and uid. */
  readonly pod: Pod;
  /** The shim is expected to end: the sandbox is being stopped, or the pod has been told why. */
  expectsEnd: boolean;
}

interface WatchedShim {
  readonly shim: Shim;
  readonly isShared: boolean;
  readonly sandboxes: Map<string, Sandbox>;
  isExamined: boolean;
}

export interface ShimWatchOptions {
  readonly runtime: ContainerRuntime;
  /** That of Balsa's own containerd. */
  readonly socket: string;
  readonly cgroups: CgroupHost;
  readonly events: Pick<KubeletEvents, 'pod'>;
  readonly logger: Logger;
}

export class ShimWatch {
  readonly #options: ShimWatchOptions;
  readonly #shims = new Set<WatchedShim>();
  readonly #stopping = new AbortController();
  readonly #polls: Periodic;

  constructor(options: ShimWatchOptions) {
    this.#options = options;
    let polls = 0;
    this.#polls = every(pollIntervalMs, { logger: options.logger, isAligned: true }, () =>
      this.#poll(polls++ % pollsPerPing === 0),
    );
  }

  /** The runtime for the rest of the kubelet. The watch learns of each sandbox when its pod's worker reads it. */
  get runtime(): ContainerRuntime {
    const { runtime } = this.#options;
    return {
      ...runtime,
      podSandboxStatus: async (id) => this.#observe(await runtime.podSandboxStatus(id)),
      stopPodSandbox: (id) => this.#stopPodSandbox(id),
      listContainerStats: (filter) => (filter ? runtime.listContainerStats(filter) : this.#listContainerStats()),
    };
  }

  stop(): Promise<void> {
    this.#stopping.abort();
    return this.#polls.stop();
  }

  #watchedOf(sandboxId: string): WatchedShim | undefined {
    return [...this.#shims].find(({ sandboxes }) => sandboxes.has(sandboxId));
  }

  #observe(status: PodSandboxStatus): PodSandboxStatus {
    const watched = this.#watchedOf(status.id);
    if (watched === undefined) {
      if (status.state === PodSandboxState.SANDBOX_READY) this.#add(status);
      return status;
    }
    if (stateOf(watched.shim) !== 'ended') return status;

    this.#reportEnd(watched, shimEventReasons.died, "has ended unexpectedly, so the pod's containers are stopped");
    // containerd reports the containers' end before the sandbox's. They must not be restarted in this sandbox meanwhile.
    return { ...status, state: PodSandboxState.SANDBOX_NOTREADY };
  }

  #add({ id, metadata, annotations: ofSandbox }: PodSandboxStatus): void {
    const shim = shimOf(this.#options.socket, id);
    if (shim === undefined || metadata === undefined) return;
    const watched = [...this.#shims].find((one) => isSameShim(one.shim, shim)) ?? {
      shim,
      isShared: ofSandbox[annotations.shimGroup] !== undefined,
      sandboxes: new Map(),
      isExamined: false,
    };
    const { name, namespace, uid } = metadata;
    watched.sandboxes.set(id, { pod: { metadata: { name, namespace, uid } } as Pod, expectsEnd: false });
    this.#shims.add(watched);
  }

  #poll(pingsAll: boolean): void {
    for (const watched of this.#shims) {
      if (watched.isExamined) continue;
      const state = stateOf(watched.shim);
      if (state === 'ended' || (state === 'running' && !pingsAll)) continue;
      watched.isExamined = true;
      const examined = this.#examine(watched).catch((err: unknown) => {
        if (!this.#stopping.signal.aborted)
          this.#options.logger.warn(
            { err, pid: watched.shim.pid },
            'cannot check or end a containerd shim; will retry',
          );
      });
      inBackground(
        this.#options.logger,
        examined.then(() => {
          watched.isExamined = false;
        }),
      );
    }
  }

  async #examine(watched: WatchedShim): Promise<void> {
    const { shim, isShared, sandboxes } = watched;
    const { signal } = this.#stopping;
    let reportedAt: number | undefined;
    const onSilence = (count: number, fault: ShimFault | undefined): void => {
      // A busy shim is often silent for some seconds.
      if (fault === undefined && count < checksUntilStuck) return;
      if (reportedAt !== undefined && performance.now() - reportedAt < unresponsiveRepeatMs) return;
      reportedAt = performance.now();
      const text = "does not answer, so the pod's status may be out of date";
      this.#report(shim, [...sandboxes.values()], 'Warning', shimEventReasons.unresponsive, text);
    };
    const examination = { intervalMs: checkIntervalMs, checks: checksUntilStuck, needsSocket: isShared };
    const fault = await examineShim(shim, { ...examination, onSilence, signal });

    if (fault !== undefined) await this.#endStuckShim(watched, fault);
    if (reportedAt !== undefined && !signal.aborted && (await pingWithin(checkIntervalMs, shim)) === 'answered')
      this.#report(shim, [...sandboxes.values()], 'Normal', shimEventReasons.responsive, 'answers again');
  }

  /** The containers are stopped first: once the shim is gone, containerd may kill them at once. */
  async #endStuckShim(watched: WatchedShim, fault: ShimFault): Promise<void> {
    const containers = await this.#containersIn([...watched.sandboxes.keys()]);
    // The shim may have been waiting for containerd, which has answered only now.
    if ((await pingWithin(checkIntervalMs, watched.shim)) === 'answered') return;
    this.#stopping.signal.throwIfAborted();

    const text = `${faultTexts[fault]}, so it is ended together with the pod's containers`;
    for (const sandbox of watched.sandboxes.values()) sandbox.expectsEnd = false;
    this.#reportEnd(watched, shimEventReasons.stuck, text);
    // No pod of a shim can restart before all have stopped, so one pod's long grace period must not hold up the others.
    await this.#stopAll(containers, watched.sandboxes.size > 1 ? defaultGraceSeconds : Number.POSITIVE_INFINITY);
    killShim(watched.shim);
  }

  /**
   * When a shim dies, containerd 2 reports its containers as exited, but leaves their processes running. The kubelet stops a
   * pod's sandbox before it replaces the sandbox, reports the pod's end or releases its volumes. So this is where those
   * processes must end, or a volume would have two writers. That also holds for a shim that died while no kubelet ran.
   */
  async #stopPodSandbox(id: string): Promise<void> {
    const watched = this.#watchedOf(id);
    const sandbox = watched?.sandboxes.get(id);
    if (sandbox !== undefined) sandbox.expectsEnd = true;
    const hasShim = (): boolean => watched !== undefined && stateOf(watched.shim) !== 'ended';
    if (hasShim()) {
      await this.#options.runtime.stopPodSandbox(id);
      // The shim may have died during that call.
      if (!hasShim()) await this.#stopLeftovers(id);
    } else {
      await this.#stopLeftovers(id);
      await this.#options.runtime.stopPodSandbox(id);
    }

    watched?.sandboxes.delete(id);
    if (watched?.sandboxes.size === 0) this.#shims.delete(watched);
  }

  async #stopLeftovers(sandboxId: string): Promise<void> {
    if (await this.#stopAll(await this.#containersIn([sandboxId]), Number.POSITIVE_INFINITY)) return;
    const message =
      'a container has outlived its shim, and SIGKILL does not end it: check the disks and shares that it uses';
    throw new RuntimeError('DeadlineExceeded', message);
  }

  async #containersIn(sandboxIds: readonly string[]): Promise<Container[]> {
    const { runtime } = this.#options;
    return (await Promise.all(sandboxIds.map((podSandboxId) => runtime.listContainers({ podSandboxId })))).flat();
  }

  /** Returns whether all processes of the containers have ended. */
  async #stopAll(containers: readonly Container[], maxGraceSeconds: number): Promise<boolean> {
    const { runtime, cgroups } = this.#options;
    const options = { runtime, cgroups, maxGraceSeconds, signal: this.#stopping.signal };
    return (await Promise.all(containers.map((container) => stopProcesses(container, options)))).every(Boolean);
  }

  /** containerd asks every shim for this list, so one silent shim would withhold the metrics of all pods. */
  async #listContainerStats(): Promise<readonly ContainerStats[]> {
    const { runtime } = this.#options;
    const all = runtime.listContainerStats();
    if (await endsWithin(statsTimeoutMs, all)) return all;

    const shims = [...this.#shims];
    const results = await Promise.all(shims.map(({ shim }) => pingWithin(statsTimeoutMs, shim)));
    const silent = shims.filter((_, index) => results[index] === 'silent');
    if (silent.length === 0) return all;

    const sandboxes = await runtime.listPodSandboxes();
    const others = sandboxes.filter(({ id }) => !silent.some((watched) => watched.sandboxes.has(id)));
    return (await Promise.all(others.map(({ id }) => runtime.listContainerStats({ podSandboxId: id })))).flat();
  }

  #reportEnd({ shim, sandboxes }: WatchedShim, reason: string, text: string): void {
    const unaware = [...sandboxes.values()].filter(({ expectsEnd }) => !expectsEnd);
    for (const sandbox of unaware) sandbox.expectsEnd = true;
    this.#report(shim, unaware, 'Warning', reason, text);
  }

  #report({ pid }: Shim, sandboxes: readonly Sandbox[], type: EventType, reason: string, text: string): void {
    if (sandboxes.length === 0) return;
    const { events, logger } = this.#options;
    const message = `The pod's containerd shim (process ${pid}) ${text}`;
    const pods = sandboxes.map(({ pod: { metadata } }) => `${metadata.namespace}/${metadata.name}`);
    logger[type === 'Warning' ? 'warn' : 'info']({ pid, pods }, `a containerd shim ${text}`);
    for (const { pod } of sandboxes) events.pod(pod, type, reason, message);
  }
}
