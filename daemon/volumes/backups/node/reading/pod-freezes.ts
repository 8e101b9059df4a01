// A backup freezes the pods of a volume for a moment. Their starts, probes and stops wait for that here.
import { isBelow } from '../../../../host/mount-table.ts';
import type { MountedVolume } from '../../../directories/node/pod-workers.ts';

interface Start {
  readonly paths: readonly string[];
  readonly ended: Promise<unknown>;
}

export interface DirectoryWatch {
  /** Whether a container of a pod with the directory has been starting since the watch began. */
  readonly hasSeenStart: boolean;
  /** No such container starts until `open` or `end`. Resolves when those that had begun have started. */
  close(): Promise<unknown>;
  open(): void;
  end(): void;
}

interface WatchState {
  readonly directory: string;
  hasSeenStart: boolean;
  opened: Promise<void> | undefined;
}

const uses = (paths: readonly string[], directory: string): boolean => paths.some((path) => isBelow(path, directory));

export class PodFreezes {
  readonly #starts = new Set<Start>();
  readonly #watches = new Set<WatchState>();
  /** For each frozen pod's UID, a promise that resolves when the pod is thawed. */
  readonly #thaws = new Map<string, Promise<unknown>>();
  readonly #probes = new Set<{ readonly uid: string; wasFrozen: boolean }>();

  /** Runs the start of a container once none of its pod's volumes is closed. */
  async start<T>(volumes: ReadonlyMap<string, MountedVolume>, task: () => Promise<T>): Promise<T> {
    const paths = [...volumes.values()].map(({ path, source = path }) => source);
    const watches = (): WatchState[] => [...this.#watches].filter(({ directory }) => uses(paths, directory));
    const closed = (): Promise<void> | undefined => watches().find(({ opened }) => opened)?.opened;
    while (closed() !== undefined) await closed();
    for (const watch of watches()) watch.hasSeenStart = true;
    const result = task();
    const start = { paths, ended: Promise.allSettled([result]) };
    this.#starts.add(start);
    return result.finally(() => this.#starts.delete(start));
  }

  watch(directory: string): DirectoryWatch {
    const starts = (): Start[] => [...this.#starts].filter(({ paths }) => uses(paths, directory));
    const state: WatchState = { directory, hasSeenStart: starts().length > 0, opened: undefined };
    let resume: (() => void) | undefined;
    const open = (): void => {
      state.opened = undefined;
      resume?.();
    };
    this.#watches.add(state);
    return {
      get hasSeenStart() {
        return state.hasSeenStart;
      },
      close() {
        state.opened ??= new Promise((resolve) => {
          resume = resolve;
        });
        return Promise.all(starts().map(({ ended }) => ended));
      },
      open,
      end: () => {
        this.#watches.delete(state);
        open();
      },
    };
  }

  /** The pods count as frozen until `task` ends. */
  async during<T>(uids: readonly string[], task: () => Promise<T>): Promise<T> {
    for (const probe of this.#probes) probe.wasFrozen ||= uids.includes(probe.uid);
    const result = task();
    for (const uid of uids) this.#thaws.set(uid, Promise.allSettled([result]));
    return result.finally(() => {
      for (const uid of uids) this.#thaws.delete(uid);
    });
  }

  /** Undefined unless the pod is frozen. */
  thawOf(uid: string): Promise<unknown> | undefined {
    return this.#thaws.get(uid);
  }

  /** Runs a probe of the pod after its freeze, and again if this pod was frozen meanwhile. */
  async undisturbed<T>(uid: string, probe: () => Promise<T>): Promise<T> {
    for (;;) {
      while (this.#thaws.has(uid)) await this.#thaws.get(uid);
      const result = probe();
      const running = { uid, wasFrozen: false };
      this.#probes.add(running);
      await Promise.allSettled([result]);
      this.#probes.delete(running);
      if (!running.wasFrozen) return result;
    }
  }
}
