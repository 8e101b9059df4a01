import type { Pod, Secret } from '../../apimachinery/types/core-v1.ts';
import { errorMessage } from '../../lib/errors.ts';
import type { ConfigSource } from '../container/environment.ts';
import type { RegistryAuth } from '../runtime/runtime.ts';
import { registryOf } from './reference.ts';

interface DockerEntry {
  readonly username?: string;
  readonly password?: string;
  readonly auth?: string;
  readonly identitytoken?: string;
  readonly registrytoken?: string;
}

export type Entries = Readonly<Record<string, DockerEntry>>;

const recreate = 'create it with kubectl create secret docker-registry';

/** Returns the registries that a pull secret holds credentials for. Throws when it is none. */
function entriesOf(secret: Secret): Entries {
  const json = (key: string): unknown => {
    try {
      return JSON.parse(Buffer.from(secret.data?.[key] ?? '', 'base64').toString());
    } catch {
      throw new Error(`${key} is not JSON`); // The parser's message would quote the credentials.
    }
  };
  if (secret.type === 'kubernetes.io/dockerconfigjson') {
    const { auths } = (json('.dockerconfigjson') ?? {}) as { auths?: Entries };
    if (!auths) throw new Error(`.dockerconfigjson has no "auths"; ${recreate}`);
    return auths;
  }
  if (secret.type === 'kubernetes.io/dockercfg') {
    const entries = (json('.dockercfg') ?? {}) as Entries;
    if (entries['auths']) throw new Error(`its content needs the type kubernetes.io/dockerconfigjson; ${recreate}`);
    return entries;
  }
  throw new Error(`its type is ${secret.type}, not kubernetes.io/dockerconfigjson`);
}

const hubNames = ['docker.io', 'index.docker.io', 'registry-1.docker.io'];

/** `*` stands for any text. A regular expression would take exponential time for a key with many of them. */
function matchesLabel(pattern: string, label: string): boolean {
  const [first = '', ...middle] = pattern.split('*');
  const last = middle.pop();
  if (last === undefined) return label === first;
  let at = label.startsWith(first) ? first.length : -1;
  for (const part of middle) {
    const found = at < 0 ? -1 : label.indexOf(part, at);
    at = found < 0 ? -1 : found + part.length;
  }
  return at >= 0 && label.slice(at).endsWith(last);
}

/** How specifically a key (`host[:port][/path]`, the host may hold `*`) matches an image; undefined if not at all. */
export function matchRank(key: string, image: string): number | undefined {
  const [host = '', ...path] = key
    .replace(/^https?:\/\//, '')
    .replace(/\/v[12]\/?$/, '')
    .split('/');
  const registry = registryOf(image);
  const patterns = host.split('.');
  const matches = (labels: string[]): boolean =>
    labels.length === patterns.length && labels.every((label, index) => matchesLabel(patterns[index]!, label));
  if (!(hubNames.includes(registry) ? hubNames : [registry]).some((one) => matches(one.split('.')))) return undefined;
  const prefix = path.filter((part) => part !== '').join('/');
  const repository = image.startsWith(`${registry}/`) ? image.slice(registry.length + 1) : image;
  if (!repository.startsWith(prefix)) return undefined;
  return prefix.length;
}

/** Returns the entries that match an image, with how specifically each does. */
export function matchingAuths(entries: Entries, image: string): { rank: number; auth: RegistryAuth }[] {
  return Object.entries(entries).flatMap(([key, entry]) => {
    const rank = matchRank(key, image);
    if (rank === undefined || entry === null) return [];
    const [user, ...password] = Buffer.from(entry.auth ?? '', 'base64')
      .toString()
      .split(':');
    const username = entry.username ?? user;
    const auth = {
      ...(username === undefined ? {} : { username, password: entry.password ?? password.join(':') }),
      ...(entry.identitytoken === undefined ? {} : { identityToken: entry.identitytoken }),
      ...(entry.registrytoken === undefined ? {} : { registryToken: entry.registrytoken }),
    };
    return [{ rank, auth }];
  });
}

export interface PullCredential {
  readonly auth: RegistryAuth;
  readonly secretUid: string;
}

/**
 * Returns the credentials for an image from a pod's `imagePullSecrets`, the most specific first. A Secret that cannot be
 * used is passed over, since the image may be public, and `problems` says why.
 */
export async function pullCredentials(
  pod: Pod,
  image: string,
  config: ConfigSource,
): Promise<{ credentials: PullCredential[]; problems: string[] }> {
  const found: (PullCredential & { rank: number })[] = [];
  const problems: string[] = [];
  for (const { name = '' } of pod.spec?.imagePullSecrets ?? []) {
    if (name === '') continue;
    let secret: Secret;
    let entries: Entries;
    try {
      secret = await config.secret(pod.metadata?.namespace ?? '', name);
      entries = entriesOf(secret);
    } catch (error) {
      problems.push(`${name}: ${errorMessage(error)}`);
      continue;
    }
    const matches = matchingAuths(entries, image);
    // A copy of Docker's config.json has empty entries where a credential helper keeps the passwords.
    if (matches.length > 0 && matches.every(({ auth }) => !Object.values(auth).some(Boolean)))
      problems.push(`${name}: its entry for ${registryOf(image)} holds no login; ${recreate}`);
    for (const match of matches) found.push({ ...match, secretUid: secret.metadata?.uid ?? '' });
  }
  return { credentials: found.sort((a, b) => b.rank - a.rank), problems };
}
