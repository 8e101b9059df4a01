import type { Identity } from '../apimachinery/identity.ts';
import type { ApiClient } from '../client/api-client.ts';
import { createHttpsClient } from '../client/https-client.ts';
import { openAgentPki } from '../cluster/join/agent-pki.ts';
import { learnSecondFamily } from '../cluster/join/dual-stack.ts';
import { parseJoinAddress } from '../cluster/join/join-call.ts';
import { startLocalApi } from '../cluster/join/local-api.ts';
import { startMembershipCheck } from '../cluster/join/membership-check.ts';
import { changeMembership, type Membership } from '../cluster/join/membership-file.ts';
import { followServers } from '../cluster/join/server-list.ts';
import { endRemoved } from '../cluster/left-cluster.ts';
import type { AgentLeafName } from '../cluster/pki/layout.ts';
import type { Startup } from '../cluster/startup.ts';
import type { Config } from '../config/config.ts';
import type { ServingOptions } from '../kubelet/server/server.ts';
import type { Logger } from '../lib/logger.ts';
import type { KeyPair } from '../transport/tls/certificate.ts';
import { live } from '../transport/tls/live.ts';
import type { Renewals } from '../transport/tls/renewals.ts';

export interface Role {
  stop(): Promise<void>;
}

export type Started = <R extends Role>(name: string, role: R) => R;

/** How the parts of an agent reach the API, each as itself, and what the kubelet shows to those who reach it. */
export interface AgentAccess {
  readonly clients: Readonly<Record<AgentLeafName, ApiClient>>;
  readonly serving: ServingOptions;
}

/** How a kubelet serves: with these certificates as they are when someone connects. */
export function servingWith(config: Config, pair: KeyPair, ca: () => string, renewals: Renewals): ServingOptions {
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

/** What a node shows to servers, as it does to those who connect to it. */
export const clientTls = (serving: ServingOptions) =>
  live({ ca: () => serving.clientCa, cert: () => serving.cert, key: () => serving.key });

const serviceAccount = (name: string): Identity => ({
  name: `system:serviceaccount:kube-system:${name}`,
  groups: ['system:serviceaccounts', 'system:serviceaccounts:kube-system', 'system:authenticated'],
});

/** On a server: in this process, and nothing to connect to. */
export function localAccess(
  config: Config,
  clientFor: (identity: Identity) => ApiClient,
  serving: AgentAccess['serving'],
): AgentAccess {
  return {
    clients: {
      kubelet: clientFor({
        name: `system:node:${config.nodeName}`,
        groups: ['system:nodes', 'system:authenticated'],
      }),
      'kube-proxy': clientFor({ name: 'system:kube-proxy', groups: ['system:authenticated'] }),
      coredns: clientFor(serviceAccount('coredns')),
      'balsa-network': clientFor(serviceAccount('balsa-network')),
      'balsa-ingress': clientFor(serviceAccount('balsa-ingress')),
    },
    serving,
  };
}

/** On a node that has joined: over HTTPS to any of the servers, with the certificates that it was given. */
export async function remoteAccess(
  config: Config,
  membership: Membership,
  logger: Logger,
  started: Started,
  startup: Startup = {},
): Promise<AgentAccess> {
  const servers = [...membership.apiServers];
  const { dataDir, nodeName, nodeIp } = config;
  const join = config.join === '' ? undefined : parseJoinAddress(config.join);
  const pki = started(
    'certificates',
    await openAgentPki({ dataDir, nodeName, nodeIp, servers, joinPort: membership.joinPort, join, ...startup, logger }),
  );
  const { pairs } = pki;
  started(
    'belonging',
    startMembershipCheck({
      pair: pairs.kubelet,
      ca: () => pki.ca,
      servers: async () => servers,
      joinPort: membership.joinPort,
      join,
      onServers(apiServers) {
        servers.splice(0, servers.length, ...apiServers);
        changeMembership(dataDir, { apiServers });
        logger.info({ servers }, 'the API servers have changed');
      },
      onRemoved: () => endRemoved(dataDir),
      onRanges: (ranges) => learnSecondFamily(dataDir, ranges, logger),
      logger,
    }),
  );
  const clientWith = (pair: KeyPair) =>
    createHttpsClient({
      servers,
      tls: live({ ca: () => pki.ca, cert: () => pair.cert, key: () => pair.key }),
      userAgent: 'balsad',
      stopConnecting: startup.stopping,
      logger,
    });
  const clients = {
    kubelet: clientWith(pairs.kubelet),
    'kube-proxy': clientWith(pairs['kube-proxy']),
    coredns: clientWith(pairs.coredns),
    'balsa-network': clientWith(pairs['balsa-network']),
    'balsa-ingress': clientWith(pairs['balsa-ingress']),
  };
  started('api clients', {
    async stop() {
      for (const client of Object.values(clients)) client.close();
    },
  });
  started(
    'server list',
    followServers({
      client: clients['kube-proxy'],
      servers,
      onChange: (apiServers) => changeMembership(dataDir, { apiServers }),
      onAuthorityStep: (step) => pki.takeStep(step),
      logger,
    }),
  );
  const serving = servingWith(config, pairs.kubelet, () => pki.ca, pki.renewals);
  started(
    'local API',
    await startLocalApi({ config, servers, tls: clientTls(serving), renewals: pki.renewals, logger }),
  );
  return { clients, serving };
}
