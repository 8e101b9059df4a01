// --token-file and --server-token-file: join secrets that the user chooses before the cluster exists.

import { scryptSync } from 'node:crypto';
import { readTextFile } from '../../apimachinery/text-file.ts';
import type { Config } from '../../config/config.ts';
import { newSecretAdvice, secretWeakness } from '../../config/secret-strength.ts';
import { errorMessage } from '../../lib/errors.ts';
import { type JoinToken, parseToken, type TokenRole, tokenPart, tokenRoles } from './token.ts';

export type TokenFiles = Pick<Config, 'tokenFile' | 'serverTokenFile' | 'k3s'>;

/** The values derived from a join secret: a bootstrap token, and the key of the proofs. */
export interface JoinSecret {
  readonly id: string;
  readonly secret: string;
  readonly proofKey: string;
}

export const tokenFileFlags = { agent: '--token-file', server: '--server-token-file' } as const;

export const tokenFileOf = (files: TokenFiles, role: TokenRole): string =>
  role === 'server' ? files.serverTokenFile : files.tokenFile;

const weakness = (text: string): string | undefined =>
  /^[!-~]*$/.test(text) ? secretWeakness(text) : 'must be one line of ASCII without spaces';

/** Every release must derive the same. scrypt slows down an impostor that tries guesses against a node's proof. */
function derive(text: string): JoinSecret {
  const bytes = scryptSync(text, 'balsa join secret v1', 54, { N: 2 ** 14, r: 8, p: 1 });
  return {
    id: tokenPart(bytes.subarray(0, 6)),
    secret: tokenPart(bytes.subarray(6, 22)),
    proofKey: bytes.subarray(22).toString('hex'),
  };
}

/** The file holds a join secret, or a token of `balsactl token create`. Errors never quote it. */
export function readTokenFile(files: TokenFiles, role: TokenRole): JoinSecret | JoinToken | undefined {
  const [path, flag] = [tokenFileOf(files, role), tokenFileFlags[role]];
  if (path === '') return undefined;
  const fromK3s = files.k3s?.secrets[role === 'server' ? 'serverTokenFile' : 'tokenFile'];
  if (fromK3s !== undefined) return derive(fromK3s);
  let text: string;
  try {
    text = readTextFile(path).trim();
  } catch (error) {
    throw new Error(`${flag}: cannot read ${path}: ${errorMessage(error)}`);
  }
  if (text.includes('@sha256:')) return parseToken(text, flag);
  const problem = weakness(text);
  if (problem !== undefined) throw new Error(`${flag}: the secret in ${path} ${problem}: ${newSecretAdvice}`);
  return derive(text);
}

export const isJoinSecret = (read: JoinSecret | JoinToken | undefined): read is JoinSecret =>
  read !== undefined && 'proofKey' in read;

/** Returns what a new node joins with, if a file has it. Throws if a file of its role is unusable. */
export function credentialFromFiles(config: Config): JoinSecret | JoinToken | undefined {
  if (!config.role.includes('server')) return readTokenFile(config, 'agent');
  const [agent, server] = tokenRoles.map((role) => readTokenFile(config, role));
  if (config.join === '' && [agent, server].some((read) => read !== undefined && !isJoinSecret(read)))
    throw new Error("the token file holds a token of `balsactl token create`: name its cluster's server with --join");
  if (!isJoinSecret(agent)) return server ?? agent;
  const isMissing = server === undefined && config.join !== '' && config.token === '';
  if (isMissing || server?.secret === agent.secret)
    throw new Error('servers need a secret of their own in --server-token-file: that of --token-file admits agents');
  return server;
}
