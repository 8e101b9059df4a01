// The kubelet's pod workers, as far as local-path storage uses them.
import type { Pod } from '../../../apimachinery/types/core-v1.ts';

export interface MountedVolume {
  /** The host path that is mounted into containers. */
  readonly path: string;
  /** The host's directory or device that is mounted at `path`. */
  readonly source?: string;
}

interface PodWorker {
  readonly phase: string;
  readonly state: {
    readonly pod: Pod;
    /** By their names in the pod. Undefined until they are set up. */
    readonly volumes?: ReadonlyMap<string, MountedVolume> | undefined;
    readonly ending: { readonly signal: AbortSignal };
  };
  /** Ends the pod, whose phase becomes Failed. */
  condemn(verdict: { reason: string; message: string; isDisruption?: boolean }, maxGraceSeconds: number): void;
  /** Stops the pod's containers, which run again after the boot. */
  stopForShutdown(): Promise<void>;
}

export interface PodWorkers {
  readonly all: readonly PodWorker[];
  get(uid: string): PodWorker | undefined;
  wakeAll(): void;
}
