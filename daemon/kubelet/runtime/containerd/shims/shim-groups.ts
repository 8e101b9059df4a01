// Puts pods of one namespace into groups, each of which shares one containerd shim.
//
// A shim keeps the bundle of its first sandbox as its working directory, also once that bundle is
// deleted. So a runtime must not be a shell script, which would complain of that.
import { randomUUID } from 'node:crypto';
import { within } from '../../../../lib/bounded-wait.ts';
import type { Clock } from '../../../../lib/clock.ts';
import type { Logger } from '../../../../lib/logger.ts';
import { annotations } from '../../../container/labels.ts';
import type { ContainerRuntime, PodSandboxConfig } from '../../runtime.ts';
import { whileSocketIsPinned } from './pin-socket.ts';
import { pingWithin } from './ping-shim.ts';
import { isSameShim, type Shim, shimOf, stateOf } from './shim-process.ts';

/** A shim that is killed takes its pods with it. */
export const maxPodsPerShim = 16;
/** A shim with a call that has taken this long may be stuck, and gets no new pod. */
export const stuckAfterMs = 20_000;
/** A shim is asked before a pod joins it, unless it has answered within this time. */
export const answerValidMs = 1000;
const answerTimeoutMs = 5000;

/** What the groups need to know about the shims' processes. */
export interface Shims {
  of(sandboxId: string): Shim | undefined;
  /** False for a shim that has ended, or was stopped by a signal. */
  isRunning(shim: Shim): boolean;
  answers(shim: Shim): Promise<boolean>;
  /** Runs `join`, during which containerd cannot replace the shim's socket. */
  whilePinned<T>(shim: Shim, join: () => Promise<T>): Promise<T>;
}

export const shimsOfContainerd = (socket: string): Shims => ({
  of: (sandboxId) => shimOf(socket, sandboxId),
  isRunning: (shim) => stateOf(shim) === 'running',
  answers: async (shim) => (await pingWithin(answerTimeoutMs, shim)) === 'answered',
  whilePinned: ({ address }, join) => whileSocketIsPinned(address, join),
});

interface Call {
  readonly startedAt: number;
  readonly ended: Promise<unknown>;
}

interface Group {
  /** The shim's socket is named after this. A shim that ends removes its socket, so no later group has the same ID. */
  readonly id: string;
  readonly namespace: string;
  /** The sandboxes that keep the shim alive. */
  readonly sandboxIds: Set<string>;
  readonly starts: Set<Call>;
  readonly stops: Set<Call>;
  /** Undefined until the first sandbox runs, and for a runtime with another kind of shim. */
  shim: Shim | undefined;
  answeredAt: number;
  /** The shim has died or failed to answer. The group never gets another pod. */
  isRetired: boolean;
}

/** The groups are only in memory, so after a restart or an upgrade new pods get new shims. */
class ShimGroups {
  readonly #runtime: ContainerRuntime;
  readonly #shims: Shims;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #groups = new Set<Group>();

  constructor(runtime: ContainerRuntime, shims: Shims, clock: Clock, logger: Logger) {
    this.#logger = logger;
    this.#shims = shims;
    this.#runtime = runtime;
    this.#clock = clock;
  }

  async runPodSandbox(config: PodSandboxConfig, handler: string): Promise<string> {
    const namespace = config.metadata?.namespace ?? '';
    let group = this.#groupWithRoom(namespace);
    while (group !== undefined) {
      const { shim, answeredAt } = group;
      // Two sandboxes that both find no shim would race for its socket.
      if (group.sandboxIds.size === 0) await this.#startsEnded(group);
      else if (shim === undefined) break;
      else if (!this.#shims.isRunning(shim)) group.isRetired = true;
      else if (this.#clock.elapsed() - answeredAt < answerValidMs) break;
      else if (await this.#shims.answers(shim)) group.answeredAt = this.#clock.elapsed();
      else group.isRetired = true;
      group = this.#groupWithRoom(namespace);
    }

    const chosen = group ?? this.#newGroup(namespace);
    const inGroup = { ...config, annotations: { ...config.annotations, [annotations.shimGroup]: chosen.id } };
    let isJoining = false;
    const join = async (): Promise<string> => {
      isJoining = true;
      const id = await this.#runtime.runPodSandbox(inGroup, handler);
      await this.#admit(chosen, id);
      return id;
    };
    const { shim } = chosen;
    try {
      return await this.#track(chosen, chosen.starts, () => (shim ? this.#shims.whilePinned(shim, join) : join()));
    } catch (err) {
      if (isJoining) throw err;
      // SELinux, for one, can refuse the pin's mount.
      this.#logger.warn({ err }, "cannot mount a containerd shim's socket, so the pod gets a shim of its own");
      chosen.isRetired = true;
      return this.runPodSandbox(config, handler);
    }
  }

  /**
   * The pin holds only for a containerd in balsad's mount namespace. Without it, a sandbox that cannot connect to its
   * group's shim starts another shim on the same socket. Such a sandbox is removed before any container runs in it.
   */
  async #admit(group: Group, id: string): Promise<void> {
    const shim = this.#shims.of(id);
    const expected = group.shim;
    if (shim !== undefined && shim.address === expected?.address && !isSameShim(shim, expected)) {
      group.isRetired = true;
      await this.#runtime.stopPodSandbox(id);
      await this.#runtime.removePodSandbox(id);
      throw new Error(
        `its containerd shim (process ${expected.pid}) went away meanwhile; the next attempt gets a new one`,
      );
    }
    group.shim ??= shim;
    group.answeredAt = this.#clock.elapsed();
    group.sandboxIds.add(id);
  }

  async stopPodSandbox(id: string): Promise<void> {
    const group = [...this.#groups].find(({ sandboxIds }) => sandboxIds.has(id));
    if (group === undefined) return this.#runtime.stopPodSandbox(id);

    // The shim ends with its last sandbox, also under one that is just connecting to it.
    while (group.sandboxIds.size === 1 && group.starts.size > 0 && !this.#isStuck(group))
      await this.#startsEnded(group);
    group.sandboxIds.delete(id);
    if (group.sandboxIds.size === 0) this.#groups.delete(group);
    await this.#track(group, group.stops, () => this.#runtime.stopPodSandbox(id));
  }

  #groupWithRoom(namespace: string): Group | undefined {
    return [...this.#groups].find(
      (group) =>
        group.namespace === namespace &&
        !group.isRetired &&
        group.sandboxIds.size + group.starts.size < maxPodsPerShim &&
        !this.#isStuck(group),
    );
  }

  #newGroup(namespace: string): Group {
    const group: Group = {
      id: randomUUID(),
      namespace,
      sandboxIds: new Set(),
      starts: new Set(),
      stops: new Set(),
      shim: undefined,
      answeredAt: 0,
      isRetired: false,
    };
    this.#groups.add(group);
    return group;
  }

  #isStuck({ starts, stops }: Group): boolean {
    return [...starts, ...stops].some(({ startedAt }) => this.#clock.elapsed() - startedAt >= stuckAfterMs);
  }

  #startsEnded({ starts }: Group): Promise<unknown> {
    return within(stuckAfterMs, Promise.all([...starts].map(({ ended }) => ended)), { clock: this.#clock });
  }

  #track<T>(group: Group, calls: Set<Call>, run: () => Promise<T>): Promise<T> {
    const result = run().finally(() => {
      calls.delete(call);
      if (group.sandboxIds.size + group.starts.size === 0) this.#groups.delete(group);
    });
    const call = { startedAt: this.#clock.elapsed(), ended: Promise.allSettled([result]) };
    calls.add(call);
    return result;
  }
}

/** For Balsa's own containerd, from 2.0 on: there a pod's containers follow its sandbox into the shim. */
export function withSharedShims(
  runtime: ContainerRuntime,
  shims: Shims,
  clock: Clock,
  logger: Logger,
): ContainerRuntime {
  const groups = new ShimGroups(runtime, shims, clock, logger);
  return {
    ...runtime,
    runPodSandbox: (config, handler, options) =>
      options?.mayShareShim ? groups.runPodSandbox(config, handler) : runtime.runPodSandbox(config, handler),
    stopPodSandbox: (id) => groups.stopPodSandbox(id),
  };
}
