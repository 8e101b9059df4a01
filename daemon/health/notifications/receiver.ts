// Delivers a notification or a heartbeat, and judges the answer. No error repeats a secret part of the URL.
import { type IncomingMessage, STATUS_CODES } from 'node:http';
import { mailServerOf } from '../../config/notify-url.ts';
import type { Config } from '../../config/options.ts';
import { unlessAborted, withTimeout } from '../../lib/bounded-wait.ts';
import { errorMessage } from '../../lib/errors.ts';
import { version } from '../../lib/version.ts';
import { sendRequest, targetOf } from '../../transport/http/client.ts';
import { ProxyAgent } from '../../transport/http/proxy-agent.ts';
import { formats, type Rendered } from './formats.ts';
import type { MailError } from './mail.ts';
import { type Cluster, lineOf, type News } from './message.ts';
import { PartlyDelivered, RateLimited, Refusal } from './refusal.ts';

const timeoutMs = 15_000;
const maxAnswerLength = 65_536;
const maxRetryAfterMs = 3_600_000;
/** Discord's code for a webhook that was deleted. */
const unknownWebhook = 10_015;

export type Receiver = Pick<Config, 'notifyUrl' | 'notifyFormat'>;

/** The fields by which Slack, Discord, Telegram, ntfy and their like report a failure. */
interface AnswerFields {
  readonly ok?: unknown;
  readonly success?: unknown;
  readonly code?: unknown;
  readonly error?: unknown;
  readonly description?: unknown;
  readonly message?: unknown;
  readonly retry_after?: unknown;
  readonly parameters?: { readonly retry_after?: unknown };
}

/** The status has arrived, so a body that breaks off is judged by its start. */
async function startOf(response: IncomingMessage): Promise<string> {
  let text = '';
  response.setEncoding('utf8').on('data', (chunk: string) => {
    text += chunk;
    if (text.length > maxAnswerLength) response.destroy();
  });
  await new Promise((resolve) => response.on('error', resolve).on('close', resolve));
  return text.trim();
}

function fieldsOf(text: string): AnswerFields {
  try {
    return JSON.parse(text) ?? {};
  } catch (error) {
    if (error instanceof SyntaxError) return {};
    throw error;
  }
}

/** Whether a body takes back a status of 2xx. A message is then sent again, so this needs a clear sign. */
function deniesSuccess(kind: Config['notifyFormat'] | 'heartbeat', text: string, fields: AnswerFields): boolean {
  if (kind === 'telegram') return fields.ok !== true;
  if (fields.ok === false || fields.success === false || (fields.error && fields.ok !== true)) return true;
  // Healthchecks answers so for a check that does not exist.
  if (kind === 'heartbeat') return text === 'OK (not found)';
  // A web page, such as a login form, or one of Slack's error codes.
  return kind !== 'json' && /^(<!doctype html|<html|[a-z]+(_[a-z]+)+$)/i.test(text);
}

/** Returns the receiver's own words for a refusal, if they are short, plain, and have no part of the URL. */
function reasonIn(text: string, { description, error, message }: AnswerFields, url: URL): string {
  const reason = [description, error, message, text].find((one) => typeof one === 'string') as string;
  const parts = [url.username, url.password, url.pathname, ...url.searchParams.values()].join().toLowerCase();
  const isSecret = (part: string): boolean => part.length > 2 && reason.toLowerCase().includes(part);
  return /^[\w ():,.'-]{1,120}$/.test(reason) && !parts.split(/%..|[^a-z\d]/).some(isSecret) ? `: ${reason}` : '';
}

function retryAfterMsOf({ headers }: IncomingMessage, fields: AnswerFields): number {
  const value = headers['retry-after'] ?? fields.retry_after ?? fields.parameters?.retry_after;
  const ms = Number(value) * 1000 || Date.parse(String(value)) - (Date.parse(headers.date ?? '') || Date.now());
  return Math.min(ms || 0, maxRetryAfterMs);
}

/** Discord demands this form, also of the messages that it takes in Slack's format. */
const userAgentFor = ({ pathname }: URL): string =>
  /^\/api\/(v\d+\/)?webhooks\//.test(pathname) ? `DiscordBot (balsa, ${version})` : `balsa/${version}`;

/** Resolves to the host and its status, if it has accepted the request. */
async function call(url: URL, kind: Parameters<typeof deniesSuccess>[0], signal: AbortSignal, post?: Rendered) {
  for (const [name, value] of Object.entries(post?.query ?? {})) url.searchParams.set(name, value);
  const target = targetOf(url);
  const agent = new ProxyAgent({});
  try {
    const headers = { 'user-agent': userAgentFor(url), ...post?.headers };
    const request = { ...target, ...post, headers, method: post ? 'POST' : 'GET', agent, timeoutMs, signal };
    const response = await sendRequest(request).catch((cause: unknown) => {
      throw new Error(`${target.host} does not answer: ${errorMessage(cause)}`);
    });
    const { statusCode: code = 0 } = response;
    const text = await startOf(response);
    const fields = fieldsOf(text);
    const status = `${target.host} answered ${code} ${STATUS_CODES[code] ?? ''}`.trim();
    if (code < 300 && !deniesSuccess(kind, text, fields)) return status;

    if (code < 300) throw new Refusal(`${status}, but has not accepted the request${reasonIn(text, fields, url)}`);
    if (code < 400) throw new Error(`${status}: Balsa follows no redirect, so give the URL that it leads to`);
    const answer = `${status}${reasonIn(text, fields, url)}`;
    // Discord bans an address that keeps calling a deleted webhook. Any other 404 may be a proxy's, during an outage.
    if (code === 404 && fields.code === unknownWebhook)
      throw new RateLimited(`${answer}. Balsa does not call it again: set another notify-url`, Infinity);
    if (code === 429 || code === 503) throw new RateLimited(answer, retryAfterMsOf(response, fields));
    throw new ([401, 404, 408, 502, 504].includes(code) ? Error : Refusal)(answer);
  } finally {
    agent.destroy();
  }
}

async function mail(url: URL, message: Rendered, stop: AbortSignal): Promise<string> {
  const server = mailServerOf(url);
  // The bundler must not see this path.
  const file = new URL(import.meta.url.endsWith('.ts') ? './mail.ts' : './mail.js', import.meta.url).href;
  const { sendMail }: typeof import('./mail.ts') = await import(file);
  const signal = withTimeout(stop, 2 * timeoutMs);
  const refusedCount = await unlessAborted(sendMail(server, message, signal), signal).catch((error: MailError) => {
    const { responseCode, command = '' } = error;
    if (responseCode === undefined)
      throw new Error(`cannot send through ${server.host}: ${lineOf(errorMessage(error), 200).trim()}`);
    // The server's text may repeat the login.
    throw new (command === 'DATA' ? Refusal : Error)(`${server.host} answered ${responseCode} to ${command}`);
  });
  if (refusedCount === 0) return `${server.host} has accepted the mail`;
  throw new PartlyDelivered(`${server.host} has refused ${refusedCount} of ${server.to.length} recipients`);
}

export function sendNews({ notifyUrl, notifyFormat }: Receiver, news: News, signal: AbortSignal): Promise<string> {
  const url = new URL(notifyUrl);
  const message = formats[notifyFormat].render(news, url);
  return notifyFormat === 'email' ? mail(url, message, signal) : call(url, notifyFormat, signal, message);
}

export const sendHeartbeat = (url: string, signal: AbortSignal): Promise<string> =>
  call(new URL(url), 'heartbeat', signal);

export const clusterOf = (clusterId: bigint, name: string): Cluster => ({
  id: clusterId.toString(16).slice(0, 8),
  name,
});

/** Sends a test message and a heartbeat, as far as they have URLs. Returns each answer or failure. */
export function testReceivers(config: Receiver & Pick<Config, 'heartbeatUrl'>, cluster: Cluster, signal: AbortSignal) {
  const news: News = { cluster, now: Date.now(), began: [], ended: [] };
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
