import { unlessNotFound } from '../apimachinery/api-error.ts';
import { helmAccount as account, deleteClaimsAnnotation } from '../apimachinery/balsa/helm-chart.ts';
import type { TokenRequest } from '../apimachinery/types/authentication-v1.ts';
import { clusterrolebindings, secrets, serviceaccounts } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';

const { namespace, name } = account;
const minTokenSeconds = 600;

async function applyAccount(client: ApiClient): Promise<void> {
  const options = { type: 'apply', fieldManager: name, force: true } as const;
  await client.patch(
    serviceaccounts,
    account,
    { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { ...account } },
    options,
  );
  const binding = {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRoleBinding',
    metadata: { name },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'cluster-admin' },
    subjects: [{ kind: 'ServiceAccount', ...account }],
  };
  await client.patch(clusterrolebindings, { name }, binding, options);
}

/** Cuts off a helm that may still run for this HelmChart on a former leader. */
export async function revokeToken(client: ApiClient, chartUid: string): Promise<void> {
  const key = { namespace, name: `${name}-${chartUid}` };
  if (await unlessNotFound(client.get(secrets, key))) await unlessNotFound(client.delete(secrets, key));
}

/**
 * Gives `use` an administrator's token. It is bound to an empty Secret, whose deletion revokes it. With `deletableClaims`, a list of
 * uids, the API refuses each deletion that would take another claim.
 */
export async function withToken(
  client: ApiClient,
  chartUid: string,
  lifetimeMs: number,
  use: (token: string) => Promise<void>,
  deletableClaims?: string,
): Promise<void> {
  await applyAccount(client);
  const annotations = deletableClaims === undefined ? undefined : { [deleteClaimsAnnotation]: deletableClaims };
  const { metadata } = await client.create(secrets, {
    metadata: { namespace, name: `${name}-${chartUid}`, annotations },
  });
  try {
    const spec = {
      expirationSeconds: minTokenSeconds + Math.ceil(lifetimeMs / 1000),
      boundObjectRef: { apiVersion: 'v1', kind: 'Secret', name: metadata.name, uid: metadata.uid },
    };
    const request = { apiVersion: 'authentication.k8s.io/v1', kind: 'TokenRequest', spec };
    const { status } = await client.createSubresource<object, TokenRequest>(serviceaccounts, account, 'token', request);
    await use(status!.token!);
  } finally {
    await revokeToken(client, chartUid);
  }
}
