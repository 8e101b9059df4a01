import type { OutgoingHttpHeaders, RequestOptions } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { connect } from 'node:net';
import { createSecureContext, type SecureContext } from 'node:tls';
import { BinaryWriter } from '@bufbuild/protobuf/wire';
import type { Container, GRPCAction, HTTPGetAction } from '../../apimachinery/types/core-v1.ts';
import type { IntOrString } from '../../apimachinery/types/intstr.ts';
import { isRuntimeError } from '../../host/runtime-error.ts';
import { errorMessage } from '../../lib/errors.ts';
import { hostPort } from '../../lib/host-port.ts';
import { runningTimeout } from '../../lib/running-timeout.ts';
import { GrpcSession } from '../../transport/grpc/client.ts';
import { GrpcError, grpcStatus } from '../../transport/grpc/status.ts';
import { openRequest, targetOf } from '../../transport/http/client.ts';
import type { ContainerRuntime } from '../runtime/runtime.ts';
import { type HttpAnswer, maxOutputBytes, timeoutError } from './http-answer.ts';

export type ProbeFailure =
  | { readonly kind: 'unknown-port' | 'refused' | 'connection' | 'timeout' | 'protocol' | 'not-serving' | 'not-run' }
  | { readonly kind: 'status' | 'exit'; readonly code: number };

export interface Finding {
  readonly outcome: 'success' | 'failure' | 'unknown';
  readonly output: string;
  readonly failure?: ProbeFailure;
  /** Why a success may not mean what its user thinks. */
  readonly warning?: string;
}

class UnknownPortError extends Error {}

/** The kind of an error of a probe, or of one of its causes. */
export function failureOf(error: unknown): ProbeFailure {
  if (error instanceof UnknownPortError) return { kind: 'unknown-port' };
  const { code = '', cause } = error as NodeJS.ErrnoException;
  if (code === 'ECONNREFUSED') return { kind: 'refused' };
  if (code === 'ETIMEDOUT') return { kind: 'timeout' };
  // These are error codes of OpenSSL, and of the HTTP parser.
  if (/^(EPROTO$|ERR_SSL_|HPE_)/.test(code)) return { kind: 'protocol' };
  return cause instanceof Error ? failureOf(cause) : { kind: 'connection' };
}

const maxRedirects = 10;
const success = (output = ''): Finding => ({ outcome: 'success', output });
const failure = (output: string, how: ProbeFailure): Finding => ({ outcome: 'failure', output, failure: how });

/** A port by number or by its name among the container's. Throws when there is none. */
export function resolvePort(port: IntOrString, container: Container): number {
  const number =
    typeof port === 'number'
      ? port
      : (container.ports?.find(({ name }) => name === port)?.containerPort ?? Number(port));
  if (Number.isInteger(number) && number > 0 && number < 65536) return number;
  throw new UnknownPortError(`couldn't find port: "${port}" in container ${JSON.stringify(container.name)}`);
}

/** A system error in Go's words, which users search for. */
function dialError(error: NodeJS.ErrnoException, address: string): string {
  const reasons: Readonly<Record<string, string>> = {
    ECONNREFUSED: 'connect: connection refused',
    EHOSTUNREACH: 'connect: no route to host',
    ENETUNREACH: 'connect: network is unreachable',
    ETIMEDOUT: 'connect: connection timed out',
    ECONNRESET: 'read: connection reset by peer',
    ENOTFOUND: 'lookup: no such host',
  };
  const reason = reasons[error.code ?? ''];
  return reason === undefined ? error.message : `dial tcp ${address}: ${reason}`;
}

/** The host that a probe or hook names, or else the pod. Node would take an empty one for the node's own loopback address. */
export function hostOf(host: string | undefined, podIp: string): string {
  if (!host && !podIp) throw new Error('the pod has no IP address');
  return host || podIp;
}

/** The beginning of a command's output. A slice of a string would keep all of it in memory. */
export const outputOf = ({ stdout, stderr }: Record<'stdout' | 'stderr', Uint8Array>): string =>
  Buffer.concat([stdout, stderr], Math.min(stdout.length + stderr.length, maxOutputBytes)).toString();

/** The URL an `httpGet` names, for probes and hooks alike. */
function httpGetUrl(action: HTTPGetAction, container: Container, podIp: string): URL {
  const host = hostOf(action.host, podIp);
  const scheme = (action.scheme ?? 'HTTP').toLowerCase();
  const path = action.path === undefined || action.path === '' ? '/' : action.path;
  const port = resolvePort(action.port, container);
  return new URL(`${scheme}://${hostPort(host, port)}${path.startsWith('/') ? path : `/${path}`}`);
}

let secureContext: SecureContext | undefined;
let httpsAgent: HttpsAgent | undefined;

/** A probe does not check the container's identity. All probes share one TLS context, which costs more to make than a handshake. */
function unverifiedTls(): { secureContext: SecureContext; rejectUnauthorized: false } {
  secureContext ??= createSecureContext({ ca: [] });
  return { secureContext, rejectUnauthorized: false };
}

/** A new connection for each request. */
function connectionOptions(url: URL, host: string, port: number): RequestOptions {
  if (url.protocol !== 'https:') return { createConnection: () => connect(port, host) };
  httpsAgent ??= new HttpsAgent({ ...unverifiedTls(), maxCachedSessions: 0 });
  return { agent: httpsAgent };
}

function getError(url: URL, error: Error): Error {
  const { host, port } = targetOf(url);
  return new Error(`Get "${url.href}": ${dialError(error, hostPort(host, port))}`, { cause: error });
}

async function getH2c(url: URL, headers: OutgoingHttpHeaders, timeoutMs: number): Promise<HttpAnswer> {
  const { getHttp2 } = await import('./http2-get.ts');
  return getHttp2(url, headers, timeoutMs).catch((error: Error) => Promise.reject(getError(url, error)));
}

function get(url: URL, headers: OutgoingHttpHeaders, timeoutMs: number): Promise<HttpAnswer> {
  return new Promise((resolve, reject) => {
    if (!/^https?:$/.test(url.protocol)) throw new Error(`Get "${url.href}": unsupported protocol scheme`);
    const { protocol, ...target } = targetOf(url);
    const { host, port } = target;
    const options: RequestOptions = {
      ...target,
      headers,
      defaultPort: url.protocol === 'https:' ? 443 : 80,
      ...connectionOptions(url, host, port),
    };
    const request = openRequest(protocol, options).on('response', (response) => {
      let body = '';
      response.setEncoding('utf8');
      const done = (): void => {
        cancelTimeout();
        resolve({
          status: response.statusCode ?? 0,
          body: body.slice(0, maxOutputBytes),
          location: response.headers.location,
        });
      };
      response.on('data', (chunk: string) => {
        body += chunk;
        if (body.length <= maxOutputBytes) return;
        done();
        request.destroy();
      });
      response.on('end', done);
      response.on('error', reject);
    });
    const cancelTimeout = runningTimeout(timeoutMs, () => request.destroy(timeoutError()));
    request.on('error', (error: NodeJS.ErrnoException) => {
      cancelTimeout();
      reject(getError(url, error));
    });
    request.end();
  });
}

/** A name that is given twice is sent twice. An empty value removes a default header. */
function requestHeaders({ httpHeaders = [] }: HTTPGetAction, userAgent: string): OutgoingHttpHeaders {
  const defaults = { 'User-Agent': userAgent, Accept: '*/*', Connection: 'close' };
  const headers = new Map<string, [string, string | string[]]>();
  for (const { name, value } of httpHeaders) {
    const key = name.toLowerCase();
    const earlier = headers.get(key)?.[1];
    headers.set(key, [name, earlier === undefined ? value : key === 'host' ? earlier : [earlier, value].flat()]);
  }
  if (headers.get('host')?.[1] === '') headers.delete('host');
  for (const [name, value] of Object.entries(defaults)) {
    const key = name.toLowerCase();
    if (!headers.has(key)) headers.set(key, [name, value]);
    else if (headers.get(key)?.[1] === '') headers.delete(key);
  }
  return Object.fromEntries(headers.values());
}

/** GETs what the action names, following redirects on the same host. Rejects when there is no answer in time. */
export async function httpGet(
  action: HTTPGetAction,
  container: Container,
  podIp: string,
  timeoutMs: number,
  userAgent = 'kube-probe/1.38',
): Promise<HttpAnswer> {
  let url = httpGetUrl(action, container, podIp);
  const headers = requestHeaders(action, userAgent);
  for (let hops = 0; ; hops++) {
    const isH2c = action.protocol === 'HTTP2' && url.protocol === 'http:';
    const answer = await (isH2c ? getH2c : get)(url, headers, timeoutMs);
    if (answer.status < 300 || answer.status >= 400 || answer.location === undefined) return answer;
    const next = new URL(answer.location, url);
    if (next.hostname !== url.hostname) return answer;
    if (hops === maxRedirects) throw new Error(`Get "${next.href}": stopped after ${maxRedirects} redirects`);
    url = next;
  }
}

export async function probeHttp(action: HTTPGetAction, container: Container, podIp: string, timeoutMs: number) {
  try {
    const { status, body } = await httpGet(action, container, podIp, timeoutMs);
    if (status >= 200 && status < 300) return success(body);
    // A probe that names a host may ask the node's loopback address, whose answers are not for the pod's user.
    if (status >= 300 && status < 400)
      return { ...success(body), warning: `Probe terminated redirects, Response body: ${action.host ? '' : body}` };
    return failure(`HTTP probe failed with statuscode: ${status}`, { kind: 'status', code: status });
  } catch (error) {
    return failure(errorMessage(error), failureOf(error));
  }
}

export function probeTcp(host: string, port: number, timeoutMs: number): Promise<Finding> {
  return new Promise((resolve) => {
    const address = hostPort(host, port);
    const socket = connect({ host, port });
    const finish = (finding: Finding): void => {
      cancelTimeout();
      socket.destroy();
      resolve(finding);
    };
    const cancelTimeout = runningTimeout(timeoutMs, () =>
      finish(failure(`dial tcp ${address}: i/o timeout`, { kind: 'timeout' })),
    );
    socket.on('connect', () => finish(success()));
    socket.on('error', (error: NodeJS.ErrnoException) => finish(failure(dialError(error, address), failureOf(error))));
  });
}

export async function probeExec(
  runtime: ContainerRuntime,
  containerId: string,
  command: readonly string[],
  timeoutSeconds: number,
): Promise<Finding> {
  try {
    const { exitCode, stdout, stderr } = await runtime.execSync(containerId, command, timeoutSeconds);
    const output = outputOf({ stdout, stderr });
    return exitCode === 0 ? success(output) : failure(output, { kind: 'exit', code: exitCode });
  } catch (error) {
    if (isRuntimeError(error, 'DeadlineExceeded'))
      return failure(`command timed out: "${command.join(' ')}" timed out after ${timeoutSeconds}s`, {
        kind: 'timeout',
      });
    return { outcome: 'unknown', output: errorMessage(error), failure: { kind: 'not-run' } };
  }
}

const servingStatus = ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN'];
const healthCheck = '/grpc.health.v1.Health/Check';

/** grpc.health.v1.Health/Check; its two messages have one field each. */
export async function probeGrpc(
  { port, service, mode }: GRPCAction,
  host: string,
  timeoutMs: number,
): Promise<Finding> {
  const address = hostPort(host, port);
  const request = service ? new BinaryWriter().uint32(0x0a).string(service).finish() : Buffer.alloc(0);
  const url = `${mode === 'TLS' ? 'https' : 'http'}://${address}`;
  const session = new GrpcSession({ url, tls: unverifiedTls, isThirdParty: true, maxResponseBytes: maxOutputBytes });
  try {
    const response = await session.call(healthCheck, request, timeoutMs);
    const status = response[0] === 0x08 ? (response[1] ?? 0) : 0;
    if (status === 1) return success('service healthy');
    return failure(`service unhealthy (responded with "${servingStatus[status] ?? status}")`, { kind: 'not-serving' });
  } catch (error) {
    if (!(error instanceof GrpcError)) throw error;
    if (!session.hasConnected)
      return failure(`timeout: failed to connect service "${address}" within ${timeoutMs / 1000}s: ${error.message}`, {
        kind: error.status === grpcStatus.deadlineExceeded ? 'timeout' : 'refused',
      });
    if (error.status === grpcStatus.unimplemented)
      return failure(
        `error: this server does not implement the grpc health protocol (grpc.health.v1.Health): ${error.message}`,
        { kind: 'not-serving' },
      );
    return failure(`error: health rpc failed: rpc error: code = ${error.status} desc = ${error.message}`, {
      kind: error.status === grpcStatus.deadlineExceeded ? 'timeout' : 'not-serving',
    });
  } finally {
    session.close();
  }
}
