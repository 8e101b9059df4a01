import { errorMessage } from '../../../daemon/lib/errors.ts';
import type { KeyPair } from '../../../daemon/transport/tls/certificate.ts';
import { describeKubeconfig, type FoundKubeconfig } from '../find-kubeconfig.ts';
import { KubeconfigFields } from '../kubeconfig-fields.ts';
import type { CredentialSource } from './credential.ts';
import { readExecConfig } from './exec-config.ts';
import { type ExecOptions, execPlugin } from './exec-plugin.ts';
import { oidcProvider } from './oidc-provider.ts';
import { tokenFile } from './token-file.ts';

/** Holds the credential of the balsactl that started this one. */
const parentVariable = 'BALSACTL_PARENT_CREDENTIAL';
const maxRecentTokens = 16;

/** Follows client-go's precedence: an exec plugin runs only if the user has no other credential. */
function sourceOf({ context, entries }: FoundKubeconfig, options: ExecOptions): CredentialSource {
  const inherited = process.env[parentVariable];
  if (inherited) {
    const { token, certificate } = JSON.parse(inherited) as { token?: string; certificate?: KeyPair };
    return { token: () => token, certificate: () => certificate };
  }

  const user = KubeconfigFields.of(entries.user);
  const { cert, key } = context;
  if (cert !== undefined && key === undefined)
    throw user.invalid('client-key', 'must be set with a client-certificate');
  const certificate = () => (cert === undefined || key === undefined ? undefined : { cert, key });

  const token = user.text('token')?.trim();
  const tokenPath = user.path('tokenFile');
  const exec = user.map('exec');
  const hasProvider = user.value('auth-provider') !== undefined;
  if (tokenPath !== undefined) return { ...tokenFile(tokenPath, token), certificate };
  if (token || cert !== undefined) return { token: () => token, certificate };
  if (exec !== undefined && hasProvider) throw user.invalid('exec', 'cannot be combined with an auth-provider');
  if (hasProvider) return oidcProvider(entries.user);
  if (exec !== undefined)
    return execPlugin(readExecConfig(exec, KubeconfigFields.of(entries.cluster), context.ca), options);

  const { file, at, name } = entries.user;
  const problem = user.value('username') ? 'has a password, which Kubernetes does not accept' : 'has no credential';
  throw file.invalid(at, `user ${JSON.stringify(name)} ${problem}: set token, tokenFile, exec or client-certificate`);
}

function impersonationHeaders(user: KubeconfigFields): Record<string, string[]> {
  const headers: Record<string, string[]> = {};
  const add = (name: string, values: string | string[] = []): void => {
    if (values.length > 0) headers[`impersonate-${name}`] = [values].flat();
  };
  add('user', user.text('as'));
  add('uid', user.text('as-uid'));
  add('group', user.texts('as-groups'));
  const extra = user.map('as-user-extra');
  for (const key of extra?.names() ?? []) add(`extra-${encodeURIComponent(key)}`, extra?.texts(key));

  if (Object.keys(headers).length > 0 && user.text('as') === undefined)
    throw user.invalid('as', 'must name a user if as-uid, as-groups or as-user-extra is set');
  return headers;
}

/** What the user of a kubeconfig presents to a server. Ask for each request, because credentials expire. */
export class UserCredentials {
  /** The user of `as`. */
  readonly impersonated: string | undefined;
  /** The tokens that were handed out, newest first. */
  recentTokens: readonly string[] = [];
  readonly source: CredentialSource;
  readonly #impersonation: Record<string, string[]>;
  readonly #kubeconfig: FoundKubeconfig;

  constructor(kubeconfig: FoundKubeconfig, options: ExecOptions) {
    this.#kubeconfig = kubeconfig;
    this.source = sourceOf(kubeconfig, options);
    this.#impersonation = impersonationHeaders(KubeconfigFields.of(kubeconfig.entries.user));
    this.impersonated = this.#impersonation['impersonate-user']?.[0];
  }

  certificate(): KeyPair | undefined {
    try {
      return this.source.certificate?.();
    } catch (error) {
      throw this.#unusable(error);
    }
  }

  /** Send these only to a server whose certificate was verified. */
  async headers(): Promise<Record<string, string | string[]>> {
    const token = await this.#token();
    return { ...this.#impersonation, ...(token && { authorization: `Bearer ${token}` }) };
  }

  /**
   * Returns the environment for a child balsactl with the same kubeconfig. The child then runs no exec plugin,
   * which would have no terminal, and whose messages would mix with the child's output.
   */
  async environmentForChild(): Promise<NodeJS.ProcessEnv> {
    if (this.#kubeconfig.context.cert !== undefined) return process.env;
    const credential = { token: await this.#token(), certificate: this.certificate() };
    return { ...process.env, [parentVariable]: JSON.stringify(credential) };
  }

  async #token(): Promise<string | undefined> {
    try {
      const token = await this.source.token?.();
      if (!token) return undefined;
      // grpc-js would quote such a token in its error.
      if (/[^ -~]/.test(token)) throw new Error('the token has a line break, or a character that is not ASCII');
      this.recentTokens = [...new Set([token, ...this.recentTokens])].slice(0, maxRecentTokens);
      return token;
    } catch (error) {
      throw this.#unusable(error);
    }
  }

  #unusable(cause: unknown): Error {
    return new Error(`cannot use ${describeKubeconfig(this.#kubeconfig)}: ${errorMessage(cause)}`);
  }
}

const users = new WeakMap<FoundKubeconfig, UserCredentials>();

/** All connections of a command share the credentials, so its user logs in once. The first caller's `options` hold. */
export function credentialsOf(kubeconfig: FoundKubeconfig, options: ExecOptions = {}): UserCredentials {
  return users.getOrInsertComputed(kubeconfig, () => new UserCredentials(kubeconfig, options));
}

/** Returns the tokens that a support bundle must hide. It starts no login. */
export const knownTokens = (kubeconfig: FoundKubeconfig): string[] =>
  [kubeconfig.context.token ?? [], users.get(kubeconfig)?.recentTokens ?? []].flat();
