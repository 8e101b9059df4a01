import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { apiError } from '../../../../apimachinery/api-error.ts';
import { kubeletAddressOf } from '../../../../apimachinery/node-addresses.ts';
import { nodes } from '../../../../apimachinery/types/resources.ts';
import { relay } from '../../../../lib/bulk-chunks.ts';
import { errorMessage } from '../../../../lib/errors.ts';
import { type HttpRequest, openRequest, readText } from '../../../../transport/http/client.ts';
import { DialingAgent } from '../../../../transport/http/dialer.ts';
import { type JobRequest, jobStreamProtocol, volumeJobsPath } from '../../rules/job.ts';
import { type Kubelets, runJob, StepFailed } from '../node-jobs.ts';

const connectTimeoutMs = 20_000;
const maxRefusalBytes = 10_000;

type Kubelet = Pick<HttpRequest, 'host' | 'port' | 'dialer' | 'agent'>;

async function kubeletOf({ client, agent, dialerFor }: Kubelets, name: string): Promise<Kubelet> {
  const address = kubeletAddressOf(await client.get(nodes, { name }));
  if (address === undefined) throw new Error('it has reported no address');
  return { ...address, agent, dialer: dialerFor(name, address) };
}

function upgrade(kubelet: Kubelet, job: JobRequest, signal: AbortSignal): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    const request = openRequest('https', {
      ...kubelet,
      // Connections are not reused: an HTTP upgrade consumes its connection, and an idle one may be stale.
      agent: new DialingAgent({ ...kubelet.agent.options, keepAlive: false, timeout: 0 }),
      method: 'POST',
      path: `${volumeJobsPath}?${new URLSearchParams({ request: JSON.stringify(job) })}`,
      headers: { connection: 'Upgrade', upgrade: jobStreamProtocol },
      tunnelSignal: signal,
    });
    const abort = (): void => void request.destroy(signal.reason);
    signal.addEventListener('abort', abort, { once: true });
    request.on('error', reject);
    request.on('upgrade', (_, socket, head) => {
      signal.removeEventListener('abort', abort);
      socket.allowHalfOpen = true;
      socket.on('error', () => socket.destroy()).unshift(head);
      resolve(socket);
    });
    request.on('response', async (response) => {
      try {
        reject(new Error(await readText(response, maxRefusalBytes)));
      } catch (error) {
        reject(error);
      }
    });
    request.end();
  });
}

async function openJobStream(kubelets: Kubelets, node: string, job: JobRequest, signal: AbortSignal): Promise<Duplex> {
  const ending = new AbortController();
  const timer = setTimeout(() => ending.abort(new Error('timeout')), connectTimeoutMs);
  try {
    const kubelet = await kubeletOf(kubelets, node);
    signal.throwIfAborted();
    return await upgrade(kubelet, job, AbortSignal.any([signal, ending.signal]));
  } catch (cause) {
    signal.throwIfAborted();
    throw new Error(`node ${node} does not answer: ${errorMessage(cause)}`, { cause });
  } finally {
    clearTimeout(timer);
  }
}

export interface JobEnd<Name = string> {
  readonly node: string;
  readonly request: JobRequest & { readonly job: Name };
}

/**
 * Runs a job on a node for a client outside the cluster, and returns the job's result. If `caller` is given, data is
 * relayed between it and the job's stream.
 */
export async function runCallersJob(
  kubelets: Kubelets,
  { node, request }: JobEnd,
  caller: Duplex | undefined,
  signal: AbortSignal,
): Promise<unknown> {
  const run = () => runJob(kubelets, node, request, { signal });
  let stream: Duplex | undefined;
  try {
    if (caller === undefined) return await run();
    stream = await openJobStream(kubelets, node, request, signal);
    void relay(caller, stream).then(() => stream?.end());
    const answered = relay(stream, caller);
    const result = await run();
    // The job's last bytes may still be in transit, so wait for the end of its stream. The wait is limited, because a
    // node that has restarted never ends the stream.
    await Promise.race([answered, sleep(connectTimeoutMs, undefined, { signal, ref: false })]);
    return result;
  } catch (error) {
    throw apiError(error instanceof StepFailed ? 'BadRequest' : 'ServiceUnavailable', errorMessage(error));
  } finally {
    stream?.destroy();
  }
}

/**
 * Starts two jobs, which replace any that already run, and connects them with a stream. The caller gets their results
 * with `runJob`. Returns a function that closes the stream.
 */
export async function joinJobs(
  kubelets: Kubelets,
  ends: readonly [JobEnd, JobEnd],
  signal: AbortSignal,
): Promise<() => void> {
  const streams: Duplex[] = [];
  const close = (): void => {
    for (const stream of streams) stream.destroy();
  };
  // If one of the jobs runs in this server's own kubelet, it is handed the connection to the other node directly. That
  // needs no relay, and halves the server's work.
  const [far, near] = kubelets.ownJobs?.(ends[1].node) ? ends : [ends[1], ends[0]];
  try {
    const farStream = await openJobStream(kubelets, far.node, far.request, signal);
    streams.push(farStream);
    const ownJobs = kubelets.ownJobs?.(near.node);
    if (ownJobs !== undefined) await ownJobs.startWithStream(near.request, farStream);
    else {
      const nearStream = await openJobStream(kubelets, near.node, near.request, signal);
      streams.push(nearStream);
      void relay(farStream, nearStream).then(() => nearStream.end());
      void relay(nearStream, farStream).then(() => farStream.end());
    }
    return close;
  } catch (error) {
    close();
    throw error;
  }
}
