import type { Agent } from 'node:https';
import { isIP } from 'node:net';
import { parseExact, stringifyExact } from '../../../apimachinery/exact-json.ts';
import type { WebhookClientConfig } from '../../../apimachinery/types/admissionregistration-v1.ts';
import { services } from '../../../apimachinery/types/resources.ts';
import { BoundedCache, cacheBytes } from '../../../lib/bounded-cache.ts';
import { unbracketHost } from '../../../lib/host-port.ts';
import { readText, sendRequest, type TextResponse, targetOf } from '../../../transport/http/client.ts';
import { type Dialer, DialingAgent } from '../../../transport/http/dialer.ts';
import { ProxyAgent } from '../../../transport/http/proxy-agent.ts';
import { keepAliveOptions } from '../../../transport/http/stale-connection.ts';
import { trustWholeBundle } from '../../../transport/tls/bundle.ts';
import type { Egress } from '../../egress/egress.ts';
import { goNetworkError } from '../../http/network-error.ts';
import type { Registry } from '../../registry/registry.ts';

const maxAnswerBytes = 8 * 1024 * 1024;
const maxRedirects = 10;

/** Where a webhook listens, and under which name. */
interface Target {
  readonly url: URL;
  readonly host: string;
  readonly servername: string;
  /** Whether the proxy variables apply. */
  readonly isExternal: boolean;
  readonly dialer?: Dialer | undefined;
}

/** A call that failed; the message is in the words of Go's HTTP client. */
export class WebhookCallError extends Error {
  override readonly name = 'WebhookCallError';
}

/** Without empty segments, as client-go sends it. envtest registers every webhook as `https://host//path`. */
function cleanUrl(text: string): URL {
  const url = new URL(text);
  url.pathname = url.pathname.split('/').filter(Boolean).join('/');
  return url;
}

/** Follows the redirects that keep the body, such as one that adds a trailing slash, but not to another server. */
async function send(
  { url, host, servername, dialer }: Target,
  agent: Agent,
  body: string,
  timeoutMs: number,
): Promise<TextResponse> {
  const deadline = performance.now() + timeoutMs;
  const headers = { host: url.host, 'content-type': 'application/json', accept: 'application/json, */*' };
  const request = { host, servername, dialer, agent, method: 'POST', headers, body, isIdempotent: true };
  for (let redirects = 0, current = url; redirects < maxRedirects; redirects++) {
    const { port, path } = targetOf(current);
    const leftMs = Math.max(1, Math.ceil(deadline - performance.now()));
    const response = await sendRequest({ ...request, port, path, timeoutMs: leftMs });
    const text = await readText(response, maxAnswerBytes);
    const [code, location] = [response.statusCode ?? 0, response.headers.location];
    if ((code !== 307 && code !== 308) || location === undefined) return { code, text };
    current = new URL(location, current);
    if (current.origin !== url.origin) throw new Error(`a redirect to ${current.origin} is not followed`);
  }
  throw new Error(`stopped after ${maxRedirects} redirects`);
}

/** An agent with its TLS sessions. */
const agentBytes = 8192;

/** Calls webhooks over HTTPS: by URL, or by the Service in front of them. Connections are kept. */
export class WebhookClient {
  readonly #registry: Registry;
  readonly #egress: Egress;
  /** By CA bundle. The connections of an evicted agent close when they have been idle for a while. */
  readonly #agents = new BoundedCache<Agent>(cacheBytes.medium);

  constructor(registry: Registry, egress: Egress) {
    this.#egress = egress;
    this.#registry = registry;
  }

  stop(): void {
    for (const agent of this.#agents.values()) agent.destroy();
    this.#agents.clear();
  }

  /** POSTs `body` and returns the parsed answer. Throws a `WebhookCallError`. */
  async post(config: WebhookClientConfig, body: object, timeoutMs: number, query = true): Promise<unknown> {
    const target = this.#target(config, query ? `?timeout=${Math.round(timeoutMs / 1000)}s` : '');
    const agent = this.#agent(config.caBundle, target.isExternal);
    const { code, text } = await send(target, agent, stringifyExact(body), timeoutMs).catch((error) => {
      const { url, host } = target;
      throw new WebhookCallError(`Post "${url.href}": ${goNetworkError(error, host, targetOf(url).port)}`);
    });
    if (code < 200 || code > 299) {
      throw new WebhookCallError(
        code === 404
          ? 'the server could not find the requested resource'
          : `an error on the server (${JSON.stringify(text.slice(0, 1024).trim())}) has prevented the request from succeeding`,
      );
    }
    try {
      return parseExact(text);
    } catch {
      throw new WebhookCallError(`couldn't get version/kind; json parse error: ${text.slice(0, 100)}`);
    }
  }

  #target({ url, service }: WebhookClientConfig, query: string): Target {
    if (url !== undefined) {
      const parsed = cleanUrl(url + query);
      const host = unbracketHost(parsed.hostname);
      return { url: parsed, host, servername: isIP(host) === 0 ? host : '', isExternal: true };
    }
    if (service === undefined) throw new WebhookCallError('neither url nor service is given');
    const { name, namespace, path = '', port = 443 } = service;
    const servername = `${name}.${namespace}.svc`;
    const object = this.#registry.cached(services, `${namespace}/${name}`);
    const shown = `https://${servername}:${port}${path.startsWith('/') ? '' : '/'}${path}${query}`;
    if (object === undefined) throw new WebhookCallError(`Post ${JSON.stringify(shown)}: service "${name}" not found`);
    const { spec } = object;
    if (spec?.type !== 'ExternalName' && !spec?.ports?.some((one) => one.port === port)) {
      throw new WebhookCallError(`Post ${JSON.stringify(shown)}: no service port ${port} found for service "${name}"`);
    }
    const host = spec.type === 'ExternalName' ? (spec.externalName ?? '') : (spec.clusterIP ?? '');
    if (host === '' || host === 'None') {
      throw new WebhookCallError(`Post ${JSON.stringify(shown)}: no endpoints available for service "${name}"`);
    }
    const dialer = this.#egress.toService(object, port);
    return { url: cleanUrl(shown), host, servername, dialer, isExternal: spec.type === 'ExternalName' };
  }

  #agent(caBundle: string | undefined, isExternal: boolean): Agent {
    const key = `${isExternal} ${caBundle ?? ''}`;
    let agent = this.#agents.get(key);
    if (agent === undefined) {
      const ca = caBundle === undefined ? {} : { ca: Buffer.from(caBundle, 'base64').toString() };
      agent = new (isExternal ? ProxyAgent : DialingAgent)({ ...ca, ...trustWholeBundle, ...keepAliveOptions });
      this.#agents.set(key, agent, agentBytes + key.length);
    }
    return agent;
  }
}
