import type { Duplex } from 'node:stream';
import { type JobRequest, jobStreamProtocol, volumeJobsPath } from '../../apimachinery/volume-job.ts';
import { errorMessage } from '../../lib/errors.ts';
import { openRequest, textChunks } from '../../transport/http/client.ts';
import { DialingAgent } from '../../transport/http/dialer.ts';
import { type Kubelets, kubeletOf } from '../node-jobs.ts';

const connectTimeoutMs = 20_000;
const maxRefusalBytes = 10_000;

function upgrade(
  kubelet: Awaited<ReturnType<typeof kubeletOf>>,
  job: JobRequest,
  signal: AbortSignal,
): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    const request = openRequest('https', {
      ...kubelet,
      // An upgrade uses up its connection, and a kept one may be stale.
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
      socket.on('error', () => socket.destroy()).unshift(head);
      resolve(socket);
    });
    request.on('response', async (response) => {
      let text = '';
      try {
        for await (const chunk of textChunks(response, maxRefusalBytes)) text += chunk;
        reject(new Error(text));
      } catch (error) {
        reject(error);
      }
    });
    request.end();
  });
}

/** Starts a job on a node, in place of one that runs, and returns the job's stream. `runJob` then tells its result. */
export async function openJobStream(
  kubelets: Kubelets,
  node: string,
  job: JobRequest,
  signal: AbortSignal,
): Promise<Duplex> {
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
