import { compactVerify, decodeProtectedHeader, errors, type JSONWebKeySet, type JWTPayload } from 'jose';
import { goQuoted } from '../../apimachinery/go-value.ts';
import { ProxyAgent } from '../../transport/http/proxy-agent.ts';
import { trustWholeBundle } from '../../transport/tls/bundle.ts';
import { requestJson } from './https-json.ts';

export interface IdTokenIssuer {
  readonly issuerUrl: string;
  /** Default: the well-known path below `issuerUrl`. */
  readonly discoveryUrl?: string;
  /** A token must be meant for one of these. */
  readonly audiences: readonly string[];
  /** PEM of the CA of the issuer's certificate; absent: the host's. */
  readonly ca?: string;
  readonly signingAlgorithms: readonly string[];
}

/** The issuer may not be asked more often for keys that it did not have. */
const minRefreshMs = 10_000;
/** By so much an issuer's clock may be ahead. */
const leewaySeconds = 60;

const listed = (texts: readonly unknown[]) => `[${texts.map((text) => goQuoted(String(text))).join(' ')}]`;
/** As Go prints a time; `seconds` since 1970. */
const goTime = (seconds: number) =>
  `${(new Date(seconds * 1000).toJSON() ?? '0001-01-01T00:00:00').slice(0, 19).replace('T', ' ')} +0000 UTC`;

/** Checks ID tokens (OpenID Connect Core, 3.1.3.7). The issuer's keys are fetched when they are first needed and when they change. */
export class IdTokenVerifier {
  readonly #issuer: IdTokenIssuer;
  #keys: Promise<JSONWebKeySet> | undefined;
  #fetchedAt = Number.NEGATIVE_INFINITY;

  constructor(issuer: IdTokenIssuer) {
    this.#issuer = issuer;
  }

  /** `claims`: those of `token`, which names this issuer. Throws with why it does not count, in upstream's words. */
  async verify(token: string, { aud = [], exp, nbf }: JWTPayload): Promise<void> {
    const { audiences: accepted, signingAlgorithms } = this.#issuer;
    const audiences = [aud].flat();
    const now = Date.now() / 1000;
    if (!audiences.some((audience) => accepted.includes(audience)))
      throw new Error(`oidc: expected audience ${accepted.map(goQuoted).join(' or ')} got ${listed(audiences)}`);
    if (typeof exp !== 'number' || exp < now)
      throw new Error(`oidc: token is expired (Token Expiry: ${goTime(Number(exp))})`);
    if (nbf !== undefined && !(nbf <= now + leewaySeconds))
      throw new Error(`oidc: current time ${goTime(now)} before the nbf (not before) time: ${goTime(nbf)}`);
    const { alg = '', kid } = decodeProtectedHeader(token);
    if (!signingAlgorithms.includes(alg))
      throw new Error(
        `oidc: id token signed with unsupported algorithm, expected ${listed(signingAlgorithms)} got ${goQuoted(alg)}`,
      );
    if (await isSignedBy(await this.#currentKeys(), token, kid)) return;
    if (await isSignedBy(await this.#newerKeys(), token, kid)) return;
    throw new Error('failed to verify signature: failed to verify id token signature');
  }

  /** Rejects unless the issuer gives its keys. */
  async probe(): Promise<void> {
    await this.#fetch();
  }

  #currentKeys(): Promise<JSONWebKeySet> {
    return this.#keys ?? this.#newerKeys();
  }

  /** Anybody can make a token that asks for this: when the issuer does not answer, the keys that it had go on counting. */
  #newerKeys(): Promise<JSONWebKeySet> {
    const former = this.#keys;
    if (former !== undefined && performance.now() - this.#fetchedAt < minRefreshMs) return former;
    this.#fetchedAt = performance.now();
    const fetching = this.#fetch();
    if (former === undefined) this.#keys = fetching;
    fetching.then(
      () => (this.#keys = fetching),
      () => (this.#keys = former),
    );
    return fetching;
  }

  async #fetch(): Promise<JSONWebKeySet> {
    const { issuerUrl, discoveryUrl, ca } = this.#issuer;
    const agent = new ProxyAgent({ ca, ...trustWholeBundle });
    const discovery = discoveryUrl ?? `${issuerUrl.replace(/\/$/, '')}/.well-known/openid-configuration`;
    const found = (await requestJson(discovery, { agent })) as { issuer?: string; jwks_uri?: string };
    if (found.issuer !== issuerUrl || found.jwks_uri === undefined)
      throw new Error(
        `oidc: issuer did not match the issuer returned by provider, expected "${issuerUrl}" got "${found.issuer}"`,
      );
    const set = (await requestJson(found.jwks_uri, { agent })) as JSONWebKeySet | null;
    if (!Array.isArray(set?.keys)) throw new Error(`oidc: ${found.jwks_uri} has no keys`);
    return set;
  }
}

/** A token that names no key may be of any. */
async function isSignedBy({ keys }: JSONWebKeySet, token: string, kid: string | undefined): Promise<boolean> {
  for (const key of keys.filter((one) => one.kty !== 'oct' && (kid === undefined || one.kid === kid))) {
    try {
      const { protectedHeader } = await compactVerify(token, key);
      // With `b64: false`, the signed payload would differ from the bytes that were read as claims (RFC 7797).
      return protectedHeader.b64 !== false;
    } catch (error) {
      // Not by this key, or it is one for another algorithm.
      if (!(error instanceof errors.JOSEError || error instanceof TypeError)) throw error;
    }
  }
  return false;
}
