import type { Secret, ServiceAccount } from './types/core-v1.ts';

// A legacy token never expires: it is kept in a Secret, and counts for as long as it is there.
// https://kubernetes.io/docs/reference/access-authn-authz/service-accounts-admin/#create-token

export const tokenSecretType = 'kubernetes.io/service-account-token';
export const accountNameAnnotation = 'kubernetes.io/service-account.name';
export const accountUidAnnotation = 'kubernetes.io/service-account.uid';

export const legacyIssuer = 'kubernetes/serviceaccount';
export const legacyClaim = {
  namespace: 'kubernetes.io/serviceaccount/namespace',
  secret: 'kubernetes.io/serviceaccount/secret.name',
  account: 'kubernetes.io/serviceaccount/service-account.name',
  uid: 'kubernetes.io/serviceaccount/service-account.uid',
} as const;

export function legacyClaims({ metadata }: ServiceAccount, secret: Secret): Record<string, string> {
  const { namespace = '', name = '', uid = '' } = metadata;
  return {
    iss: legacyIssuer,
    [legacyClaim.namespace]: namespace,
    [legacyClaim.secret]: secret.metadata.name ?? '',
    [legacyClaim.account]: name,
    [legacyClaim.uid]: uid,
    sub: `system:serviceaccount:${namespace}:${name}`,
  };
}
