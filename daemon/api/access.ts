import { readTextFile } from '../apimachinery/text-file.ts';
import type { Secret } from '../apimachinery/types/core-v1.ts';
import type { KubeconfigContext } from '../client/kubeconfig.ts';
import type { Logger } from '../lib/logger.ts';
import { type Authenticator, AuthenticatorChain } from './authentication/authenticator.ts';
import { BearerAuthenticator, BearerTokens, type TokenSource } from './authentication/bearer-token.ts';
import { bootstrapTokens } from './authentication/bootstrap-token.ts';
import { type OpenIdConnectOptions, openIdConnect } from './authentication/openid-connect.ts';
import { ReviewWebhook } from './authentication/review-webhook.ts';
import { staticTokens } from './authentication/static-tokens.ts';
import { tokenReviewTtlMs, webhookTokens } from './authentication/webhook-token.ts';
import {
  type Authorizer,
  AuthorizerChain,
  alwaysAllow,
  alwaysDeny,
  privilegedGroups,
} from './authorization/authorizer.ts';
import { accessReviewTtlMs, WebhookAuthorizer } from './authorization/webhook.ts';
import type { ResourceCache } from './watchcache/resource-cache.ts';

export type AuthorizationMode = 'AlwaysAllow' | 'AlwaysDeny' | 'Node' | 'RBAC' | 'Webhook';

/** Who is known and who may, beyond the cluster's own certificates and service accounts. */
export interface AccessOptions {
  /** Whether requests without credentials are served, as `system:anonymous`; default: yes. */
  readonly anonymous?: boolean;
  /** Path of a file of tokens: `token,user,uid,"group1,group2"` in each line. */
  readonly tokenFile?: string;
  readonly openIdConnect?: OpenIdConnectOptions;
  /** A server that knows tokens. */
  readonly tokenWebhook?: KubeconfigContext;
  /** In the order they are asked; default: Node, RBAC. */
  readonly modes?: readonly AuthorizationMode[];
  /** The server that mode Webhook asks. */
  readonly accessWebhook?: KubeconfigContext;
}

/** The kinds of bearer tokens that count, service accounts' first: they are most of them. */
export function bearerTokens(
  options: AccessOptions,
  serviceAccounts: readonly TokenSource[],
  secrets: ResourceCache,
  audiences: readonly string[],
): BearerTokens {
  const { tokenFile, openIdConnect: issuer, tokenWebhook } = options;
  return new BearerTokens(
    [
      ...serviceAccounts,
      ...(tokenFile === undefined ? [] : [staticTokens(readTextFile(tokenFile), tokenFile)]),
      bootstrapTokens((name) => secrets.get(`kube-system/${name}`)?.object as Secret | undefined),
      ...(issuer === undefined ? [] : [openIdConnect(issuer)]),
      ...(tokenWebhook === undefined
        ? []
        : [webhookTokens(new ReviewWebhook(tokenWebhook, () => tokenReviewTtlMs), audiences)]),
    ],
    audiences,
  );
}

export function authenticatorsOf(
  options: AccessOptions,
  certificates: readonly Authenticator[],
  tokens: BearerTokens,
): AuthenticatorChain {
  return new AuthenticatorChain([...certificates, new BearerAuthenticator(tokens)], options.anonymous ?? true);
}

/** Throws when mode Webhook has no server to ask. */
export function authorizersOf(
  { modes = ['Node', 'RBAC'], accessWebhook }: AccessOptions,
  own: { readonly node: Authorizer; readonly rbac: Authorizer; readonly ingress: Authorizer },
  logger: Logger,
): AuthorizerChain {
  const webhook = (): Authorizer => {
    if (accessWebhook === undefined) throw new Error('authorization mode Webhook needs the kubeconfig of a webhook');
    return new WebhookAuthorizer(new ReviewWebhook(accessWebhook, accessReviewTtlMs), logger);
  };
  const byMode: Readonly<Record<AuthorizationMode, () => Authorizer>> = {
    AlwaysAllow: () => alwaysAllow,
    AlwaysDeny: () => alwaysDeny,
    Node: () => own.node,
    RBAC: () => own.rbac,
    Webhook: webhook,
  };
  return new AuthorizerChain([privilegedGroups, own.ingress, ...modes.map((mode) => byMode[mode]())]);
}
