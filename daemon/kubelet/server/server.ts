import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { Duplex } from 'node:stream';
import type { SecureContextOptions } from 'node:tls';
import type { Identity } from '../../apimachinery/identity.ts';
import { isRuntimeError } from '../../host/runtime-error.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { healthcheckMetrics } from '../../lib/metrics/healthchecks.ts';
import { readRecentLines } from '../../lib/recent-log-lines.ts';
import { tcpKeepalive } from '../../lib/tcp-keepalive.ts';
import { guardListeners, inBackground } from '../../lib/uncaught-errors.ts';
import { maxHttp1HeaderBytes } from '../../transport/header-limit.ts';
import { flushHeaders } from '../../transport/http/flush-headers.ts';
import { countRequest, limitConnections } from '../../transport/http/server-limits.ts';
import { serverKeepAliveMs } from '../../transport/http/stale-connection.ts';
import { followRenewals, type Renewals } from '../../transport/tls/renewals.ts';
import { publicTlsOptions, type TlsVersion } from '../../transport/tls/versions.ts';
import { trackSockets } from '../../transport/track-sockets.ts';
import { boundHeaders } from '../../transport/unfinished-requests.ts';
import { volumeJobsPath } from '../../volumes/operations/rules/job.ts';
import type { KubeletContext } from '../context.ts';
import { requireLog } from '../logs/log-files.ts';
import { usageRecorder } from '../node/usage-history.ts';
import type { PodWorkers } from '../pods/pod-workers.ts';
import { AccessControl, isSession, urlOf } from './access.ts';
import { cadvisorMetrics } from './cadvisor-metrics.ts';
import { mayStillWrite, parseLogOptions, readContainerLog } from './container-logs.ts';
import { DirectorySizes } from './directory-sizes.ts';
import { HttpError } from './http-error.ts';
import { handleImageSource, handleImages } from './images.ts';
import { kubeletMetrics, probeMetrics, resourceMetrics } from './metrics.ts';
import { podCredentials } from './pod-credentials.ts';
import { findPod, loggedContainer } from './pod-lookup.ts';
import { followSession } from './sessions.ts';
import { statsSummary, UsageRates } from './stats.ts';
import { serveStream } from './streaming.ts';
import { sendSystemLog } from './system-logs.ts';
import type { VolumeJobsRoute } from './volume-jobs-route.ts';
import { directoryStats } from './volume-stats.ts';

const systemLogs = '/var/log';
const metricsType = 'text/plain; version=0.0.4; charset=utf-8';

export interface ServingOptions {
  readonly host: string;
  /** 0 takes any that is free. */
  readonly port: number;
  /** PEM. */
  readonly cert: string;
  readonly key: string;
  /** CA of the certificates that clients may present; PEM. */
  readonly clientCa: string;
  /** When the three above have other values. */
  readonly renewals?: Renewals;
  /** Default: TLS 1.2. */
  readonly tlsMinVersion?: TlsVersion;
}

export interface KubeletServer {
  readonly port: number;
  stop(): Promise<void>;
}

/** The node's own routes, by the first segment of their path. Each checks that the administrator calls. */
export type AdministratorRoutes = Readonly<
  Record<string, (request: IncomingMessage, response: ServerResponse, caller: Identity) => Promise<void>>
>;

interface ServerOptions {
  readonly context: KubeletContext;
  readonly workers: PodWorkers;
  readonly serving: ServingOptions;
  readonly administratorRoutes?: AdministratorRoutes | undefined;
  readonly volumeJobs?: VolumeJobsRoute;
  readonly nodeName: string;
  readonly logger: Logger;
}

type Handler = (url: URL, request: IncomingMessage, response: ServerResponse, caller: Identity) => Promise<void>;

function send(response: ServerResponse, type: string, body: string): void {
  response.writeHead(200, { 'Content-Type': type }).end(body);
}

const sendJson = (response: ServerResponse, body: unknown): void =>
  send(response, 'application/json', JSON.stringify(body));

async function sendLogs({ context, workers }: ServerOptions, url: URL, response: ServerResponse): Promise<void> {
  const [, , namespace = '', name = '', container = ''] = url.pathname.split('/').map(decodeURIComponent);
  const pod = findPod(workers, namespace, name);
  const previous = ['true', '1'].includes(url.searchParams.get('previous') ?? '');
  let options: ReturnType<typeof parseLogOptions>;
  try {
    options = parseLogOptions(url.searchParams);
  } catch (error) {
    throw new HttpError(400, errorMessage(error));
  }
  const id = loggedContainer(context, pod, container, previous);
  const { logPath } = await context.runtime.containerStatus(id);
  await requireLog(logPath).catch((error: NodeJS.ErrnoException) => {
    const advice = context.runtimeName === 'docker' ? "; Docker's log-driver must be json-file" : '';
    if (error.code === 'ENOENT')
      throw new HttpError(400, `failed to try resolving symlinks in path "${logPath}": ${error.message}${advice}`);
    throw error;
  });
  if (response.destroyed) return;
  const gone = new AbortController();
  response.on('close', () => gone.abort());
  // The headers must not wait for the first line: the API server ends a request whose response has not begun in time.
  flushHeaders(response.writeHead(200, { 'Content-Type': 'text/plain', 'Transfer-Encoding': 'chunked' }));
  for await (const chunk of readContainerLog(logPath, options, () => mayStillWrite(context.runtime, id), gone.signal))
    if (!response.write(chunk)) await drained(response);
  response.end();
}

async function sendDaemonLogs({ searchParams }: URL, response: ServerResponse): Promise<void> {
  const request = {
    follow: searchParams.get('follow') === 'true',
    tailLines: Number(searchParams.get('tailLines')) || 0,
  };
  const gone = new AbortController();
  response.on('close', () => gone.abort());
  flushHeaders(response.writeHead(200, { 'Content-Type': 'text/plain; charset=utf-8' }));
  for await (const lines of readRecentLines(request, gone.signal)) if (!response.write(lines)) await drained(response);
  response.end();
}

function routes(options: ServerOptions): Readonly<Record<string, Handler>> {
  const { context, workers, nodeName, administratorRoutes, volumeJobs } = options;
  const rates = new UsageRates();
  const directories = new DirectorySizes(options.logger);
  const refreshCredentials = podCredentials(context, workers);
  const ok: Handler = async (_, __, response) => send(response, 'text/plain; charset=utf-8', 'ok');
  const podList: Handler = async (_, __, response) => {
    const items = workers.pods.map((pod) => {
      const status = context.status.current(pod.metadata?.uid ?? '');
      return status === undefined ? pod : { ...pod, status: { ...pod.status, ...status } };
    });
    sendJson(response, { kind: 'PodList', apiVersion: 'v1', metadata: {}, items });
  };
  const metricsOf: Readonly<Record<string, () => Promise<string>>> = {
    '/metrics': () => kubeletMetrics(context, nodeName),
    '/metrics/cadvisor': () => cadvisorMetrics(context),
    '/metrics/probes': () => probeMetrics(context),
    '/metrics/resource': () => resourceMetrics(context),
    '/metrics/slis': async () => healthcheckMetrics([{ name: 'ping', type: 'healthz', isHealthy: true }]),
  };
  return {
    healthz: ok,
    pods: podList,
    runningpods: podList,
    containerLogs: (url, _, response) => sendLogs(options, url, response),
    logs: async (url, _, response) => {
      if (context.simulation !== undefined) throw new HttpError(404, 'a simulated node has no system logs');
      await sendSystemLog(systemLogs, url, response);
    },
    'daemon-logs': (url, _, response) => sendDaemonLogs(url, response),
    stats: async (url, _, response) => {
      if (url.pathname === '/stats/history') return sendJson(response, usageRecorder.history);
      if (url.pathname === '/stats/volumes') return sendJson(response, await directoryStats(context));
      const isBrief = url.searchParams.get('only_cpu_and_memory') === 'true';
      sendJson(response, await statsSummary(context, nodeName, rates, isBrief ? undefined : directories));
    },
    metrics: async (url, _, response) => {
      const write = metricsOf[url.pathname.replace(/\/$/, '')];
      if (write === undefined) throw new HttpError(404, '404 page not found');
      send(response, metricsType, await write());
    },
    images: (url, request, response) => handleImages(context.importedImages, url, request, response),
    'image-source': (url, _, response) => handleImageSource(context.nodeImages, url, response),
    'pod-credentials': async (url, request, response) => {
      if (request.method !== 'POST') throw new HttpError(405, 'Method Not Allowed');
      sendJson(response, await refreshCredentials(url.searchParams));
    },
    ...Object.fromEntries(
      Object.entries(administratorRoutes ?? {}).map(([name, route]): [string, Handler] => [
        name,
        (_, ...call) => route(...call),
      ]),
    ),
    ...(volumeJobs && {
      'volume-jobs': async (_, request, response, caller) =>
        sendJson(response, await volumeJobs.handle(request, caller)),
    }),
    configz: async (_, __, response) => sendJson(response, { kubeletconfig: kubeletConfiguration(context) }),
    exec: upgradeRequired,
    attach: upgradeRequired,
    portForward: upgradeRequired,
  };
}

/** The response of `/configz`: the fields of KubeletConfiguration (kubelet.config.k8s.io/v1beta1) that are true here. */
const kubeletConfiguration = ({ paths, clusterDns, cgroups, allocatable, settings }: KubeletContext): object => ({
  kind: 'KubeletConfiguration',
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  cgroupDriver: cgroups.systemd ? 'systemd' : 'cgroupfs',
  clusterDNS: clusterDns.servers,
  clusterDomain: clusterDns.domain,
  maxPods: Number(allocatable()['pods']),
  podLogsDir: paths.podLogs,
  // Balsa has none of these managers. Add-ons such as node-feature-discovery read the policies, and apply no default.
  cpuManagerPolicy: 'none',
  memoryManagerPolicy: 'None',
  topologyManagerPolicy: 'none',
  topologyManagerScope: 'container',
  ...settings.configz,
});

const upgradeRequired: Handler = async () => {
  throw new HttpError(400, 'Upgrade request required');
};

const onlyForGet: readonly string[] = ['pods', 'runningpods', 'containerLogs', 'logs'];

function asHttpError(error: unknown): HttpError {
  if (error instanceof HttpError) return error;
  if (isRuntimeError(error, 'NotFound')) return new HttpError(404, error.details);
  return new HttpError(500, errorMessage(error));
}

/** Ends a response whose reader was revoked. A text says why in its last line, and no response looks complete. */
function cutResponse(response: ServerResponse, reason: Error): void {
  if (response.headersSent && response.chunkedEncoding && !response.writableEnded)
    response.write(`\nerror: ${reason.message}\n`);
  setImmediate(() => response.destroy());
}

/** Serves the kubelet's HTTPS API. Rejects when it cannot listen. */
export async function startKubeletServer(options: ServerOptions): Promise<KubeletServer> {
  const { context, workers, serving, nodeName, logger } = options;
  const access = new AccessControl(context.client, nodeName);
  const table = routes(options);

  const handle = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    try {
      const caller = await access.check(request);
      const url = urlOf(request);
      const first = url.pathname.split('/')[1] ?? '';
      const handler = Object.hasOwn(table, first) ? table[first] : undefined;
      if (handler === undefined) throw new HttpError(404, '404 page not found');
      if (request.method !== 'GET' && onlyForGet.includes(first)) {
        response.setHeader('Allow', 'GET');
        throw new HttpError(405, 'Method Not Allowed');
      }
      if (isSession(request)) {
        const revoked = followSession(access, request, response, logger);
        revoked.addEventListener('abort', () => cutResponse(response, revoked.reason));
      }
      await handler(url, request, response, caller);
    } catch (error) {
      const { code, message } = asHttpError(error);
      if (code >= 500) logger.warn({ err: error, path: request.url }, 'request to the kubelet failed');
      if (response.headersSent) response.destroy();
      else response.writeHead(code, { 'Content-Type': 'text/plain; charset=utf-8' }).end(message);
    }
  };

  const upgrade = async (request: IncomingMessage, socket: Duplex, head: Buffer): Promise<void> => {
    socket.on('error', () => socket.destroy());
    try {
      const caller = await access.check(request);
      const url = urlOf(request);
      if (url.pathname === volumeJobsPath && options.volumeJobs !== undefined)
        return await options.volumeJobs.upgrade(request, socket, caller);
      if (!/^\/(exec|attach|portForward)\//.test(url.pathname)) throw new HttpError(404, '404 page not found');
      await serveStream(context, workers, request, head, followSession(access, request, socket, logger));
    } catch (error) {
      const { code, message } = asHttpError(error);
      if (socket.destroyed) return;
      socket.end(
        `HTTP/1.1 ${code} ${code === 404 ? 'Not Found' : 'Error'}\r\nContent-Type: text/plain; charset=utf-8\r\n` +
          `Content-Length: ${Buffer.byteLength(message)}\r\nConnection: close\r\n\r\n${message}`,
      );
    }
  };

  const tlsContext = (): SecureContextOptions => ({
    cert: serving.cert,
    key: serving.key,
    ca: serving.clientCa,
    ...publicTlsOptions(serving.tlsMinVersion),
  });
  const server = guardListeners(
    logger,
    createServer(
      // Clients without a certificate may still show a token; `AccessControl` decides.
      {
        ...tlsContext(),
        ...tcpKeepalive,
        requestCert: true,
        rejectUnauthorized: false,
        maxHeaderSize: maxHttp1HeaderBytes,
      },
      (request, response) => inBackground(logger, handle(request, response)),
    ),
  );
  followRenewals(server, serving.renewals, () => {
    // A rotation may have ended the tokens that were accepted.
    access.clearCache();
    return tlsContext();
  });
  server.on('upgrade', (request, socket, head) => inBackground(logger, upgrade(request, socket, head)));
  server.on('upgrade', (request) => countRequest(request));
  limitConnections(server);
  server.requestTimeout = 0;
  server.keepAliveTimeout = serverKeepAliveMs;
  server.on('secureConnection', boundHeaders(server));
  server.on('secureConnection', (socket) => guardListeners(logger, socket));
  const destroySockets = trackSockets(server);
  await once(server.listen(serving.port, serving.host), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    stop: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        destroySockets();
      }),
  };
}

/** Leaves no listener behind: a followed log waits for its reader any number of times. */
function drained(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    if (response.destroyed) return resolve();
    const done = (): void => {
      response.off('drain', done).off('close', done);
      resolve();
    };
    response.on('drain', done).on('close', done);
  });
}
