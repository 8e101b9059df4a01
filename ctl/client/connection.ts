import { isIP } from 'node:net';
import type { Command } from 'commander';
import { errorMessage } from '../../daemon/lib/errors.ts';
import { hostOf, hostPort, unbracketHost } from '../../daemon/lib/host-port.ts';
import { type Channel, GrpcChannel } from '../../daemon/transport/grpc/channel.ts';
import { controlChannelOptions } from '../../daemon/transport/grpc/control-access.ts';
import { type ServiceDefinition, serviceClient } from '../../daemon/transport/grpc/service-client.ts';
import type { KeyPair } from '../../daemon/transport/tls/certificate.ts';
import { ControlService } from '../../proto/generated/balsa/control/v1/control.ts';
import { type Address, addressesOfContext, addressesOfFlag, apiAddressOf, withControlPorts } from './addresses.ts';
import { credentialsOf } from './credentials/user-credentials.ts';
import { newKubeconfigAdvice } from './explain-connection.ts';
import { explainingChannel } from './explaining-channel.ts';
import { describeKubeconfig, type FoundKubeconfig, findKubeconfig, type KubeconfigFlags } from './find-kubeconfig.ts';
import { pemProblem } from './kubeconfig-problems.ts';
import { proxyOfKubeconfig, proxyRoute, type Route, routeThrough } from './proxy-route.ts';
import type { Client, ControlClient } from './services.ts';
import { UserChannel } from './user-channel.ts';

export interface ConnectionFlags extends KubeconfigFlags {
  readonly server?: string;
}

const kubeconfigs = new WeakMap<ConnectionFlags, FoundKubeconfig>();

/** Read once for a command line: the file may be a pipe, and its current context may be switched meanwhile. */
export const kubeconfigOf = (flags: ConnectionFlags): FoundKubeconfig =>
  kubeconfigs.getOrInsertComputed(flags, () => findKubeconfig(flags));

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
  const direct = { ...known[0]!, host };
  const forwarding = ip === undefined ? [] : known.map((address) => ({ ...address, controlPort: undefined }));
  const moved = { ...flags, server: hostPort(host, direct.port) };
  kubeconfigs.set(moved, kubeconfigOf(flags));
  members.set(moved, { ip, addresses: [direct, ...forwarding] });
  return moved;
}

const addressesOf = (flags: ConnectionFlags): Address[] =>
  members.get(flags)?.addresses ??
  (flags.server === undefined ? addressesOfContext(kubeconfigOf(flags).context) : addressesOfFlag(flags.server));

/** A proxy leads to one address: that of `--server`, or of the context's own cluster, which forwards to the members. */
function routeOf(flags: ConnectionFlags): (Route & { readonly address: Address }) | undefined {
  const { server, servers = [] } = kubeconfigOf(flags).context;
  const given = addressesOf(flags).at(members.has(flags) ? -1 : 0)!;
  const address = flags.server === undefined ? apiAddressOf(server) : given;
  const target = hostPort(address.host, address.port);
  const ownProxy = proxyOfKubeconfig(kubeconfigOf(flags));
  const route = ownProxy ? routeThrough(ownProxy, target) : proxyRoute(target, [server, ...servers].map(hostOf));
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

function openChannel(flags: ConnectionFlags, route: Route | undefined, certificate: KeyPair | undefined): GrpcChannel {
  const kubeconfig = kubeconfigOf(flags);
  const { tls, settings } = controlChannelOptions(
    { ca: kubeconfig.context.ca, ...certificate },
    members.get(flags)?.ip,
  );
  try {
    return new GrpcChannel({
      target: route?.target ?? withControlPorts(addressesOf(flags)),
      tls,
      // A list is one message, and the default of 4 MiB is that of a few thousand pods.
      maxReplyBytes: Infinity,
      // The default of two minutes would keep a long-running command away from a server that is back.
      settings: { ...settings, ...route?.settings, 'grpc.max_reconnect_backoff_ms': 3000 },
    });
  } catch (error) {
    throw unusable(kubeconfig, pemProblem(kubeconfig.context) ?? errorMessage(error));
  }
}

/**
 * A client of the control API with the credentials of a kubeconfig. The server is `--server`, else the kubeconfig's host,
 * or another server that it names when that one cannot be reached. Throws an Error that says what is missing.
 */
export function connect<S extends ServiceDefinition>(flags: ConnectionFlags, service: S): Client<S>;
export function connect(flags: ConnectionFlags): ControlClient;
export function connect(flags: ConnectionFlags, service: ServiceDefinition = ControlService): Disposable {
  const kubeconfig = kubeconfigOf(flags);
  const { server } = kubeconfig.context;
  if (!URL.canParse(server) || hostOf(server) === '')
    throw unusable(kubeconfig, `its server, ${JSON.stringify(server)}, is not a URL such as https://10.0.0.1:6443`);

  const route = routeOf(flags);
  const addresses = route === undefined ? addressesOf(flags) : [route.address];
  const user = credentialsOf(kubeconfig);
  const plain = new UserChannel(user, (certificate) => openChannel(flags, route, certificate));
  const attempt = { addresses, isServerFlag: flags.server !== undefined, proxy: route?.proxy, kubeconfig, user };
  const channel = members.has(flags) ? plain : explainingChannel(attempt, plain);
  return clientBeside({ channel }, service);
}

/** Returns a client of another service on the connection of `other`. They close together. */
export const clientBeside = <S extends ServiceDefinition>({ channel }: { channel: Channel }, service: S): Client<S> =>
  Object.assign(serviceClient(service, channel), { channel });

/** Does `work` with a client of the server that the command line names, and hangs up. */
export async function withService<S extends ServiceDefinition, T>(
  program: Command,
  service: S,
  work: (client: Client<S>) => Promise<T>,
): Promise<T> {
  using client = connect(program.opts<ConnectionFlags>(), service);
  return await work(client);
}

export const withServer = <T>(program: Command, work: (client: ControlClient) => Promise<T>): Promise<T> =>
  withService(program, ControlService, work);
