// The bodies of `POST /volume-jobs`, with which the leader has a kubelet do its part of a volume operation.
import type { Duplex } from 'node:stream';
import type { Progress } from './operation.ts';

export const volumeJobsPath = '/volume-jobs';
/** With this in its header `Upgrade`, the request's connection becomes the job's stream. */
export const jobStreamProtocol = 'balsa-volume-stream';

/** Starts a job, or polls the one that runs. The operation itself is on the PersistentVolume, which the node reads. */
export interface JobRequest {
  readonly volume: string;
  /** The operation's ID. */
  readonly operation: string;
  readonly job: string;
  /** Data that must not be in the API, such as a repository's credentials. */
  readonly input?: unknown;
}

export interface SecretInput {
  /**
   * The job's input gives access to the whole cluster, so the leader sends it only to a kubelet whose certificate
   * proves that it runs on a server.
   */
  readonly isForServer?: true;
}

export type JobReply =
  | { readonly state: 'Running'; readonly progress?: Progress | undefined; readonly waitingFor?: string | undefined }
  | { readonly state: 'Done'; readonly result?: unknown }
  | { readonly state: 'Failed'; readonly error: string };

/** The interface that a kubelet offers to a leader in its own process. */
export interface StreamJobs {
  /** Rejects if the volume's operation does not call for the job. */
  startWithStream(request: JobRequest, stream: Duplex): Promise<void>;
}
