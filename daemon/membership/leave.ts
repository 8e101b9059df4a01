import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { NodesService } from '../../proto/generated/balsa/control/v1/nodes.ts';
import { externalAddressesOn } from '../apimachinery/balsa/server-addresses.ts';
import { endpointslices } from '../apimachinery/types/resources.ts';
import { createHttpsClient } from '../client/https-client.ts';
import type { Config } from '../config/config.ts';
import { certifiedNodeName } from '../config/last-node-name.ts';
import { markRemoved } from '../data-directory/left-cluster.ts';
import { readMembership } from '../data-directory/membership-file.ts';
import { stopDaemon } from '../data-directory/run-dir.ts';
import { isBalanced } from '../lib/balanced-url.ts';
import { errorMessage } from '../lib/errors.ts';
import { hostOf, httpsUrl } from '../lib/host-port.ts';
import { readCa, readPair } from '../pki/pki.ts';
import type { ChannelOptions } from '../transport/grpc/channel.ts';
import { controlChannelOptions } from '../transport/grpc/control-access.ts';
import { connectService } from '../transport/grpc/service-client.ts';
import { GrpcError, grpcStatus } from '../transport/grpc/status.ts';
import { originOf } from '../transport/http/proxy-environment.ts';
import { type DepartureFlags, removeWithConsent } from './drain/confirm-departure.ts';
import { apiServersOf } from './join/api-servers.ts';
import { reachableServers } from './join/reachable-servers.ts';
import { retryOnSlowStore } from './store-retry.ts';

const drainSeconds = 120;

/** Other servers than this node, by the URLs of their API. */
async function otherServers(
  config: Config,
  tls: { readonly ca: string; readonly cert: string; readonly key: string },
): Promise<string[]> {
  const known = readMembership(config.dataDir)?.apiServers ?? [];
  const client = createHttpsClient({ servers: [...known, httpsUrl(config.nodeIp, config.apiPort)], tls });
  try {
    const { items } = await retryOnSlowStore(() => client.list(endpointslices, { namespace: 'default' }));
    const advertised = { apiServers: apiServersOf(items), externalAddresses: externalAddressesOn(items) };
    return (await reachableServers(advertised, known, tls.ca)).filter(
      (server) => isBalanced(server) || hostOf(server) !== config.nodeIp,
    );
  } finally {
    client.close();
  }
}

/** Has another server remove this node. False when that one is down, and so has done nothing. */
async function removedBy(
  server: string,
  config: Config,
  access: Omit<ChannelOptions, 'target'>,
  flags: DepartureFlags,
  say: (text: string) => void,
): Promise<boolean> {
  using client = connectService(NodesService, { ...access, target: [originOf(new URL(server))] });
  let hasBegun = false;
  try {
    const request = {
      node: config.nodeName,
      drainSeconds,
      refuseWithVolumes: !flags.leaveVolumes,
      force: flags.force === true,
      stopsAtLosses: true,
    };
    await removeWithConsent(
      (accepted) => client.remove({ ...request, accepted }),
      flags,
      ({ text, isWaiting }) => {
        hasBegun ||= !isWaiting;
        say(text);
      },
    );
    return true;
  } catch (error) {
    const status = error instanceof GrpcError ? error.status : undefined;
    if (status === grpcStatus.unavailable && !hasBegun) return false;
    // An earlier attempt got that far.
    if (status === grpcStatus.notFound && !hasBegun && readMembership(config.dataDir)?.nodeName === config.nodeName)
      return true;
    const advice = hasBegun ? `: to finish, run balsactl node remove ${config.nodeName} on a server` : '';
    throw new Error(`${errorMessage(error)}${advice}`);
  }
}

/**
 * Takes this node out of its cluster for good: its pods go elsewhere, a server hands over its part in the store, and the daemon
 * that runs here ends. `say` is told of each step. Throws an Error that
 * says what stands against it.
 */
export async function leave(config: Config, flags: DepartureFlags, say: (text: string) => void): Promise<void> {
  // A server's credentials could remove any node. The name is not adopted, because this may be a clone of that node.
  const name = certifiedNodeName(config.dataDir) ?? config.nodeName;
  if (name !== config.nodeName)
    throw new Error(
      `${config.dataDir} belongs to the node ${name}, not to ${config.nodeName}: to remove ${name} from its cluster, add --node-name ${name}`,
    );

  const directory = join(config.dataDir, 'pki');
  const administrator = readPair(directory, 'admin');
  const pair = administrator ?? readPair(directory, 'kubelet');
  // kube-proxy's is the agent certificate that may list the servers.
  const asking = administrator ?? readPair(directory, 'kube-proxy');
  if (pair === undefined || asking === undefined || !existsSync(join(directory, 'ca.crt')))
    throw new Error(`${config.dataDir} holds no node of a cluster`);
  const ca = readCa(directory, 'ca');
  const servers = await otherServers(config, { ca, ...asking });
  if (servers.length === 0)
    throw new Error(
      'this is the only server: the cluster would end with it. To stop it, stop balsad; to give it up, run balsad --clean --keep-volumes',
    );
  const access = controlChannelOptions({ ca, ...pair });
  let isRemoved = false;
  for (const server of servers) isRemoved ||= await removedBy(server, config, access, flags, say);
  if (!isRemoved)
    throw new Error(`no other server answers (${servers.join(', ')}), and this node cannot remove itself`);
  markRemoved(config.dataDir);
  await stopDaemon(config.runDir);
}
