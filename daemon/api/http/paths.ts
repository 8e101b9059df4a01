import { builtInGroups } from '../../apimachinery/codec/schema.ts';
import { healthcheckMetrics } from '../../lib/metrics/healthchecks.ts';
import { apiMetricsText, metrics } from '../../lib/metrics/metrics.ts';
import type { ServiceAccountTokens } from '../authentication/service-account-token.ts';
import type { Discovery } from '../discovery/discovery.ts';
import { versionInfo } from '../discovery/version.ts';
import type { PathContext, PathHandler } from '../filters/handler-chain.ts';
import { isTrue } from '../filters/request-info.ts';
import { dumps } from '../flowcontrol/dumps.ts';
import type { PriorityAndFairness } from '../flowcontrol/priority-and-fairness.ts';
import { methodNotAllowed, noSuchPath, noSuchResource } from '../status-errors.ts';
import type { Exchange } from './exchange.ts';
import type { HealthChecks } from './health.ts';
import { checkRoute, negotiate, parseAccept, routeTypes } from './negotiate.ts';
import { integerParameter } from './options.ts';
import { cpuProfile } from './profile.ts';
import { commonHeaders, sendBytes, sendShared, sendText, sendValue, wantsPretty } from './response.ts';

export interface PathServices {
  readonly discovery: Discovery;
  readonly health: HealthChecks;
  readonly tokens: ServiceAccountTokens;
  readonly serverAddress: string;
  readonly openApi?: PathHandler;
  readonly fairness: PriorityAndFairness;
  readonly hasProfiling: boolean;
}

const profilePath = '/debug/pprof/profile';

type Handler = (context: PathContext) => void | Promise<void>;

/** The paths that are not resources. */
export function createPathHandler(services: PathServices): PathHandler {
  const { discovery, health, tokens } = services;
  const exact = new Map<string, Handler>([
    [
      '/version',
      ({ exchange }) => {
        checkRoute(exchange.headers.accept, routeTypes.json);
        plainJson(exchange, versionInfo);
      },
    ],
    ['/api', (context) => discoveryRoot(services, context, true)],
    ['/apis', (context) => discoveryRoot(services, context, false)],
    ['/', ({ exchange }) => plainJson(exchange, { paths: rootPaths(services) })],
    ['/metrics', metricsText],
    [
      '/metrics/slis',
      ({ exchange }) =>
        sendBytes(exchange, 200, commonHeaders(exchange), metrics.contentType, healthcheckMetrics(health.results())),
    ],
    [
      profilePath,
      async ({ exchange, info }) => {
        exchange.isLongRunning = true;
        const profile = await cpuProfile(integerParameter(info.query, 'seconds'));
        const headers = commonHeaders(exchange);
        headers['Content-Disposition'] = 'attachment; filename="balsad.cpuprofile"';
        sendBytes(exchange, 200, headers, 'application/json', profile);
      },
    ],
    ['/.well-known/openid-configuration', (context) => openIdConfiguration(services, context)],
    ...Object.entries(dumps).map(([name, dump]): [string, Handler] => [
      `/debug/api_priority_and_fairness/${name}`,
      ({ exchange, info }) =>
        sendText(exchange, 200, dump(services.fairness.levels, isTrue(info.query.get('includeRequestDetails')))),
    ]),
    [
      '/openid/v1/jwks',
      async ({ exchange }) => {
        const headers = commonHeaders(exchange);
        headers['Cache-Control'] = 'public, max-age=3600';
        sendBytes(exchange, 200, headers, 'application/jwk-set+json', JSON.stringify(await tokens.jwks()));
      },
    ],
  ]);
  if (!services.hasProfiling) exact.delete(profilePath);

  return async (context) => {
    const { exchange, info } = context;
    const path = info.path.length > 1 && info.path.endsWith('/') ? info.path.slice(0, -1) : info.path;
    if (path.startsWith('/openapi/') && services.openApi !== undefined && (await services.openApi(context)))
      return true;
    const health = healthHandler(services.health, path);
    const handler = exact.get(path) ?? health ?? groupHandler(discovery, path);
    if (handler === undefined) {
      // The server knows the versions of its own groups. Any other path is not found.
      const [, root, group = ''] = path.split('/');
      if (root === 'api' || (root === 'apis' && group !== '' && builtInGroups.has(group))) throw noSuchResource();
      throw noSuchPath();
    }
    if (exchange.method !== 'GET' && exchange.method !== 'HEAD') throw methodNotAllowed();
    await handler(context);
    return true;
  };
}

function rootPaths({ discovery, health, hasProfiling }: PathServices): string[] {
  return [
    '/.well-known/openid-configuration',
    ...discovery.paths(),
    ...Object.keys(dumps).map((name) => `/debug/api_priority_and_fairness/${name}`),
    ...(hasProfiling ? [profilePath] : []),
    ...health.paths(),
    '/metrics',
    '/metrics/slis',
    '/openapi/v2',
    '/openapi/v3',
    '/openapi/v3/',
    '/openid/v1/jwks',
    '/version',
  ].sort();
}

function discoveryRoot(services: PathServices, { exchange, info }: PathContext, core: boolean): void {
  const { discovery } = services;
  const aggregated = aggregatedVersion(exchange.headers.accept);
  if (aggregated !== undefined) {
    const { text, tag } = discovery.aggregated(core, aggregated);
    const headers = { ...commonHeaders(exchange), ETag: tag, Vary: 'Accept', 'Cache-Control': 'public' };
    // Clients keep the document and ask whether it still holds.
    if (exchange.headers['if-none-match'] === tag) exchange.respond(304, headers, '');
    else {
      const contentType = `application/json;g=apidiscovery.k8s.io;v=${aggregated};as=APIGroupDiscoveryList`;
      sendBytes(exchange, 200, headers, contentType, text);
    }
    return;
  }
  json(exchange, info.query, core ? discovery.coreVersions(services.serverAddress) : discovery.groupList(), {
    Vary: 'Accept',
  });
}

async function openIdConfiguration(services: PathServices, { exchange }: PathContext): Promise<void> {
  const headers = commonHeaders(exchange);
  headers['Cache-Control'] = 'public, max-age=3600';
  const body = await services.tokens.configuration(`https://${services.serverAddress}/openid/v1/jwks`);
  sendBytes(exchange, 200, headers, 'application/json', JSON.stringify(body));
}

function groupHandler(discovery: Discovery, path: string): Handler | undefined {
  const parts = path.split('/');
  let document: object | undefined;
  if (parts[1] === 'api' && parts.length === 3) document = discovery.resources('', parts[2]!);
  else if (parts[1] === 'apis' && parts.length === 3) document = discovery.group(parts[2]!);
  else if (parts[1] === 'apis' && parts.length === 4) document = discovery.resources(parts[2]!, parts[3]!);
  if (document === undefined) return undefined;
  const found = document;
  return ({ exchange, info }) => json(exchange, info.query, found);
}

/** Sends a value that is not an API object as readable JSON, whatever the Accept header says. */
function plainJson(exchange: Exchange, value: object): void {
  sendBytes(exchange, 200, commonHeaders(exchange), 'application/json', JSON.stringify(value, null, 2));
}

function json(exchange: Exchange, query: URLSearchParams, value: unknown, extra: Record<string, string> = {}): void {
  const { format } = negotiate(exchange.headers.accept, true);
  sendValue(exchange, 200, { ...commonHeaders(exchange), ...extra }, value, {
    format,
    pretty: wantsPretty(exchange, query),
  });
}

/** Which aggregated discovery document the client prefers to the legacy one, if any. */
function aggregatedVersion(accept: string | undefined): 'v2' | 'v2beta1' | undefined {
  if (accept === undefined || !accept.includes('apidiscovery.k8s.io')) return undefined;
  for (const { type, parameters } of parseAccept(accept)) {
    if (type !== 'application/json') continue;
    if (parameters.get('g') !== 'apidiscovery.k8s.io') return undefined;
    const version = parameters.get('v');
    if (parameters.get('as') === 'APIGroupDiscoveryList' && (version === 'v2' || version === 'v2beta1')) return version;
  }
  return undefined;
}

async function metricsText({ exchange }: PathContext): Promise<void> {
  await sendShared(exchange, commonHeaders(exchange), metrics.contentType, Buffer.from(await apiMetricsText()));
}

function healthHandler(health: HealthChecks, path: string): Handler | undefined {
  const parts = path.split('/');
  const endpoint = parts[1] ?? '';
  if (!health.has(endpoint)) return undefined;
  const check = parts.slice(2).join('/');
  if (check !== '' && !health.hasCheck(endpoint, check)) return undefined;
  return ({ exchange, info, identity }) => {
    const result = health.run(endpoint, {
      check,
      // Anyone may ask `/readyz`; the path of one check needs a permission.
      showReasons: check !== '' || identity.groups.includes('system:masters'),
      verbose: info.query.has('verbose'),
      exclude: info.query.getAll('exclude').flatMap((names) => names.split(',')),
    });
    sendText(exchange, result.healthy ? 200 : 500, result.text);
  };
}
