// Puts pods of one namespace into groups, each of which shares one containerd shim. See docs/internals/kubelet.md.
import { randomUUID } from 'node:crypto';
import { within } from '../../lib/bounded-wait.ts';
import type { Clock } from '../../lib/clock.ts';
import { annotations } from '../container/labels.ts';
import type { ContainerRuntime, PodSandboxConfig } from '../runtime.ts';

/** A shim that is killed takes its pods with it. */
export const maxPodsPerShim = 16;
/** A shim with a call that has taken this long may be stuck, and gets no new pod. */
export const stuckAfterMs = 20_000;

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
}

/** The groups are only in memory, so after a restart or an upgrade new pods get new shims. */
class ShimGroups {
  readonly #runtime: ContainerRuntime;
  readonly #clock: Clock;
  readonly #groups = new Set<Group>();

  constructor(runtime: ContainerRuntime, clock: Clock) {
    this.#runtime = runtime;
    this.#clock = clock;
  }

  async runPodSandbox(config: PodSandboxConfig, handler: string): Promise<string> {
    const namespace = config.metadata?.namespace ?? '';
    let group = this.#groupWithRoom(namespace);
    // Two sandboxes that both find no shim would race for its socket.
    while (group?.sandboxIds.size === 0) {
      await this.#startsEnded(group);
      group = this.#groupWithRoom(namespace);
    }

    const chosen = group ?? this.#newGroup(namespace);
    const inGroup = { ...config, annotations: { ...config.annotations, [annotations.shimGroup]: chosen.id } };
    return this.#track(chosen, chosen.starts, async () => {
      const id = await this.#runtime.runPodSandbox(inGroup, handler);
      chosen.sandboxIds.add(id);
      return id;
    });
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
        group.sandboxIds.size + group.starts.size < maxPodsPerShim &&
        !this.#isStuck(group),
    );
  }

  #newGroup(namespace: string): Group {
    const group: Group = { id: randomUUID(), namespace, sandboxIds: new Set(), starts: new Set(), stops: new Set() };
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
export function withSharedShims(runtime: ContainerRuntime, clock: Clock): ContainerRuntime {
  const groups = new ShimGroups(runtime, clock);
  return {
    ...runtime,
    runPodSandbox: (config, handler, options) =>
      options?.mayShareShim ? groups.runPodSandbox(config, handler) : runtime.runPodSandbox(config, handler),
    stopPodSandbox: (id) => groups.stopPodSandbox(id),
  };
}
