import { lineOfField, lineOfJsonError } from '../../apimachinery/source-lines.ts';
import { InputError, readTextFile } from '../../apimachinery/text-file.ts';
import type { CredentialPaths } from '../../config/kubelet-settings.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { RegistryAuth } from '../runtime/runtime.ts';
import { CredentialProvider } from './credential-provider.ts';
import { readProviderConfig } from './credential-provider-config.ts';
import { type Entries, matchingAuths } from './pull-secrets.ts';
import { repositoryOf } from './reference.ts';

/** Returns the node's own credentials for an image, the most specific first. `problems` names the sources that failed. */
export type NodeCredentials = (
  image: string,
  signal?: AbortSignal,
) => Promise<{ auths: RegistryAuth[]; problems: string[] }>;

interface Source {
  readonly name: string;
  entries(repository: string, signal: AbortSignal | undefined): Entries | Promise<Entries>;
}

const loginFields = ['auth', 'password', 'identitytoken', 'registrytoken'];

function readAuthFile(path: string, logger: Logger): Entries {
  const text = readTextFile(path);
  let auths: unknown;
  try {
    auths = Object(JSON.parse(text)).auths;
  } catch {
    throw new InputError(path, lineOfJsonError(text), 'not valid JSON'); // The parser's message would quote the credentials.
  }
  if (typeof auths !== 'object' || auths === null)
    throw new InputError(path, lineOfField(text, 'auths'), 'has no "auths", as docker login writes them');
  for (const [registry, entry] of Object.entries(auths)) {
    if (!loginFields.some((field) => typeof entry?.[field] === 'string' && entry[field] !== ''))
      throw new InputError(
        path,
        lineOfField(text, ['auths', registry]),
        `auths has no password for ${registry}: log in without "credsStore" and "credHelpers"`,
      );
    if (entry.auth && !Buffer.from(String(entry.auth), 'base64').includes(':'))
      logger.warn(
        `${path}:${lineOfField(text, ['auths', registry, 'auth'])}: auth of ${registry} is not user:password in base64`,
      );
  }
  return auths as Entries;
}

/** The auth file is read at each pull, and the providers' configuration once. Throws when either cannot be used now. */
export function createNodeCredentials(
  paths: CredentialPaths,
  logger: Logger,
  lastLoginsFor?: (image: string) => RegistryAuth[],
): NodeCredentials {
  const { authFile, providerConfig, providerBinDir } = paths;
  const sources: Source[] = [];
  if (authFile !== '') {
    try {
      readAuthFile(authFile, logger);
    } catch (error) {
      throw new Error(`--registry-auth-file: ${errorMessage(error)}`);
    }
    sources.push({ name: '--registry-auth-file', entries: () => readAuthFile(authFile, logger) });
  }
  for (const config of providerConfig === '' ? [] : readProviderConfig(providerConfig, providerBinDir)) {
    const provider = new CredentialProvider(config);
    sources.push({ name: `credential provider ${config.name}`, entries: (...args) => provider.provide(...args) });
  }
  return async (image, signal) => {
    const repository = repositoryOf(image);
    const found: ReturnType<typeof matchingAuths> = [];
    const problems: string[] = [];
    for (const { name, entries } of sources) {
      try {
        found.push(...matchingAuths(await entries(repository, signal), repository));
      } catch (err) {
        signal?.throwIfAborted();
        logger.warn({ err, source: name, image }, 'cannot get registry credentials');
        problems.push(`${name}: ${errorMessage(err)}`);
      }
    }
    const auths = found.sort((a, b) => b.rank - a.rank).map(({ auth }) => auth);
    return { auths: auths.concat(lastLoginsFor?.(image) ?? []), problems };
  };
}
