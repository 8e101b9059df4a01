import { join } from 'node:path';
import {
  clusterrolebindings,
  clusterroles,
  secrets,
  serviceaccounts,
} from '../../../daemon/apimachinery/types/resources.ts';
import type { ApiClient } from '../../../daemon/client/api-client.ts';
import { requestCertificates, signCertificates } from '../../../daemon/membership/join/agent-certificates.ts';
import { readPair } from '../../../daemon/pki/pki.ts';
import { createCa, issue, type KeyPair } from '../../../daemon/transport/tls/certificate.ts';

export const serverName = 'server';
export const agentName = 'agent';

export interface Credential {
  readonly pair?: KeyPair;
  readonly token?: string;
}

export type CredentialKind = keyof Awaited<ReturnType<typeof createCredentials>>;

async function bootstrapToken(client: ApiClient, id: string, group: string, expiration = '2999-01-01T00:00:00Z') {
  const secret = '0123456789abcdef';
  await client.create(secrets, {
    metadata: { namespace: 'kube-system', name: `bootstrap-token-${id}` },
    type: 'bootstrap.kubernetes.io/token',
    stringData: {
      'token-id': id,
      'token-secret': secret,
      'usage-bootstrap-authentication': 'true',
      'auth-extra-groups': `system:bootstrappers:${group}`,
      expiration,
    },
  });
  return { token: `${id}.${secret}` };
}

async function serviceAccountToken(client: ApiClient, name: string): Promise<Credential> {
  const key = { namespace: 'default', name };
  await client.create(serviceaccounts, { metadata: key });
  const request = { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec: {} };
  return { token: (await client.createSubresource(serviceaccounts, key, 'token', request)).status.token };
}

async function grantRoles(client: ApiClient): Promise<void> {
  const rules = [{ apiGroups: [''], resources: ['pods', 'nodes'], verbs: ['get', 'list', 'watch'] }];
  await client.create(clusterroles, { metadata: { name: 'reader' }, rules });
  for (const name of ['reader', 'cluster-admin'])
    await client.create(clusterrolebindings, {
      metadata: { name: `user-${name}` },
      roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name },
      subjects: [
        { kind: 'User', name },
        { kind: 'ServiceAccount', namespace: 'default', name },
      ],
    });
}

/** One credential of every kind, for the cluster of the server in `dataDir`. The administrator's comes last. */
export async function createCredentials(client: ApiClient, dataDir: string) {
  const stored = (name: string): KeyPair => readPair(join(dataDir, 'pki'), name)!;
  const ca = stored('ca');
  const user = async (commonName: string, fields = {}, signer = ca, at = new Date()): Promise<Credential> => ({
    pair: await issue(signer, { commonName, usages: ['client'], days: 1, ...fields }, at),
  });
  const ofAgent = async (name: string, leaf = 'kubelet', at = new Date()): Promise<Credential> => {
    const request = (await requestCertificates(name)).find((each) => each.name === leaf)!;
    const [signed] = await signCertificates(ca, { name, ip: '192.0.2.9' }, [request], 1, at);
    return { pair: { cert: signed!.cert, key: request.key } };
  };
  const masters = { organizations: ['system:masters'] };
  const lastWeek = new Date(Date.now() - 7 * 86_400_000);
  await grantRoles(client);
  return {
    none: {},
    'agent token': await bootstrapToken(client, 'agent1', 'balsa:agent'),
    'server token': await bootstrapToken(client, 'server', 'balsa:server'),
    'expired server token': await bootstrapToken(client, 'former', 'balsa:server', '2020-01-01T00:00:00Z'),
    'bootstrap token of another tool': await bootstrapToken(client, 'other1', 'kubeadm:default-node-token'),
    'service account token': await serviceAccountToken(client, 'robot'),
    'token of a cluster-admin': await serviceAccountToken(client, 'cluster-admin'),
    "agent's proxy": await ofAgent(agentName, 'kube-proxy'),
    "agent's DNS": await ofAgent(agentName, 'coredns'),
    "agent's network": await ofAgent(agentName, 'balsa-network'),
    "agent's Ingress": await ofAgent(agentName, 'balsa-ingress'),
    'removed agent': await ofAgent('removed'),
    'long expired agent': await ofAgent(agentName, 'kubelet', lastWeek),
    // After the others with its name, which its removal revokes.
    agent: await ofAgent(agentName),
    "node with a server's name": await ofAgent(serverName),
    "user with a node's name": await user(`system:node:${agentName}`, { names: ['192.0.2.9'] }),
    'user without roles': await user('nobody'),
    'reader of pods and nodes': await user('reader'),
    'cluster-admin by RBAC': await user('cluster-admin'),
    "removed server's kubelet client": await user('kubelet-client', { ...masters, node: 'removed' }),
    'expired administrator': await user('admin', masters, ca, lastWeek),
    "another cluster's administrator": await user('admin', masters, await createCa('kubernetes', new Date())),
    "administrator by the store's CA": await user('admin', masters, stored('etcd/ca')),
    "administrator by the front proxy's CA": await user('admin', masters, stored('front-proxy-ca')),
    administrator: { pair: stored('admin') },
  } satisfies Record<string, Credential>;
}
