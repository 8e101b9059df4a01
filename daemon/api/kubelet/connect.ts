// The API's connections to nodes and pods. Admission checks the addresses that a node reports
// (admission/node-address-restriction.ts). But a stored Node may be older than that check, so each
// connection is checked too.
//
// These connections carry the server's credential. The peer must therefore show that node's
// certificate, not revoked, and the client gets only a part of what the peer says:
// - logs: the body, as plain text;
// - exec, attach and port-forward: the upgrade with its protocol headers, or an error;
// - `nodes/proxy` to the kubelet: the answer, with a redirect only below the same proxy path;
// - resource metrics: the well-formed figures of that node and of its own pods.
//
// These carry no credential. The peer must have a global unicast address that is not this server's:
// - `nodes/proxy` to another port, which is answered like that to the kubelet;
// - `pods/proxy` and `services/proxy`. The peer must also be a pod of that namespace that has not
//   ended. Any redirect is passed on, as in Kubernetes.
//
// Aggregated APIs get the front proxy's credential, must match their `caBundle`, and cannot
// redirect.
import type { Agent } from 'node:https';
import { isPodTerminal } from '../../apimachinery/conditions.ts';
import { internalIpsOf } from '../../apimachinery/node-addresses.ts';
import type { Node, Pod, Service } from '../../apimachinery/types/core-v1.ts';
import { isGlobalUnicast } from '../../lib/global-unicast.ts';
import { hostPort } from '../../lib/host-port.ts';
import { liveAgent } from '../../transport/tls/live-agent.ts';
import type { AuthorizerChain } from '../authorization/authorizer.ts';
import type { Egress } from '../egress/egress.ts';
import { readyEndpoints } from '../egress/service-endpoints.ts';
import { getText } from '../http/get-text.ts';
import type { HandlerContext } from '../http/resource-handler.ts';
import { commonHeaders } from '../http/response.ts';
import { chunksAsMessages, isWebSocketRequest, offeredProtocols, respondInMessages } from '../http/websocket.ts';
import type { Registry } from '../registry/registry.ts';
import type { FieldError, ResourceDescriptor } from '../resources/resource-descriptor.ts';
import { badRequest, internalError, invalid, noSuchResource, serviceUnavailable } from '../status-errors.ts';
import { passLog, passThrough, passUpgrade, type Upstream } from './pass-through.ts';
import { tunnelPortForward, tunnelProtocol } from './port-forward-tunnel.ts';
import { channelProtocol, translateStreams } from './stream-translator.ts';

const defaultKubeletPort = 10250;
const logProtocols = ['binary.k8s.io', 'base64.binary.k8s.io'];
/** The headers by which a kubelet and a client agree on the protocol of a stream. */
const streamHeaders =
  /^(?:connection|upgrade|content-length|sec-websocket-.+|x-(?:accepted-)?stream-protocol-versions?)$/i;

export interface KubeletClientOptions {
  readonly cert: string;
  readonly key: string;
  readonly ca: string;
}

/** The subresources that are connections: log, exec, attach, port-forward by the kubelet, and the proxies. */
export class Connector {
  readonly #registry: Registry;
  readonly #authorizer: AuthorizerChain;
  readonly #agent: Agent;
  readonly #egress: Egress;

  constructor(registry: Registry, authorizer: AuthorizerChain, egress: Egress, options: KubeletClientOptions) {
    this.#egress = egress;
    this.#registry = registry;
    this.#authorizer = authorizer;
    this.#agent = liveAgent(options, { maxSockets: Number.POSITIVE_INFINITY });
  }

  stop(): void {
    this.#agent.destroy();
  }

  /** A document of a node's kubelet. */
  async read(nodeName: string, path: string): Promise<unknown> {
    const { host, port, dialer } = await this.#kubelet(nodeName);
    const { code, text } = await getText({ host, port, path, dialer, agent: this.#agent });
    if (code !== 200) throw internalError(`the kubelet of ${nodeName} answered ${code} to GET ${path}`);
    return JSON.parse(text);
  }

  connect(context: HandlerContext, row: ResourceDescriptor): Promise<void> {
    const handlers: Readonly<Record<string, () => Promise<void>>> = {
      'pods/log': () => this.#log(context),
      'pods/exec': () => this.#command(context, 'exec'),
      'pods/attach': () => this.#command(context, 'attach'),
      'pods/portforward': () => this.#portForward(context),
      'nodes/proxy': () => this.#nodeProxy(context),
      'pods/proxy': () => this.#podProxy(context),
      'services/proxy': () => this.#serviceProxy(context),
    };
    const handler = handlers[`${row.handle.resource}/${context.request.subresource}`];
    if (handler === undefined) throw noSuchResource();
    return handler();
  }

  async #pod({ request }: HandlerContext, name = request.name): Promise<Pod> {
    const row = this.#registry.require('', 'v1', 'pods');
    return (await this.#registry.reads.get(row, request.namespace, name)).object as Pod;
  }

  async #log(context: HandlerContext): Promise<void> {
    const { exchange, info, request } = context;
    const { query } = info;
    checkLogOptions(query, request.name);
    const pod = await this.#pod(context);
    const container = containerOf(pod, query.get('container') ?? '');
    if (!pod.spec?.nodeName) {
      exchange.respond(204, commonHeaders(exchange), '');
      return;
    }
    const upstream = await this.#kubelet(pod.spec.nodeName);
    const passed = new URLSearchParams();
    for (const name of [
      'follow',
      'previous',
      'timestamps',
      'tailLines',
      'limitBytes',
      'sinceSeconds',
      'sinceTime',
      'stream',
    ]) {
      const value = query.get(name);
      if (value !== null) passed.set(name, value);
    }
    if (isWebSocketRequest(exchange)) respondInMessages(exchange, logProtocols, chunksAsMessages);
    const path = `/containerLogs/${pathOf(pod)}/${container}${passed.size > 0 ? `?${passed}` : ''}`;
    await passLog(exchange, { ...upstream, path });
  }

  async #command(context: HandlerContext, what: 'exec' | 'attach'): Promise<void> {
    const { info } = context;
    const { query } = info;
    await this.#requireCreate(context);
    const pod = await this.#pod(context);
    const container = containerOf(pod, query.get('container') ?? '');
    if (!pod.spec?.nodeName) throw badRequest(`pod ${pod.metadata?.name} does not have a host assigned`);
    const passed = new URLSearchParams();
    const names = { stdin: 'input', stdout: 'output', stderr: 'error', tty: 'tty' } as const;
    for (const [from, to] of Object.entries(names)) {
      const value = query.get(from);
      if (value !== null && value !== 'false' && value !== '0') passed.set(to, '1');
    }
    for (const part of query.getAll('command')) passed.append('command', part);
    const kubelet = await this.#kubelet(pod.spec.nodeName);
    const upstream = { ...kubelet, path: `/${what}/${pathOf(pod)}/${container}?${passed}` };
    const { exchange } = context;
    if (isWebSocketRequest(exchange) && offeredProtocols(exchange).includes(channelProtocol)) {
      await translateStreams(exchange, upstream, {
        stdin: passed.has('input'),
        stdout: passed.has('output'),
        stderr: passed.has('error') && !passed.has('tty'),
        tty: passed.has('tty'),
      });
    } else {
      await passUpgrade(exchange, { ...upstream, answerHeaders: streamHeaders, isCommand: true });
    }
  }

  /** A WebSocket begins with a GET, which authorization reads as `get`: that must not be enough to run commands. */
  async #requireCreate({ info, identity, request }: HandlerContext): Promise<void> {
    if (info.verb === 'create') return;
    const attributes = { identity, verb: 'create', resource: request };
    await this.#authorizer.prepare(attributes);
    this.#authorizer.require(attributes);
  }

  async #portForward(context: HandlerContext): Promise<void> {
    await this.#requireCreate(context);
    const pod = await this.#pod(context);
    if (!pod.spec?.nodeName) throw badRequest(`pod ${pod.metadata?.name} does not have a host assigned`);
    const passed = new URLSearchParams();
    for (const port of context.info.query.getAll('ports')) passed.append('port', port);
    const upstream = await this.#kubelet(pod.spec.nodeName);
    const query = passed.size > 0 ? `?${passed}` : '';
    const target = { ...upstream, path: `/portForward/${pathOf(pod)}${query}` };
    const { exchange } = context;
    const isTunnel = isWebSocketRequest(exchange) && offeredProtocols(exchange).includes(tunnelProtocol);
    if (isTunnel) await tunnelPortForward(exchange, target);
    else await passUpgrade(exchange, { ...target, answerHeaders: streamHeaders });
  }

  /** The kubelet of a node: its internal address and the port that it says it serves on. */
  async #kubelet(nodeName: string): Promise<Omit<Upstream, 'path'>> {
    const row = this.#registry.require('', 'v1', 'nodes');
    const node = (await this.#registry.reads.get(row, '', nodeName)).object as Node;
    const host = addressOf(node);
    if (host === undefined) {
      throw internalError(`no preferred addresses found; known addresses: []`);
    }
    const port = node.status?.daemonEndpoints?.kubeletEndpoint?.Port || defaultKubeletPort;
    return {
      protocol: 'https',
      host,
      port,
      agent: this.#agent,
      dialer: this.#egress.toKubelet(nodeName, { host, port }),
    };
  }

  async #nodeProxy(context: HandlerContext): Promise<void> {
    const { scheme, name, port } = splitProxyName(context.request.name);
    const kubelet = await this.#kubelet(name);
    const number = port === '' ? kubelet.port : portNumber(port, []);
    // The kubelet proves by its certificate that it is this node, whatever its address. Another port proves nothing.
    const target =
      number === kubelet.port ? kubelet : this.#upstream(scheme, name, await this.#internalIpOf(name), number);
    await this.#proxy(context, { ...target, redirects: 'within-place' });
  }

  /** Admission checks only a node's internal addresses. An external address or a host name could be anybody's. */
  async #internalIpOf(nodeName: string): Promise<string> {
    const row = this.#registry.require('', 'v1', 'nodes');
    const [ip] = internalIpsOf((await this.#registry.reads.get(row, '', nodeName)).object as Node);
    if (ip === undefined || !isGlobalUnicast(ip)) throw badRequest('address not allowed');
    return ip;
  }

  async #podProxy(context: HandlerContext): Promise<void> {
    const { scheme, name, port } = splitProxyName(context.request.name);
    const pod = await this.#pod(context, name);
    const host = pod.status?.podIP;
    if (!host || !isGlobalUnicast(host)) throw badRequest('address not allowed');
    if (isPodTerminal(pod)) throw badRequest(`pod ${name} has ended, and another pod may have its address`);
    const declared = pod.spec?.containers.flatMap((container) => container.ports ?? []) ?? [];
    const number = port === '' ? (declared[0]?.containerPort ?? 80) : portNumber(port, declared);
    await this.#proxy(context, this.#upstream(scheme, pod.spec?.nodeName, host, number));
  }

  async #serviceProxy(context: HandlerContext): Promise<void> {
    const { namespace } = context.request;
    const { scheme, name, port } = splitProxyName(context.request.name);
    const services = this.#registry.require('', 'v1', 'services');
    const service = (await this.#registry.reads.get(services, namespace, name)).object as Service;
    const ports = service.spec?.ports ?? [];
    const chosen = ports.find((candidate) =>
      port === '' ? ports.length === 1 : candidate.name === port || String(candidate.port) === port,
    );
    if (chosen === undefined) {
      throw serviceUnavailable(`no service port ${JSON.stringify(port)} found for service ${JSON.stringify(name)}`);
    }
    // A user who can write endpoints must not be able to point this server at arbitrary addresses.
    const target = readyEndpoints(this.#registry, service, chosen).find(
      ({ host, isPod }) => isPod && isGlobalUnicast(host),
    );
    if (target === undefined)
      throw serviceUnavailable(`no endpoints available for service ${JSON.stringify(context.request.name)}`);
    await this.#proxy(context, this.#upstream(scheme, target.node, target.host, target.port));
  }

  /** A port of a node or of one of its pods, which is shown no credentials. */
  #upstream(scheme: string, node: string | undefined, host: string, port: number): Omit<Upstream, 'path'> {
    const dialer = this.#egress.toNode(node, { host, port });
    return { protocol: scheme === 'https' ? 'https' : 'http', host, port, dialer };
  }

  async #proxy({ exchange, info, request }: HandlerContext, target: Omit<Upstream, 'path'>): Promise<void> {
    // The query is passed on unchanged, because some servers treat `?flag` and `?flag=` differently.
    const question = exchange.url.indexOf('?');
    const query = question === -1 ? '' : exchange.url.slice(question);
    const path = `${request.rest === '' ? '/' : request.rest}${query}`;
    // An application may take any time to answer. A kubelet, which alone gets our credentials, answers at once or hangs.
    exchange.isLongRunning = target.agent === undefined;
    if (exchange.headers.upgrade !== undefined && exchange.http1?.head !== undefined) {
      return passUpgrade(exchange, { ...target, path });
    }
    if (request.rest === '' && (exchange.method === 'GET' || exchange.method === 'HEAD')) {
      // Relative links of the page would lead astray without the slash.
      exchange.respond(301, { ...commonHeaders(exchange), Location: `${info.path}/${query}` }, '');
      return;
    }
    const askedHost = exchange.headers.host ?? exchange.headers[':authority'] ?? '';
    const place = {
      prefix: info.path.slice(0, info.path.length - request.rest.length),
      host: hostPort(target.host, target.port),
      askedHost: String(askedHost),
    };
    const headers = { ...target.headers, 'x-forwarded-uri': info.path };
    await passThrough(exchange, { ...target, path, place, headers });
  }
}

function pathOf(pod: Pod): string {
  return `${pod.metadata!.namespace}/${pod.metadata!.name}`;
}

function addressOf(node: Node): string | undefined {
  const [internal] = internalIpsOf(node);
  if (internal !== undefined) return internal;
  const addresses = node.status?.addresses ?? [];
  for (const type of ['InternalIP', 'Hostname', 'InternalDNS', 'ExternalDNS', 'ExternalIP']) {
    const found = addresses.find((address) => address.type === type);
    if (found !== undefined) return found.address;
  }
  return undefined;
}

/** The container that is meant; a pod with several has to be asked by name. */
function containerOf(pod: Pod, asked: string): string {
  const names = (list: readonly { name: string }[] | undefined) => (list ?? []).map(({ name }) => name);
  const main = names(pod.spec?.containers);
  const init = names(pod.spec?.initContainers);
  const ephemeral = names(pod.spec?.ephemeralContainers);
  const podName = pod.metadata?.name ?? '';
  if (asked !== '') {
    if ([...main, ...init, ...ephemeral].includes(asked)) return asked;
    throw badRequest(`container ${asked} is not valid for pod ${podName}`);
  }
  if (main.length === 1) return main[0]!;
  if (main.length === 0) throw badRequest(`a container name must be specified for pod ${podName}`);
  const initText = init.length > 0 ? ` or one of the init containers: [${init.join(' ')}]` : '';
  throw badRequest(
    `a container name must be specified for pod ${podName}, choose one of: [${main.join(' ')}]${initText}`,
  );
}

function checkLogOptions(query: URLSearchParams, name: string): void {
  const numbers: readonly (readonly [string, number])[] = [
    ['tailLines', 0],
    ['limitBytes', 1],
    ['sinceSeconds', 1],
  ];
  const errors: FieldError[] = [];
  for (const [parameter, least] of numbers) {
    const value = query.get(parameter);
    if (value === null) continue;
    if (!/^-?\d+$/.test(value)) {
      throw badRequest(`strconv.ParseInt: parsing ${JSON.stringify(value)}: invalid syntax`);
    }
    if (Number(value) < least) {
      const why = least === 0 ? 'must be greater than or equal to 0' : 'must be greater than 0';
      errors.push({ type: 'FieldValueInvalid', field: parameter, detail: `Invalid value: ${value}: ${why}` });
    }
  }
  if (errors.length > 0) throw invalid({ group: '', kind: 'PodLogOptions' }, name, errors);
}

/** `[scheme:]name[:port]` */
function splitProxyName(text: string): { scheme: string; name: string; port: string } {
  const parts = text.split(':');
  if (parts.length === 1) return { scheme: '', name: text, port: '' };
  if (parts.length === 2) return { scheme: '', name: parts[0]!, port: parts[1]! };
  if (parts.length === 3 && ['', 'http', 'https'].includes(parts[0]!))
    return { scheme: parts[0]!, name: parts[1]!, port: parts[2]! };
  throw badRequest(`invalid proxy request ${JSON.stringify(text)}`);
}

function portNumber(port: string, declared: readonly { name?: string; containerPort: number }[]): number {
  const named = declared.find((candidate) => candidate.name === port);
  if (named !== undefined) return named.containerPort;
  const number = Number(port);
  if (!Number.isInteger(number) || number < 1 || number > 65535)
    throw badRequest(`invalid port ${JSON.stringify(port)}`);
  return number;
}
