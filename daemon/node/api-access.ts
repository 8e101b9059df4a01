import type { AccessOptions } from '../api/access.ts';
import { ingressNodeChoice } from '../apimachinery/balsa/ingress-nodes.ts';
import { readTextFile } from '../apimachinery/text-file.ts';
import { readKubeconfig } from '../client/kubeconfig.ts';
import { type Config, ConfigError } from '../config/config.ts';
import { errorMessage } from '../lib/errors.ts';

/** Returns the API's authentication and authorization options. Throws ConfigError if they are incomplete. */
export function accessOf(config: Config): AccessOptions {
  const kubeconfig = (flag: string, path: string) => {
    try {
      return readKubeconfig(path);
    } catch (error) {
      throw new ConfigError(`${flag}: ${errorMessage(error)}`);
    }
  };
  if (config.oidcIssuerUrl !== '' && (config.oidcClientId === '' || !config.oidcIssuerUrl.startsWith('https://'))) {
    throw new ConfigError('--oidc-issuer-url: needs --oidc-client-id, and an https:// URL');
  }
  for (const issuer of config.serviceAccountIssuer) {
    if (/\s/.test(issuer) || (issuer.includes(':') && !URL.canParse(issuer)))
      throw new ConfigError(`--service-account-issuer: ${JSON.stringify(issuer)} is not a valid URL`);
    if (issuer === config.oidcIssuerUrl)
      throw new ConfigError('--service-account-issuer: must differ from --oidc-issuer-url');
  }
  if (config.authorizationMode.includes('Webhook') && config.authorizationWebhookConfigFile === '') {
    throw new ConfigError('--authorization-mode: Webhook needs --authorization-webhook-config-file');
  }
  if (config.authenticationConfig !== '' && config.oidcIssuerUrl !== '')
    throw new ConfigError('--authentication-config replaces the --oidc-* options: move that issuer into the file');
  const saysModes = config.authorizationMode.join() !== 'Node,RBAC' || config.authorizationWebhookConfigFile !== '';
  if (config.authorizationConfig !== '' && saysModes)
    throw new ConfigError(
      '--authorization-config replaces --authorization-mode and --authorization-webhook-config-file: remove those',
    );
  const { authenticationTokenWebhookConfigFile: tokenWebhook, authorizationWebhookConfigFile: accessWebhook } = config;
  return {
    ...ingressNodeChoice(config),
    anonymous: config.anonymousAuth,
    authenticationConfig: config.authenticationConfig || undefined,
    authorizationConfig: config.authorizationConfig || undefined,
    modes: config.authorizationMode as NonNullable<AccessOptions['modes']>,
    ...(config.tokenAuthFile === '' ? {} : { tokenFile: config.tokenAuthFile }),
    ...(tokenWebhook && { tokenWebhook: kubeconfig('--authentication-token-webhook-config-file', tokenWebhook) }),
    ...(accessWebhook && { accessWebhook: kubeconfig('--authorization-webhook-config-file', accessWebhook) }),
    ...(config.oidcIssuerUrl && {
      openIdConnect: {
        issuerUrl: config.oidcIssuerUrl,
        clientId: config.oidcClientId,
        ...(config.oidcCaFile && { ca: readTextFile(config.oidcCaFile) }),
        usernameClaim: config.oidcUsernameClaim,
        usernamePrefix: config.oidcUsernamePrefix,
        groupsClaim: config.oidcGroupsClaim,
        groupsPrefix: config.oidcGroupsPrefix,
        requiredClaims: config.oidcRequiredClaim,
        signingAlgorithms: config.oidcSigningAlgs,
      },
    }),
  };
}
