import http from 'node:http';
import { warnOnStderr } from '../../daemon/config/repeated-flags.ts';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { hostPort } from '../../daemon/lib/host-port.ts';
import { type HttpProxy, originOf, parseProxy, proxyFor } from '../../daemon/transport/http/proxy-environment.ts';
import type { FoundKubeconfig } from './find-kubeconfig.ts';
import { KubeconfigFields } from './kubeconfig-fields.ts';
import { isOwnAddress } from './this-host.ts';

export interface Route {
  /** The address that grpc-js connects to. */
  readonly target: string;
  readonly settings: Readonly<Record<string, string>>;
  readonly proxy: HttpProxy;
}

const warnedOf = new WeakSet<FoundKubeconfig['entries']>();

/** Returns the cluster's `proxy-url`. As for kubectl, it overrides HTTPS_PROXY and NO_PROXY. */
export function proxyOfKubeconfig({ entries }: FoundKubeconfig): HttpProxy | undefined {
  const cluster = KubeconfigFields.of(entries.cluster);
  const url = cluster.text('proxy-url');
  if (url === undefined) return undefined;
  if (/^http:\/\//i.test(url)) return parseProxy('proxy-url', url);

  // As with such a proxy in HTTPS_PROXY, the server may also be reachable without it.
  if (!warnedOf.has(entries))
    warnOnStderr(cluster.invalid('proxy-url', 'is not used, because balsactl supports only http:// proxies').message);
  warnedOf.add(entries);
  return undefined;
}

export function routeThrough(proxy: HttpProxy, server: string): Route {
  // grpc-js sends its CONNECT with this agent, which under NODE_USE_ENV_PROXY would proxy it a second time.
  http.globalAgent = new http.Agent();
  const login: Route['settings'] =
    proxy.credentials === undefined ? {} : { 'grpc.http_connect_creds': proxy.credentials };
  return {
    target: `dns:${hostPort(proxy.host, proxy.port)}`,
    settings: { 'grpc.http_connect_target': `dns:${server}`, ...login },
    proxy,
  };
}

/**
 * Returns the route to `server` (`host:port`) through HTTPS_PROXY, or undefined for a direct connection. The rules are kubectl's,
 * except that a host that is itself one of `clusterHosts` uses no proxy.
 */
export function proxyRoute(server: string, clusterHosts: readonly string[], env = process.env): Route | undefined {
  if (!URL.canParse(`https://${server}`)) return undefined;
  try {
    const proxy = proxyFor(originOf(new URL(`https://${server}`)), {
      ...env,
      // gRPC's own variables take precedence.
      HTTPS_PROXY: env['grpc_proxy'] || env['HTTPS_PROXY'],
      NO_PROXY: env['no_grpc_proxy'] || env['NO_PROXY'],
    });
    if (proxy === undefined || clusterHosts.some(isOwnAddress)) return undefined;
    if (proxy.protocol !== 'http') throw new Error('balsactl needs an http:// proxy in HTTPS_PROXY');
    return routeThrough(proxy, server);
  } catch (error) {
    process.stderr.write(`Warning: connecting to ${server} without a proxy: ${errorMessage(error)}\n`);
    return undefined;
  }
}
