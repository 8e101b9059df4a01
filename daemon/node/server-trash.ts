// The wiring of a server's calls to the trash of the nodes.
import type { ApiClient } from '../client/api-client.ts';
import type { LivePki } from '../pki/live-pki.ts';
import { liveAgent } from '../transport/tls/live-agent.ts';
import { type Kubelets, nodeTrash } from '../volumes/entries/leader/index.ts';
import type { NodeTrash } from '../volumes/trash/rules/trash.ts';
import { clientTlsOf, gatewaySecretOf } from './server-api.ts';

/** Each call has a connection of its own, so the result holds nothing that must be stopped. */
export function trashOfNodes(pki: LivePki, client: ApiClient, dialerFor: Kubelets['dialerFor']): NodeTrash {
  function call<T>(work: (trash: NodeTrash) => Promise<T>): Promise<T> {
    const agent = liveAgent(clientTlsOf(pki, pki.leaves.admin));
    return work(nodeTrash({ client, agent, dialerFor }, () => gatewaySecretOf(pki))).finally(() => agent.destroy());
  }
  return {
    list: (...args) => call((trash) => trash.list(...args)),
    erase: (...args) => call((trash) => trash.erase(...args)),
    backUp: (...args) => call((trash) => trash.backUp(...args)),
  };
}
