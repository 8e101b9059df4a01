import type { OptionGroups } from './row.ts';

export const authOptions = {
  'Authentication and authorization': [
    {
      name: 'anonymousAuth',
      kind: 'boolean',
      fallback: true,
      help: 'treat API requests without credentials as system:anonymous instead of rejecting them',
    },
    {
      name: 'tokenAuthFile',
      kind: 'path',
      fallback: '',
      help: 'CSV file of static API tokens, with token,user,uid,"group1,group2" on each line',
    },
    {
      name: 'authenticationConfig',
      kind: 'path',
      fallback: '',
      help: 'AuthenticationConfiguration file, with any number of JWT issuers and the paths open to anonymous requests; replaces --oidc-*',
    },
    {
      name: 'oidcIssuerUrl',
      kind: 'string',
      fallback: '',
      help: 'https:// URL of the OpenID Connect (OIDC) issuer whose ID tokens the API accepts',
    },
    {
      name: 'oidcClientId',
      kind: 'string',
      fallback: '',
      help: 'client ID that ID tokens must have as their audience; required with --oidc-issuer-url',
    },
    { name: 'oidcCaFile', kind: 'path', fallback: '', help: 'CA certificate that verifies the OIDC issuer' },
    { name: 'oidcUsernameClaim', kind: 'string', fallback: 'sub', help: 'claim that holds the user name' },
    {
      name: 'oidcUsernamePrefix',
      kind: 'string',
      fallback: '',
      help: 'prefix for user names, or - for none; if unset, the issuer URL and #, except for the email claim',
    },
    { name: 'oidcGroupsClaim', kind: 'string', fallback: '', help: "claim that holds the user's groups" },
    { name: 'oidcGroupsPrefix', kind: 'string', fallback: '', help: 'prefix for group names' },
    {
      name: 'oidcRequiredClaim',
      kind: 'list',
      keyed: true,
      fallback: [],
      help: 'claim=value pairs that ID tokens must contain',
    },
    { name: 'oidcSigningAlgs', kind: 'list', fallback: ['RS256'], help: 'accepted signature algorithms of ID tokens' },
    {
      name: 'authenticationTokenWebhookConfigFile',
      kind: 'path',
      fallback: '',
      help: 'kubeconfig of a webhook that authenticates bearer tokens',
    },
    {
      name: 'authorizationMode',
      kind: 'list',
      // No authorizer after AlwaysAllow is asked, so adding one would leave the API open.
      isReplaced: (earlier: readonly string[]) => earlier.includes('AlwaysAllow'),
      fallback: ['Node', 'RBAC'],
      choices: ['AlwaysAllow', 'AlwaysDeny', 'Node', 'RBAC', 'Webhook'],
      help: 'authorizers, in the order in which they are asked',
    },
    {
      name: 'authorizationWebhookConfigFile',
      kind: 'path',
      fallback: '',
      help: 'kubeconfig of the authorization webhook; required with the mode Webhook',
    },
    {
      name: 'authorizationConfig',
      kind: 'path',
      fallback: '',
      help: 'AuthorizationConfiguration file, with the authorizers and any number of webhooks; replaces --authorization-mode',
    },
  ],
} as const satisfies OptionGroups;
