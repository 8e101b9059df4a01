import type { KeyPair } from '../../../daemon/transport/tls/certificate.ts';

/** One of the ways in which a kubeconfig's user authenticates. It is asked again for each request. */
export interface CredentialSource {
  certificate?(): KeyPair | undefined;
  token?(): string | undefined | Promise<string>;
  /** The server has refused the credential, so a cached one should be replaced. */
  onRefused?(): void;
  /** What the user can do about a refusal, if a new kubeconfig would not help. */
  readonly refusalHint?: string;
}

/**
 * After a login fails, the next attempt waits this long. The console repeats dozens of requests,
 * and each attempt may open a browser or count towards a lockout.
 */
export const loginRetryMs = 10_000;

/** Returns when a JWT expires, in milliseconds, or undefined for another kind of token. The signature is not checked. */
export function expiryOfToken(token: string): number | undefined {
  try {
    const { exp } = JSON.parse(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString());
    return typeof exp === 'number' ? exp * 1000 : undefined;
  } catch {
    return undefined; // Static tokens and those of webhooks have any form.
  }
}
