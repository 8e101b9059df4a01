import type { ApiClient } from '../../client/api-client.ts';
import type { Config } from '../../config/config.ts';
import type { ClusterStore } from '../../external-etcd/cluster-store.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Pki } from '../../pki/pki.ts';
import type { RemovedNodes } from '../../pki/removed-nodes.ts';
import type { SecretsKeys } from '../../secrets-encryption/secrets-keys.ts';
import type { Renewals } from '../../transport/tls/renewals.ts';
import type { NatAddressOf, NodeAddresses } from './node-addresses.ts';

export interface JoinServerOptions {
  /** Without it, the server has only the connections that `accept` is handed. */
  readonly listen?: { readonly host: string; readonly port: number };
  readonly config: Config;
  /** The cluster's settings that every node keeps. */
  readonly storedSettings?: () => object;
  readonly pki: Pki & { readonly renewals?: Renewals };
  readonly removedNodes: RemovedNodes;
  /** Handed to servers that join, never to agents. */
  readonly secretsKeys?: Pick<SecretsKeys, 'set'>;
  /** May read Secrets and write ConfigMaps in kube-system, and read Nodes and EndpointSlices. */
  readonly client: ApiClient;
  readonly store: ClusterStore;
  readonly natAddressOf?: NatAddressOf;
  readonly logger: Logger;
}

/** The state that the handlers of the join service share. */
export interface JoinContext extends JoinServerOptions {
  readonly addresses: NodeAddresses;
}
