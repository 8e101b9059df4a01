// A server stores the secrets of its token files as bootstrap tokens, so that every server admits the same nodes.

import { statSync } from 'node:fs';
import { isApiError, unlessAlreadyExists, unlessNotFound } from '../../apimachinery/api-error.ts';
import { configmaps, secrets } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { newSecretAdvice } from '../../config/secret-strength.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { tokenKey, tokenSecret } from './bootstrap-tokens.ts';
import { type TokenRole, tokenRoles } from './token.ts';
import {
  isJoinSecret,
  type JoinSecret,
  readTokenFile,
  type TokenFiles,
  tokenFileFlags,
  tokenFileOf,
} from './token-file.ts';

/** The role of each secret that was ever stored, by its token's id. It keeps an old file from bringing back a revoked secret. */
const historyKey = { namespace: 'kube-system', name: 'balsa-join-secrets' };

export interface JoinSecretsOptions {
  readonly files: TokenFiles;
  readonly client: ApiClient;
  /** Secrets lie unencrypted in an external etcd. */
  readonly isReadableInEtcd: boolean;
  readonly logger: Logger;
}

/** Replaces the role's secret with one that is new to the cluster. Returns the role that the secret admits, if any. */
async function storeOnce(client: ApiClient, role: TokenRole, secret: JoinSecret): Promise<string | undefined> {
  const history = new Map(Object.entries((await unlessNotFound(client.get(configmaps, historyKey)))?.data ?? {}));
  if (history.has(secret.id))
    return (await unlessNotFound(client.get(secrets, tokenKey(secret.id)))) && history.get(secret.id);
  const fields = { 'proof-key': secret.proofKey, description: `from ${tokenFileFlags[role]}` };
  await unlessAlreadyExists(client.create(secrets, tokenSecret(role, secret, fields)));
  for (const [id, itsRole] of history) if (itsRole === role) await unlessNotFound(client.delete(secrets, tokenKey(id)));
  // Last, so that a start that is cut off repeats the rest.
  await unlessAlreadyExists(client.create(configmaps, { metadata: { ...historyKey } }));
  await client.patch(configmaps, historyKey, { data: { [secret.id]: role } }, { type: 'merge' });
  return role;
}

async function storeFile(options: JoinSecretsOptions, role: TokenRole): Promise<void> {
  const { files, client, logger } = options;
  const [flag, path] = [tokenFileFlags[role], tokenFileOf(files, role)];
  if (path === '') return;
  const stats = statSync(path, { throwIfNoEntry: false });
  // k3s's token may come from a flag, a variable or another file than config.yaml.
  const isInFile = files.k3s?.secrets[role === 'server' ? 'serverTokenFile' : 'tokenFile'] === undefined;
  if (isInFile && stats === undefined)
    return logger.warn(`${flag}: ${path} is missing; the cluster's join secrets are unchanged`);
  if (isInFile && stats!.mode & 0o004) logger.warn(`${flag}: every user may read the secret: chmod 600 ${path}`);
  const secret = readTokenFile(files, role);
  if (!isJoinSecret(secret)) return;
  if (role === 'server' && options.isReadableInEtcd)
    throw new Error(`${flag}: anyone who can read etcd would get it: run balsactl secrets-encrypt rotate, and restart`);
  const admits = await storeOnce(client, role, secret);
  if (admits === undefined) logger.warn(`${flag}: the secret in ${path} was revoked or replaced, and admits no node`);
  else if (admits !== role)
    throw new Error(`${flag}: ${path} holds the ${admits}s' secret, and ${role}s need their own: ${newSecretAdvice}`);
}

/** Returns what went wrong: a bad file or a webhook that is down must not keep a cluster's server from starting. */
export async function storeJoinSecrets(options: JoinSecretsOptions): Promise<string | undefined> {
  const problems: string[] = [];
  for (const role of tokenRoles)
    await storeFile(options, role).catch((error: unknown) => {
      const message = errorMessage(error);
      problems.push(isApiError(error) ? `${tokenFileFlags[role]} is not stored (${message}): restart balsad` : message);
    });
  for (const problem of problems) options.logger.warn(problem);
  return problems.join('; ') || undefined;
}
