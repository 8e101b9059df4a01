import { join } from 'node:path';
import type { Resource } from '../apimachinery/resource.ts';
import { endpointslices, namespaces, nodes, services } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { defaultPing, type PingTimes, rarePing } from '../client/http2-liveness.ts';
import { createHttpsClient, type HttpsClient } from '../client/https-client.ts';
import { withNetworkView } from '../client/network-view-reader.ts';
import { shareWatches } from '../client/shared-watches.ts';
import type { Config } from '../config/config.ts';
import { isDisabled } from '../config/parts.ts';
import { endRemoved } from '../data-directory/left-cluster.ts';
import { changeMembership } from '../data-directory/membership-file.ts';
import type { ServingOptions } from '../kubelet/server/server.ts';
import type { Stoppable } from '../lib/components/component.ts';
import { httpsUrl } from '../lib/host-port.ts';
import { openAgentPki } from '../membership/join/agent-pki.ts';
import { learnDualStackRanges } from '../membership/join/dual-stack.ts';
import { type JoinAddress, parseJoinAddress } from '../membership/join/join-address.ts';
import { startLocalApi } from '../membership/join/local-api.ts';
import { type MembershipCheck, startMembershipCheck } from '../membership/join/membership-check.ts';
import { ServerChoice } from '../membership/join/server-choice.ts';
import { followServers, onServersReplaced, replaceServers } from '../membership/join/server-list.ts';
import { Readiness } from '../membership/join/server-readiness.ts';
import { AgentTunnels } from '../membership/tunnel/agent-tunnels.ts';
import { ownAddressesOnly } from '../membership/tunnel/far-end.ts';
import { ipamDirOf, networkName } from '../network/cni-config.ts';
import { type Recorder, recordingClient } from '../offline/recording-client.ts';
import type { AgentLeafName } from '../pki/layout.ts';
import { checkApiServerIdentity } from '../transport/tls/api-server-identity.ts';
import type { KeyPair } from '../transport/tls/certificate.ts';
import { live } from '../transport/tls/live.ts';
import type { Renewals } from '../transport/tls/renewals.ts';
import { serviceAccount, systemUser } from './identities.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';

/** How the parts of an agent reach the API, each as itself, and what the kubelet shows to those who reach it. */
export interface AgentAccess {
  readonly clients: Readonly<Record<AgentLeafName, ApiClient>>;
  readonly serving: ServingOptions;
  readonly renewals: Renewals;
  /** Chooses the server for the relay, and for clients that are not in a server's process. */
  readonly choice: ServerChoice;
}

/** How a kubelet serves: with these certificates as they are when someone connects. */
function servingWith(config: Config, pair: KeyPair, ca: () => string, renewals: Renewals): ServingOptions {
  return live<ServingOptions>({
    host: () => config.bindAddress,
    port: () => config.kubeletPort,
    cert: () => pair.cert,
    key: () => pair.key,
    clientCa: ca,
    renewals: () => renewals,
    tlsMinVersion: () => config.tlsMinVersion,
  });
}

/** A node's client certificate for servers, which is the same as its serving certificate. */
const clientTls = (serving: ServingOptions): { ca: string; cert: string; key: string } =>
  live({ ca: () => serving.clientCa, cert: () => serving.cert, key: () => serving.key });

function chooseServer({ config, servers, log, onStop }: NodeContext): ServerChoice {
  const own = config.role.includes('server') ? httpsUrl(config.nodeIp, config.apiPort) : undefined;
  const choice = new ServerChoice({ nodeName: config.nodeName, servers, own, logger: log('client') });
  onStop(() => choice.stop());
  return choice;
}

/** On a server: in this process, with nothing to connect to. */
export function localAccess(
  { certificates: { pki }, api }: NodeNeeds<'certificates' | 'api'>,
  context: NodeContext,
): AgentAccess {
  const { config } = context;
  return {
    clients: {
      kubelet: api.clientFor({
        name: `system:node:${config.nodeName}`,
        groups: ['system:nodes', 'system:authenticated'],
      }),
      'kube-proxy': api.clientFor(systemUser('kube-proxy')),
      coredns: api.clientFor(serviceAccount('coredns')),
      'balsa-network': api.clientFor(serviceAccount('balsa-network')),
      'balsa-ingress': api.clientFor(serviceAccount('balsa-ingress')),
    },
    serving: servingWith(config, pki.leaves.kubelet, () => pki.cas.ca.cert, pki.renewals),
    renewals: pki.renewals,
    choice: chooseServer(context),
  };
}

/** The same access, with clients that tell `recorder` what they read. */
export function recorded(access: AgentAccess, recorder: Recorder | undefined): AgentAccess {
  if (recorder === undefined) return access;
  const clients = Object.entries(access.clients).map(([name, client]) => [name, recordingClient(client, recorder)]);
  return { ...access, clients: Object.fromEntries(clients) };
}

export type AgentPki = Awaited<ReturnType<typeof openAgentPki>>;

const joinOf = ({ join }: Config): JoinAddress | undefined => (join === '' ? undefined : parseJoinAddress(join));

export function openAgentCertificates(_: unknown, { config, servers, startup, log }: NodeContext): Promise<AgentPki> {
  const { dataDir, nodeName, nodeIp } = config;
  return openAgentPki({ dataDir, nodeName, nodeIp, servers, join: joinOf(config), ...startup, logger: log('client') });
}

export function checkAgentMembership(
  { 'agent-certificates': pki }: NodeNeeds<'agent-certificates'>,
  { config, servers, settings, logger }: NodeContext,
): MembershipCheck {
  const { dataDir } = config;
  return startMembershipCheck({
    pair: pki.pairs.kubelet,
    ca: () => pki.ca,
    servers: async () => servers,
    join: joinOf(config),
    onServers(apiServers) {
      replaceServers(servers, apiServers);
      changeMembership(dataDir, { apiServers });
      logger.info({ servers }, 'the API servers have changed');
    },
    onRemoved: () => endRemoved(dataDir),
    onSettings: (values) => settings.follow(values),
    onRanges: (ranges) => learnDualStackRanges(dataDir, ranges, logger),
    logger,
  });
}

/** On a node without a server: over HTTPS to any of the servers, with the certificates that it was given. */
export function remoteAccess(
  { 'agent-certificates': pki }: NodeNeeds<'agent-certificates'>,
  context: NodeContext,
): AgentAccess {
  const { config, log, signal, onStop } = context;
  const { pairs } = pki;
  const logger = log('client');
  const choice = chooseServer(context);
  const clientWith = (pair: KeyPair, ping: PingTimes = rarePing): HttpsClient => {
    const tls = live({
      ca: () => pki.ca,
      cert: () => pair.cert,
      key: () => pair.key,
      checkServerIdentity: () => checkApiServerIdentity,
    });
    const client = createHttpsClient({
      servers: choice,
      ping,
      tls,
      userAgent: 'balsad',
      stopConnecting: signal,
      logger,
    });
    onStop(() => client.close());
    return client;
  };
  const proxyClient = withNetworkView(clientWith(pairs['kube-proxy']));
  const networkClient = withNetworkView(clientWith(pairs['balsa-network']));
  const readers = new Map<Resource, ApiClient>([
    [services, proxyClient],
    [endpointslices, proxyClient],
    [nodes, proxyClient],
    [namespaces, networkClient],
  ]);
  const sharing = shareWatches(readers, logger);
  const clients = {
    // The pings on the kubelet's connection tell all clients when their server is lost.
    kubelet: sharing(clientWith(pairs.kubelet, defaultPing)),
    'kube-proxy': sharing(proxyClient),
    coredns: sharing(clientWith(pairs.coredns)),
    'balsa-network': sharing(networkClient),
    'balsa-ingress': sharing(clientWith(pairs['balsa-ingress'])),
  };
  return {
    clients,
    serving: servingWith(config, pairs.kubelet, () => pki.ca, pki.renewals),
    renewals: pki.renewals,
    choice,
  };
}

export function followServersRemotely(
  { 'agent-certificates': pki, access }: NodeNeeds<'agent-certificates' | 'access'>,
  { config, servers, logger }: NodeContext,
): Stoppable {
  return followServers({
    client: access.clients['kube-proxy'],
    servers,
    onChange: (apiServers) => changeMembership(config.dataDir, { apiServers }),
    agent: {
      ca: () => pki.ca,
      isReached: (server) => access.choice.isReached(server),
      jitterMs: () => access.choice.jitterMs(),
      onCaStep: (step) => pki.takeStep(step),
    },
    logger,
  });
}

export function startTunnels(
  needs: NodeNeeds<'access' | 'addresses' | 'agent-membership-check'>,
  { config, servers, logger, onStop }: NodeContext,
): AgentTunnels {
  const { access, addresses: nodeIps, 'agent-membership-check': membership } = needs;
  const { choice } = access;
  const tls = clientTls(access.serving);
  const own = config.role.includes('server') ? httpsUrl(config.nodeIp, config.apiPort) : undefined;
  const readiness = own === undefined ? undefined : new Readiness({ choice, own, tls, logger });
  onStop(() => readiness?.stop());
  onStop(choice.onChange(() => membership?.onTold(choice.settings, choice.jitterMs())));
  onStop(() => membership?.onTold(undefined, choice.jitterMs()));
  const leasesDir = isDisabled(config, 'network') ? undefined : join(ipamDirOf(config.dataDir), networkName);
  return new AgentTunnels({
    servers: () => servers.filter((server) => server !== own),
    onServers: (listener) => onServersReplaced(servers, listener),
    tls,
    choice,
    renewals: access.renewals,
    connect: ownAddressesOnly({ nodeName: config.nodeName, nodeIps, leasesDir, client: access.clients.kubelet }),
    logger,
  });
}

export function startApiRelay(
  { access }: NodeNeeds<'access'>,
  { config, logger }: NodeContext,
): Promise<Stoppable | undefined> {
  const { serving, renewals, choice } = access;
  return startLocalApi({ config, choice, tls: clientTls(serving), renewals, logger });
}
