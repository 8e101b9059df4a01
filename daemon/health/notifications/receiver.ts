import { STATUS_CODES } from 'node:http';
import type { Config } from '../../config/options.ts';
import { errorMessage } from '../../lib/errors.ts';
import { sendRequest, targetOf } from '../../transport/http/client.ts';
import { ProxyAgent } from '../../transport/http/proxy-agent.ts';
import { formats, type News } from './formats.ts';

const timeoutMs = 15_000;

/** Returns the answer's status. Errors name neither the path nor the answer's body, which may repeat the secret in it. */
async function call(url: string, request: { method: string; headers?: object; body?: string }, signal: AbortSignal) {
  const target = targetOf(new URL(url));
  const agent = new ProxyAgent({});
  try {
    const response = await sendRequest({
      ...target,
      ...request,
      headers: { ...request.headers },
      agent,
      timeoutMs,
      signal,
    }).catch((cause: unknown) => {
      throw new Error(`${target.host} does not answer: ${errorMessage(cause)}`);
    });
    const { statusCode = 0 } = response.destroy();
    const answer = `${target.host} answered ${statusCode} ${STATUS_CODES[statusCode] ?? ''}`.trim();
    if (statusCode < 200 || statusCode > 299) throw new Error(answer);
    return answer;
  } finally {
    agent.destroy();
  }
}

export type Receiver = Pick<Config, 'notifyUrl' | 'notifyFormat'>;

export const sendNews = ({ notifyUrl, notifyFormat }: Receiver, news: News, signal: AbortSignal): Promise<string> =>
  call(notifyUrl, { method: 'POST', ...formats[notifyFormat].render(news) }, signal);

export const sendHeartbeat = (url: string, signal: AbortSignal): Promise<string> =>
  call(url, { method: 'GET' }, signal);

/** Tells clusters apart at a receiver. It is the same on all servers. */
export const clusterNameOf = (clusterId: bigint): string => clusterId.toString(16).slice(0, 8);

/** Sends a test message and a heartbeat, as far as they have URLs. Returns each answer or failure. */
export async function testReceivers(config: Config, clusterId: bigint, signal: AbortSignal) {
  const cluster = clusterNameOf(clusterId);
  const news: News = { cluster, now: Date.now(), isTest: true, began: [], ended: [], open: [] };
  const tests = [
    { option: 'notify-url', sent: config.notifyUrl && sendNews(config, news, signal) },
    { option: 'heartbeat-url', sent: config.heartbeatUrl && sendHeartbeat(config.heartbeatUrl, signal) },
  ];
  return Promise.all(
    tests.flatMap(({ option, sent }) =>
      sent === ''
        ? []
        : sent.then(
            (answer) => ({ option, answer, isAccepted: true }),
            (error: unknown) => ({ option, answer: errorMessage(error), isAccepted: false }),
          ),
    ),
  );
}
