import { isIP } from 'node:net';
import { type ChannelCredentials, type ClientOptions, credentials } from '@grpc/grpc-js';
import type { KubeconfigContext } from '../../daemon/client/kubeconfig.ts';
import { hostOf, hostPort } from '../../daemon/lib/host-port.ts';
import { controlChannel } from '../../daemon/transport/grpc/channel-options.ts';
import { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { type FoundKubeconfig, findKubeconfig, type KubeconfigFlags } from './find-kubeconfig.ts';
import { proxyRoute, type Route } from './proxy-route.ts';

export interface ConnectionFlags extends KubeconfigFlags {
  readonly server?: string;
}

const defaultControlPort = 6440;

const kubeconfigs = new WeakMap<ConnectionFlags, FoundKubeconfig>();

/** Read once for a command line: the file may be a pipe, and its current context may be switched meanwhile. */
export function kubeconfigOf(flags: ConnectionFlags): FoundKubeconfig {
  const found = kubeconfigs.get(flags) ?? findKubeconfig(flags);
  kubeconfigs.set(flags, found);
  return found;
}

/** The same server's port at another host: every server of a cluster takes the same certificate. */
export function atHost(flags: ConnectionFlags, host: string): ConnectionFlags {
  const port = /:(\d+)$/.exec(flags.server ?? '')?.[1] ?? defaultControlPort;
  const moved = { ...flags, server: `${host}:${port}` };
  kubeconfigs.set(moved, kubeconfigOf(flags));
  return moved;
}

const at = (server: string): string => (server.includes(':') ? server : `${server}:${defaultControlPort}`);

/**
 * The first of a cluster's hosts that can be reached, as a gRPC target: addresses of one family are tried in order. Those of each
 * server go first: an address that the servers share moves with the lead, and what changes the lead could not answer.
 */
export function anyOf({
  server,
  servers = [],
  controlPort = defaultControlPort,
}: Pick<KubeconfigContext, 'server' | 'servers' | 'controlPort'>): string {
  const named = hostOf(server);
  const family = isIP(named);
  if (family === 0) return hostPort(named, controlPort);
  const same = [...new Set([...servers.map(hostOf), named])].filter((host) => isIP(host) === family);
  return `ipv${family}:${same.map((host) => hostPort(host, controlPort)).join(',')}`;
}

function routeOf(context: KubeconfigContext, target?: string): Route | undefined {
  const { server, servers = [], controlPort = defaultControlPort } = context;
  return proxyRoute(target ?? hostPort(hostOf(server), controlPort), [server, ...servers].map(hostOf));
}

/** The Kubernetes API on the hosts that `connect` tries, in that order. None with `--server` or a proxy, which may be the only way there. */
export function directApiServers(flags: ConnectionFlags): {
  urls: string[];
  tls: Pick<KubeconfigContext, 'ca' | 'cert' | 'key'>;
} {
  const { context } = kubeconfigOf(flags);
  const { server, servers = [] } = context;
  if (flags.server !== undefined || routeOf(context) !== undefined) return { urls: [], tls: context };
  return { urls: isIP(hostOf(server)) === 0 ? [server] : [...new Set([...servers, server])], tls: context };
}

/** One of the services of the control API. */
type ClientClass<C> = new (target: string, credentials: ChannelCredentials, options: ClientOptions) => C;

/**
 * A client of the control API with the certificate of a kubeconfig. The server is `--server`, else the kubeconfig's host
 * at the control API's port, or another server that it names when that one cannot be reached. Throws an Error that says what is missing.
 */
export function connect<C>(flags: ConnectionFlags, client: ClientClass<C>): C;
export function connect(flags: ConnectionFlags): ControlClient;
export function connect(flags: ConnectionFlags, client: ClientClass<unknown> = ControlClient): unknown {
  const { path, context } = kubeconfigOf(flags);
  if (context.cert === undefined || context.key === undefined)
    throw new Error(`${path}: the user has no client certificate, which the control API asks for`);
  const channel = credentials.createSsl(Buffer.from(context.ca), Buffer.from(context.key), Buffer.from(context.cert));
  const target = flags.server === undefined ? anyOf(context) : at(flags.server);
  const route = routeOf(context, flags.server === undefined ? undefined : target);
  return new client(route?.target ?? target, channel, {
    ...controlChannel,
    ...route?.options,
    // A list is one message, and the default of 4 MiB is that of a few thousand pods.
    'grpc.max_receive_message_length': -1,
    // The default of two minutes would keep a long-running command away from a server that is back.
    'grpc.max_reconnect_backoff_ms': 3000,
  });
}
