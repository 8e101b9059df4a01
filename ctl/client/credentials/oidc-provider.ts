// The auth-provider `oidc`: an ID token in the kubeconfig, which a refresh token renews.
import { statSync } from 'node:fs';
import { isMap, isSeq, parseDocument } from 'yaml';
import { readTextFile } from '../../../daemon/apimachinery/text-file.ts';
import { type KubeconfigEntry, readEntryAgain } from '../../../daemon/client/kubeconfig.ts';
import { warnOnStderr } from '../../../daemon/config/repeated-flags.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { type HttpRequest, requestText, targetOf } from '../../../daemon/transport/http/client.ts';
import { ProxyAgent } from '../../../daemon/transport/http/proxy-agent.ts';
import { KubeconfigFields } from '../kubeconfig-fields.ts';
import { rewriteKubeconfig } from '../rewrite-kubeconfig.ts';
import { type CredentialSource, expiryOfToken, loginRetryMs } from './credential.ts';

type Tokens = Readonly<Record<'id-token' | 'refresh-token', string>>;

/** A token must not expire on its way to the server. */
const expiryMarginMs = 10_000;

const isFresh = (tokens: Tokens): boolean => (expiryOfToken(tokens['id-token']) ?? 0) > Date.now() + expiryMarginMs;

function configOf(user: KubeconfigEntry): KubeconfigFields {
  const fields = KubeconfigFields.of(user);
  const provider = fields.map('auth-provider');
  const config = provider?.map('config');
  if (provider?.text('name') !== 'oidc' || config === undefined)
    throw fields.invalid('auth-provider', 'must be oidc, with a config: use an exec plugin for other providers');
  return config;
}

const tokensIn = (config: KubeconfigFields): Tokens => ({
  'id-token': config.text('id-token') ?? '',
  'refresh-token': config.text('refresh-token') ?? '',
});

function issuerCa(config: KubeconfigFields): string | undefined {
  const data = config.text('idp-certificate-authority-data');
  // Unlike other paths of a kubeconfig, kubectl reads this one from the working directory.
  const path = config.text('idp-certificate-authority');
  return data === undefined ? path && readTextFile(path) : Buffer.from(data, 'base64').toString();
}

async function askIssuer(
  url: string,
  request: Pick<HttpRequest, 'agent' | 'method' | 'headers' | 'body' | 'auth'>,
): Promise<Record<string, string | undefined>> {
  if (!url.startsWith('https://')) throw new Error(`${JSON.stringify(url)} is not an https:// URL`);
  const { code, text } = await requestText({
    ...targetOf(new URL(url)),
    ...request,
    timeoutMs: 30_000,
    maxBytes: 1 << 20,
  });
  try {
    return { ...JSON.parse(text) };
  } catch {
    return { error: `status ${code} without JSON` };
  }
}

async function refresh(config: KubeconfigFields, refreshToken: string): Promise<Tokens> {
  if (refreshToken === '') throw new Error('the kubeconfig has no refresh-token');
  const agent = new ProxyAgent({ ca: issuerCa(config), rejectUnauthorized: true });
  const issuer = config.text('idp-issuer-url')?.replace(/\/$/, '') ?? '';
  const { token_endpoint: endpoint } = await askIssuer(`${issuer}/.well-known/openid-configuration`, { agent });
  if (endpoint === undefined) throw new Error(`${issuer} publishes no token_endpoint`);

  const post = (fields: Record<string, string>, auth?: string) =>
    askIssuer(endpoint, {
      agent,
      auth,
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
      body: String(new URLSearchParams({ grant_type: 'refresh_token', refresh_token: refreshToken, ...fields })),
    });
  const [id, secret] = [config.text('client-id') ?? '', config.text('client-secret') ?? ''];
  // Some issuers take the client's credentials only in the header, and others only in the form.
  let reply = await post({}, `${encodeURIComponent(id)}:${encodeURIComponent(secret)}`);
  if (reply['error'] !== undefined) reply = await post({ client_id: id, ...(secret && { client_secret: secret }) });

  if (!reply['id_token']) throw new Error(`${issuer} answers ${reply['error'] ?? 'without an id_token'}`);
  return { 'id-token': reply['id_token'], 'refresh-token': reply['refresh_token'] || refreshToken };
}

/** Many issuers take a refresh token only once, so kubectl and the next command need the new one. */
function save({ file, name }: KubeconfigEntry, tokens: Tokens): void {
  try {
    rewriteKubeconfig(file.path, (text) => {
      const document = parseDocument(text);
      const users = document.get('users');
      const index = isSeq(users) ? users.items.findIndex((user) => isMap(user) && user.get('name') === name) : -1;
      for (const [field, token] of Object.entries(tokens))
        document.setIn(['users', index, 'user', 'auth-provider', 'config', field], token);

      const isJson = text.trimStart().startsWith('{');
      return { text: isJson ? `${JSON.stringify(document, null, 2)}\n` : document.toString({ lineWidth: 0 }) };
    });
  } catch (error) {
    warnOnStderr(`the refreshed OIDC tokens are not saved, so you may have to log in again: ${errorMessage(error)}`);
  }
}

export function oidcProvider(user: KubeconfigEntry): CredentialSource {
  const config = configOf(user);
  let lastRead = tokensIn(config);
  let tokens = lastRead;
  let renewal: Promise<void> | undefined;
  let renewAgainAt = 0;

  async function renew(): Promise<void> {
    // kubectl may have used the refresh token meanwhile. A pipe cannot be read again.
    if (statSync(user.file.path, { throwIfNoEntry: false })?.isFile()) {
      const stored = tokensIn(configOf(readEntryAgain(user) ?? user));
      if (stored['id-token'] !== lastRead['id-token']) tokens = stored;
      lastRead = stored;
    }
    if (isFresh(tokens)) return;

    tokens = await refresh(config, tokens['refresh-token']).catch((error: unknown) => {
      throw new Error(`cannot refresh the OIDC id-token: ${errorMessage(error)}\nhint: log in again`);
    });
    save(user, tokens);
  }

  return {
    async token() {
      if (!isFresh(tokens) && Date.now() >= renewAgainAt) {
        renewAgainAt = Infinity;
        renewal = renew().finally(() => (renewAgainAt = Date.now() + loginRetryMs));
      }
      await renewal;
      return tokens['id-token'];
    },
    refusalHint: "log in again, and check the cluster's oidc-issuer-url and oidc-client-id",
  };
}
