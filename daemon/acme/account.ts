import { generateKeyPairSync } from 'node:crypto';
import { unlessNotFound } from '../apimachinery/api-error.ts';
import { secrets } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Clock } from '../lib/clock.ts';
import { errorMessage } from '../lib/errors.ts';
import { Mutex } from '../lib/mutex.ts';
import { ProxyAgent } from '../transport/http/proxy-agent.ts';
import { AcmeError } from './acme-error.ts';
import { type AcmeSession, openSession } from './acme-session.ts';

export interface AccountOptions {
  /** Acts as `system:serviceaccount:kube-system:balsa-acme`. */
  readonly client: ApiClient;
  readonly email: string;
  /** The URL of the directory. */
  readonly server: string;
  /** PEM of the CAs that verify the server. Default: those of Node.js. */
  readonly ca?: string | undefined;
  readonly clock: Clock;
}

/** One key for every server, each of which finds its account by it. */
const keySecret = { namespace: 'kube-system', name: 'balsa-acme-account' } as const;

export const newPrivateKey = (): string =>
  String(generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ type: 'pkcs8', format: 'pem' }));

/** The cluster's account with the ACME server. */
export class Account {
  readonly #options: AccountOptions;
  readonly #signal: AbortSignal;
  readonly #agent: ProxyAgent;
  readonly #mutex = new Mutex();
  /** A `Retry-After` at the login holds for all certificates. */
  #refusal: { readonly error: AcmeError; readonly until: number } | undefined;

  constructor(options: AccountOptions, signal: AbortSignal) {
    this.#options = options;
    this.#signal = signal;
    this.#agent = new ProxyAgent({ ca: options.ca, keepAlive: true, timeout: 5000 });
    signal.addEventListener('abort', () => this.#agent.destroy());
  }

  /** Registers the account, or brings its address up to date. */
  logIn(): Promise<AcmeSession> {
    const { server, email, clock } = this.#options;
    return this.#mutex.run(async () => {
      const { error: refusal, until = 0 } = this.#refusal ?? {};
      if (refusal !== undefined && until > clock.elapsed())
        throw new AcmeError(refusal.message, { ...refusal.details, retryAfterMs: until - clock.elapsed() });
      const accountKey = await this.#key();
      try {
        return await openSession({ server, email, accountKey, agent: this.#agent, signal: this.#signal });
      } catch (error) {
        if (!(error instanceof AcmeError))
          throw new Error(`cannot log in with secret ${keySecret.namespace}/${keySecret.name}: ${errorMessage(error)}`);
        this.#refusal = { error, until: clock.elapsed() + (error.details.retryAfterMs ?? 0) };
        throw error;
      }
    });
  }

  async #key(): Promise<string> {
    const { client } = this.#options;
    const secret =
      (await unlessNotFound(client.get(secrets, keySecret))) ??
      (await client.create(secrets, { metadata: keySecret, data: { 'tls.key': btoa(newPrivateKey()) } }));
    return atob(secret.data?.['tls.key'] ?? '');
  }
}
