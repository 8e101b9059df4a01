// The leader's end of `POST /volume-jobs`. Each server reaches each kubelet, directly or through the agent's tunnel.
import type { Agent } from 'node:https';
import type { ApiClient } from '../../../client/api-client.ts';
import { pollUntil } from '../../../lib/retry.ts';
import type { Dialer } from '../../../transport/http/dialer.ts';
import type { JobReply, JobRequest, StreamJobs } from '../rules/job.ts';
import type { Progress } from '../rules/operation.ts';

/** The least time between two polls, so that a node that answers at once cannot keep the leader in a busy loop. */
const minPollIntervalMs = 200;

/** A step's error that a retry would not fix. Any other error of a step is retried. */
export class StepFailed extends Error {}

export interface Kubelets {
  readonly client: ApiClient;
  /** With `dialerFor`, for the streams of jobs. It presents the administrator's certificate. */
  readonly agent: Agent;
  dialerFor(node: string, address: { host: string; port: number }): Dialer;
  /**
   * Returns the job interface of the kubelet in this process, or undefined if `node` is another node or that kubelet is
   * not running.
   */
  readonly ownJobs?: (node: string) => StreamJobs | undefined;
  /** Starts the job unless it runs, and returns its state. Rejects if the node does not answer. */
  poll(node: string, request: JobRequest, signal: AbortSignal): Promise<JobReply>;
}

interface JobWatch {
  readonly signal: AbortSignal;
  /** Called for each answer of a job that still runs. */
  readonly onAnswer?: (progress: Progress | undefined, waitingFor?: string) => Promise<void>;
}

/** Runs a job on a node to its end, and returns its result. A job that already runs there is followed, not started again. */
export async function runJob(
  kubelets: Kubelets,
  node: string,
  request: JobRequest,
  { signal, onAnswer }: JobWatch,
): Promise<unknown> {
  let askedAt = 0;
  const ask = async (): Promise<{ result: unknown } | undefined> => {
    askedAt = performance.now();
    const reply = await kubelets.poll(node, request, signal);
    if (reply.state === 'Done') return { result: reply.result };
    if (reply.state !== 'Running') throw new StepFailed(`on node ${node}: ${reply.error}`);
    const { doneBytes, totalBytes } = reply.progress ?? {};
    const progress = reply.progress && { doneBytes: Number(doneBytes) || 0, totalBytes: Number(totalBytes) || 0 };
    await onAnswer?.(progress, reply.waitingFor && String(reply.waitingFor).slice(0, 200));
    return undefined;
  };
  const intervalMs = (): number => Math.max(0, askedAt + minPollIntervalMs - performance.now());
  return (await pollUntil(ask, { intervalMs, signal }))?.result;
}
