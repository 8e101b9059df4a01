import type { Duplex } from 'node:stream';
import type { PersistentVolume } from '../../../apimachinery/types/core-v1.ts';
import type { KubeletServices } from '../../directories/node/kubelet-services.ts';
import type { PodWorkers } from '../../directories/node/pod-workers.ts';
import type { Progress, VolumeOperation } from '../rules/operation.ts';

/** Opens a loopback port that leads to the API port of a server that is ready. */
export type OpenApiRelay = () => Promise<{ readonly port: number; stop(): Promise<void> }>;

/** The node that runs jobs. */
export interface JobHost {
  readonly kubelet: KubeletServices;
  readonly workers: PodWorkers;
  readonly nodeName: string;
  readonly dataDir: string;
  readonly openApiRelay?: OpenApiRelay | undefined;
}

export interface JobContext extends JobHost {
  /** Read from a server just before the job began. */
  readonly volume: PersistentVolume;
  readonly operation: VolumeOperation;
  /** The `input` of the job's request. */
  readonly input: unknown;
  /** Set if the leader has started the job with an upgraded connection. It is closed when the job ends. */
  readonly stream?: Duplex | undefined;
  /** Aborted when another job of the volume begins, the leader no longer asks, or the kubelet stops. */
  readonly signal: AbortSignal;
  report(progress: Progress | undefined, waitingFor?: string): void;
}

/**
 * A node's part in a step. It may be interrupted anywhere and run again, also after it has succeeded. Returns JSON for the leader. An
 * error fails the operation.
 */
export type Job = (context: JobContext) => Promise<unknown>;
