import { createLocalJWKSet, errors, type JSONWebKeySet, type JWTPayload, jwtVerify } from 'jose';
import { authenticated } from './authenticator.ts';
import { isFrom, type TokenSource, type TokenUser } from './bearer-token.ts';
import { requestJson } from './https-json.ts';

/** The `--oidc-*` flags of kube-apiserver. */
export interface OpenIdConnectOptions {
  readonly issuerUrl: string;
  readonly clientId: string;
  /** PEM of the authority of the issuer's certificate; absent: the host's. */
  readonly ca?: string;
  readonly usernameClaim: string;
  /** `-`: none. Empty: the issuer's URL and `#`, unless users are known by their email. */
  readonly usernamePrefix: string;
  readonly groupsClaim: string;
  readonly groupsPrefix: string;
  /** `claim=value` each. */
  readonly requiredClaims: readonly string[];
  readonly signingAlgorithms: readonly string[];
}

/** The issuer may not be asked more often for keys that it did not have. */
const minRefreshMs = 10_000;
/** A client sends the same token with every request: it is not checked every time. */
const knownMs = 10_000;
const maxKnown = 4096;

/** ID tokens of an OpenID Connect issuer, whose keys are fetched when they are first needed and when they change. */
export function openIdConnect(options: OpenIdConnectOptions): TokenSource {
  const { issuerUrl, clientId, ca } = options;
  const tls = ca === undefined ? {} : { ca };
  let keys: Promise<ReturnType<typeof createLocalJWKSet>> | undefined;
  let fetchedAt = Number.NEGATIVE_INFINITY;

  const fetchKeys = async (): Promise<ReturnType<typeof createLocalJWKSet>> => {
    const base = issuerUrl.replace(/\/$/, '');
    const found = (await requestJson(`${base}/.well-known/openid-configuration`, tls)) as {
      issuer?: string;
      jwks_uri?: string;
    };
    if (found.issuer !== issuerUrl || found.jwks_uri === undefined) {
      throw new Error(
        `oidc: issuer did not match the issuer returned by provider, expected "${issuerUrl}" got "${found.issuer}"`,
      );
    }
    return createLocalJWKSet((await requestJson(found.jwks_uri, tls)) as JSONWebKeySet);
  };
  const currentKeys = (isStale: boolean): Promise<ReturnType<typeof createLocalJWKSet>> => {
    if (keys === undefined || (isStale && performance.now() - fetchedAt > minRefreshMs)) {
      fetchedAt = performance.now();
      const fetching = fetchKeys();
      keys = fetching;
      fetching.catch(() => {
        // The next token asks again.
        if (keys === fetching) keys = undefined;
      });
    }
    return keys;
  };
  const verify = async (token: string, isStale: boolean): Promise<JWTPayload> => {
    const settings = {
      issuer: issuerUrl,
      audience: clientId,
      requiredClaims: ['exp'],
      algorithms: [...options.signingAlgorithms],
    };
    try {
      return (await jwtVerify(token, await currentKeys(isStale), settings)).payload;
    } catch (error) {
      if (!isStale && error instanceof errors.JWKSNoMatchingKey) return verify(token, true);
      throw new Error(`oidc: verify token: ${(error as Error).message}`);
    }
  };

  const userOf = async (token: string): Promise<TokenUser> => {
    const claims = await verify(token, false);
    for (const required of options.requiredClaims) {
      const [claim = '', ...value] = required.split('=');
      if (claims[claim] !== value.join('=')) throw new Error(`oidc: required claim ${claim} value does not match`);
    }
    const { usernameClaim, usernamePrefix, groupsClaim, groupsPrefix } = options;
    const username = claims[usernameClaim];
    if (typeof username !== 'string' || username === '') {
      throw new Error(`oidc: parse username claims "${usernameClaim}": claim not present`);
    }
    if (usernameClaim === 'email' && 'email_verified' in claims && claims['email_verified'] !== true)
      throw new Error('oidc: email not verified');
    const implied = usernameClaim === 'email' ? '' : `${issuerUrl}#`;
    const prefix = usernamePrefix === '-' ? '' : usernamePrefix === '' ? implied : usernamePrefix;
    const groups = groupsClaim === '' ? [] : [claims[groupsClaim] ?? []].flat();
    if (!groups.every((group) => typeof group === 'string')) {
      throw new Error(`oidc: parse groups claim "${groupsClaim}": not a string or an array of strings`);
    }
    const names = groups.map((group) => `${groupsPrefix}${String(group)}`);
    return { identity: authenticated({ name: `${prefix}${username}`, groups: names }) };
  };

  const known = new Map<string, { readonly user: TokenUser; readonly until: number }>();
  return {
    name: 'oidc',
    async authenticate(token) {
      const found = known.get(token);
      if (found !== undefined && found.until > performance.now()) return found.user;
      if (!isFrom(issuerUrl, token)) return undefined;
      const user = await userOf(token);
      if (known.size >= maxKnown) known.clear();
      known.set(token, { user, until: performance.now() + knownMs });
      return user;
    },
  };
}
