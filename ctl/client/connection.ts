import { isIP } from 'node:net';
import {
  Channel,
  type ChannelCredentials,
  type Client,
  type ClientOptions,
  credentials,
  logVerbosity,
  setLogVerbosity,
} from '@grpc/grpc-js';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { hostOf, hostPort, unbracketHost } from '../../daemon/lib/host-port.ts';
import { anyOf } from '../../daemon/transport/grpc/any-address.ts';
import { type ControlAccess, controlAccess } from '../../daemon/transport/grpc/control-access.ts';
import type { KeyPair } from '../../daemon/transport/tls/certificate.ts';
import { ControlClient } from '../../proto/generated/balsa/control/v1/control.ts';
import { type Address, addressesOfContext, addressesOfFlag, apiAddressOf } from './addresses.ts';
import { credentialsOf } from './credentials/user-credentials.ts';
import { newKubeconfigAdvice } from './explain-connection.ts';
import { explainingFailures } from './failure-interceptor.ts';
import { describeKubeconfig, type FoundKubeconfig, findKubeconfig, type KubeconfigFlags } from './find-kubeconfig.ts';
import { pemProblem } from './kubeconfig-problems.ts';
import { proxyOfKubeconfig, proxyRoute, type Route, routeThrough } from './proxy-route.ts';
import { readingServerClock } from './server-clock.ts';
import { UserChannel } from './user-channel.ts';

export interface ConnectionFlags extends KubeconfigFlags {
  readonly server?: string;
}

const kubeconfigs = new WeakMap<ConnectionFlags, FoundKubeconfig>();

/** Read once for a command line: the file may be a pipe, and its current context may be switched meanwhile. */
export function kubeconfigOf(flags: ConnectionFlags): FoundKubeconfig {
  const found = kubeconfigs.get(flags) ?? findKubeconfig(flags);
  kubeconfigs.set(flags, found);
  return found;
}

/** The flags of `atHost`. Their failures are not explained: a server that does not answer must not hold up the others. */
const members = new WeakMap<ConnectionFlags, { readonly ip: string | undefined; readonly addresses: Address[] }>();

/**
 * Returns the flags that reach one server of the cluster: at its own address, or else through the API's port of
 * another, which forwards the connection.
 */
export function atHost(flags: ConnectionFlags, member: string): ConnectionFlags {
  const host = unbracketHost(member);
  const ip = isIP(host) === 0 ? undefined : host;
  const known = addressesOf(flags);
  const direct = { host, port: known.find(({ isApiPort }) => !isApiPort)!.port };
  const forwarding = ip === undefined ? [] : known.filter(({ isApiPort }) => isApiPort || known.length === 1);
  const moved = { ...flags, server: hostPort(host, direct.port) };
  kubeconfigs.set(moved, kubeconfigOf(flags));
  members.set(moved, { ip, addresses: known[0]!.isApiPort ? [...forwarding, direct] : [direct, ...forwarding] });
  return moved;
}

const addressesOf = (flags: ConnectionFlags): Address[] =>
  members.get(flags)?.addresses ??
  (flags.server === undefined ? addressesOfContext(kubeconfigOf(flags).context) : addressesOfFlag(flags.server));

/** A proxy leads to one address: that of `--server`, or of the context's own cluster. */
function routeOf(flags: ConnectionFlags): (Route & { readonly address: Address }) | undefined {
  const { server, servers = [] } = kubeconfigOf(flags).context;
  const [first] = addressesOf(flags);
  const ownProxy = proxyOfKubeconfig(kubeconfigOf(flags));
  if (ownProxy !== undefined) {
    // That proxy was set up for kubectl, and may allow no other port than the API's.
    const given = addressesOf(flags).findLast(({ isApiPort }) => isApiPort) ?? first!;
    const address = flags.server === undefined ? apiAddressOf(server) : given;
    return { ...routeThrough(ownProxy, hostPort(address.host, address.port)), address };
  }

  const address = flags.server === undefined ? { host: hostOf(server), port: first!.port } : first!;
  const route = proxyRoute(hostPort(address.host, address.port), [server, ...servers].map(hostOf));
  return route && { ...route, address };
}

/** The Kubernetes API on the hosts that `connect` tries, in that order. None with `--server` or a proxy, which may be the only way there. */
export function directApiServers(flags: ConnectionFlags): { urls: string[] } {
  const { server, servers = [] } = kubeconfigOf(flags).context;
  if (flags.server !== undefined || routeOf(flags) !== undefined) return { urls: [] };
  return { urls: isIP(hostOf(server)) === 0 ? [server] : [...new Set([...servers, server])] };
}

const unusable = (kubeconfig: FoundKubeconfig, problem: string): Error =>
  new Error(`cannot use ${describeKubeconfig(kubeconfig)}: ${problem}\nhint: ${newKubeconfigAdvice}`);

function accessWith(flags: ConnectionFlags, certificate: KeyPair | undefined): ControlAccess {
  const kubeconfig = kubeconfigOf(flags);
  try {
    return controlAccess({ ca: kubeconfig.context.ca, ...certificate }, members.get(flags)?.ip);
  } catch (error) {
    throw unusable(kubeconfig, pemProblem(kubeconfig.context) ?? errorMessage(error));
  }
}

/** One of the services of the control API. */
type ClientClass<C> = new (target: string, credentials: ChannelCredentials, options: ClientOptions) => C;

/**
 * A client of the control API with the credentials of a kubeconfig. The server is `--server`, else the kubeconfig's host,
 * or another server that it names when that one cannot be reached. Throws an Error that says what is missing.
 */
export function connect<C extends Client>(flags: ConnectionFlags, client: ClientClass<C>): C;
export function connect(flags: ConnectionFlags): ControlClient;
export function connect(flags: ConnectionFlags, client: ClientClass<Client> = ControlClient): Client {
  const kubeconfig = kubeconfigOf(flags);
  const { server } = kubeconfig.context;
  if (!URL.canParse(server) || hostOf(server) === '')
    throw unusable(kubeconfig, `its server, ${JSON.stringify(server)}, is not a URL such as https://10.0.0.1:6443`);

  const route = routeOf(flags);
  // grpc-js would log a proxy's failure beside the report.
  if (route !== undefined && process.env['GRPC_VERBOSITY'] === undefined) setLogVerbosity(logVerbosity.NONE);
  const addresses = route === undefined ? addressesOf(flags) : [route.address];
  const target = route?.target ?? anyOf(addresses);

  const user = credentialsOf(kubeconfig);
  const channel = new UserChannel(user, (certificate) => {
    const access = accessWith(flags, certificate);
    return new Channel(target, access.credentials, {
      ...access.options,
      ...route?.options,
      // A list is one message, and the default of 4 MiB is that of a few thousand pods.
      'grpc.max_receive_message_length': -1,
      // The default of two minutes would keep a long-running command away from a server that is back.
      'grpc.max_reconnect_backoff_ms': 3000,
    });
  });

  const attempt = { addresses, isServerFlag: flags.server !== undefined, proxy: route?.proxy, kubeconfig, user };
  const interceptors = members.has(flags) ? [] : [readingServerClock, explainingFailures(attempt, channel)];
  // A client that is given a channel ignores its own credentials.
  return new client(target, credentials.createInsecure(), { channelOverride: channel, interceptors });
}
