// The leader's end of `POST /volume-jobs`. Each server reaches each kubelet, directly or through the agent's tunnel.
import type { Agent } from 'node:https';
import { checkServerIdentity } from 'node:tls';
import { kubeletAddressOf } from '../../../apimachinery/node-addresses.ts';
import { nodes } from '../../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../../client/api-client.ts';
import { errorMessage } from '../../../lib/errors.ts';
import { pollUntil } from '../../../lib/retry.ts';
import { type HttpRequest, requestText } from '../../../transport/http/client.ts';
import type { Dialer } from '../../../transport/http/dialer.ts';
import { type JobReply, type JobRequest, type SecretInput, type StreamJobs, volumeJobsPath } from '../rules/job.ts';
import type { Progress } from '../rules/operation.ts';

const pollTimeoutMs = 20_000;
/** The least time between two polls, so that a node that answers at once cannot keep the leader in a busy loop. */
const minPollIntervalMs = 200;
const maxReplyBytes = 1 << 20;

/** A step's error that a retry would not fix. Any other error of a step is retried. */
export class StepFailed extends Error {}

export interface Kubelets {
  readonly client: ApiClient;
  /** An HTTP agent that presents the administrator's certificate. */
  readonly agent: Agent;
  dialerFor(node: string, address: { host: string; port: number }): Dialer;
  /**
   * Returns the job interface of the kubelet in this process, or undefined if `node` is another node or that kubelet is
   * not running.
   */
  readonly ownJobs?: (node: string) => StreamJobs | undefined;
  /** Replaces the HTTP request, for nodes in this process. */
  readonly poll?: (node: string, request: JobRequest) => Promise<JobReply>;
}

export async function kubeletOf(
  { client, agent, dialerFor }: Kubelets,
  name: string,
): Promise<Pick<HttpRequest, 'host' | 'port' | 'dialer' | 'agent'>> {
  const address = kubeletAddressOf(await client.get(nodes, { name }));
  if (address === undefined) throw new Error('it has reported no address');
  return { ...address, agent, dialer: dialerFor(name, address) };
}

/**
 * Makes a dialer accept only the kubelet of a server. The node's name is no proof: an agent may have had that name
 * earlier, and kept its certificates. So the certificate must also be valid for localhost, which is true only of those
 * that a server issues to itself.
 */
const toServer = (dialer: Dialer): Dialer => ({
  key: `${dialer.key} as a server`,
  dial: (signal) => dialer.dial(signal),
  tls: {
    checkServerIdentity: (host, certificate) =>
      (dialer.tls?.checkServerIdentity ?? checkServerIdentity)(host, certificate) ??
      (checkServerIdentity('localhost', certificate) && new Error("an agent answers under this server's name")),
  },
});

async function poll(kubelets: Kubelets, node: string, request: JobRequest, signal: AbortSignal): Promise<JobReply> {
  try {
    const kubelet = await kubeletOf(kubelets, node);
    const { code, text } = await requestText({
      ...kubelet,
      ...((request.input as SecretInput | undefined)?.isForServer && { dialer: toServer(kubelet.dialer!) }),
      method: 'POST',
      path: volumeJobsPath,
      body: JSON.stringify(request),
      isIdempotent: true,
      timeoutMs: pollTimeoutMs,
      maxBytes: maxReplyBytes,
      signal,
    });
    if (code !== 200) throw new Error(text.slice(0, 200));
    return JSON.parse(text);
  } catch (cause) {
    signal.throwIfAborted();
    throw new Error(`node ${node} does not answer: ${errorMessage(cause)}`, { cause });
  }
}

/** Runs a job on a node to its end, and returns its result. A job that already runs there is followed, not started again. */
export async function runJob(
  kubelets: Kubelets,
  node: string,
  request: JobRequest,
  {
    signal,
    onAnswer,
  }: { signal: AbortSignal; onAnswer: (progress: Progress | undefined, waitingFor?: string) => Promise<void> },
): Promise<unknown> {
  let askedAt = 0;
  const ask = async (): Promise<{ result: unknown } | undefined> => {
    askedAt = performance.now();
    const reply = await (kubelets.poll?.(node, request) ?? poll(kubelets, node, request, signal));
    if (reply.state === 'Done') return { result: reply.result };
    if (reply.state !== 'Running') throw new StepFailed(`on node ${node}: ${reply.error}`);
    const { doneBytes, totalBytes } = reply.progress ?? {};
    const progress = reply.progress && { doneBytes: Number(doneBytes) || 0, totalBytes: Number(totalBytes) || 0 };
    await onAnswer(progress, reply.waitingFor && String(reply.waitingFor).slice(0, 200));
    return undefined;
  };
  const intervalMs = (): number => Math.max(0, askedAt + minPollIntervalMs - performance.now());
  return (await pollUntil(ask, { intervalMs, signal }))?.result;
}
