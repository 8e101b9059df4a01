import { X509Certificate } from 'node:crypto';
import { errorMessage } from '../../lib/errors.ts';
import { apiServerConfigVersions, type ConfigKind, checkKind, parseConfigFile } from '../config-files/config-file.ts';
import { FieldError, oneOf, required, requireUnique } from '../config-files/shape.ts';
import { type ClaimRules, claimRuleFields, identityMapper } from './claim-mappings.ts';
import type { IdTokenIssuer } from './id-token.ts';
import { type IdTokenSource, idTokens } from './openid-connect.ts';

interface Issuer {
  readonly url?: string;
  readonly discoveryURL?: string;
  readonly certificateAuthority?: string;
  readonly audiences?: readonly string[];
  readonly audienceMatchPolicy?: string;
}

interface Anonymous {
  readonly enabled?: boolean;
  readonly conditions?: readonly { readonly path?: string }[];
}

interface Document {
  readonly jwt?: readonly (ClaimRules & { readonly issuer?: Issuer })[];
  readonly anonymous?: Anonymous;
}

const kind: ConfigKind = {
  kind: 'AuthenticationConfiguration',
  apiVersions: apiServerConfigVersions,
  fields: {
    jwt: [
      {
        issuer: {
          url: 'string',
          discoveryURL: 'string',
          certificateAuthority: 'string',
          audiences: ['string'],
          audienceMatchPolicy: 'string',
        },
        ...claimRuleFields,
      },
    ],
    anonymous: { enabled: 'boolean', conditions: [{ path: 'string' }] },
  },
};

const signingAlgorithms = ['RS', 'PS', 'ES'].flatMap((family) => [256, 384, 512].map((bits) => `${family}${bits}`));

/** The content of the file of `--authentication-config`. */
export interface AuthenticationConfig {
  readonly issuers: readonly IdTokenSource[];
  /** Whether a request for this path may be anonymous; undefined if the file leaves that to `--anonymous-auth`. */
  readonly allowsAnonymous: ((path: string) => boolean) | undefined;
}

/** The server options that the file must agree with. */
export interface AuthenticationContext {
  readonly serviceAccountIssuer: string;
  readonly anonymousAuth: boolean;
}

export function parseAuthenticationConfig(
  text: string,
  file: string,
  { serviceAccountIssuer, anonymousAuth }: AuthenticationContext,
): AuthenticationConfig {
  return parseConfigFile(text, file, (document) => {
    const { jwt = [], anonymous } = checkKind<Document>(document, kind);
    requireUnique(
      jwt.map(({ issuer }) => issuer?.url),
      'jwt[].issuer.url',
    );
    const issuers = jwt.map((entry, index) => {
      const issuer = issuerOf(entry.issuer ?? {}, `jwt[${index}].issuer`);
      if (issuer.issuerUrl === serviceAccountIssuer)
        throw new FieldError(`jwt[${index}].issuer.url`, "is the issuer of this cluster's service account tokens");
      return idTokens(issuer, identityMapper(entry, `jwt[${index}]`));
    });
    if (anonymous?.enabled === true && !anonymousAuth)
      throw new FieldError('anonymous.enabled', 'contradicts --anonymous-auth=false; remove one of them');
    return { issuers, allowsAnonymous: anonymous && anonymousPaths(anonymous) };
  });
}

function httpsUrl(text: string, field: string): string {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url?.protocol !== 'https:' || `${url.username}${url.password}${url.search}${url.hash}` !== '')
    throw new FieldError(field, `${JSON.stringify(text)} is not an https:// URL without user, query and fragment`);
  return text;
}

function issuerOf(issuer: Issuer, field: string): IdTokenIssuer {
  const { url, discoveryURL, certificateAuthority: ca, audienceMatchPolicy } = issuer;
  const audiences = required(issuer.audiences, `${field}.audiences`);
  for (const [index, audience] of audiences.entries()) required(audience, `${field}.audiences[${index}]`);
  if (audiences.length > 1 || audienceMatchPolicy)
    oneOf(audienceMatchPolicy, ['MatchAny'], `${field}.audienceMatchPolicy`);
  try {
    if (ca) new X509Certificate(ca);
  } catch (error) {
    throw new FieldError(`${field}.certificateAuthority`, `is not a certificate in PEM: ${errorMessage(error)}`);
  }
  return {
    issuerUrl: httpsUrl(required(url, `${field}.url`), `${field}.url`),
    ...(discoveryURL && { discoveryUrl: httpsUrl(discoveryURL, `${field}.discoveryURL`) }),
    ...(ca && { ca }),
    audiences,
    signingAlgorithms,
  };
}

function anonymousPaths({ enabled = false, conditions = [] }: Anonymous): (path: string) => boolean {
  if (conditions.length === 0) return () => enabled;
  if (!enabled) throw new FieldError('anonymous.conditions', 'need anonymous.enabled: true');
  const paths = new Set(conditions.map(({ path }, index) => required(path, `anonymous.conditions[${index}].path`)));
  return (path) => paths.has(path);
}
