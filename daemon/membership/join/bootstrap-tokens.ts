import { timingSafeEqual } from 'node:crypto';
import { apiError, unlessNotFound } from '../../apimachinery/api-error.ts';
import type { ObjectList } from '../../apimachinery/resource.ts';
import { formatTime } from '../../apimachinery/time.ts';
import type { Secret } from '../../apimachinery/types/core-v1.ts';
import { secrets } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import type { RestCaller } from '../../rpc/rest-caller.ts';
import { randomPart, type TokenRole, tokenRoles } from './token.ts';

/** Kubernetes' own form: https://kubernetes.io/docs/reference/access-authn-authz/bootstrap-tokens/ */
const secretType = 'bootstrap.kubernetes.io/token';
const namePrefix = 'bootstrap-token-';
const collection = '/api/v1/namespaces/kube-system/secrets';

/** The group that says what a token is for; such groups have to begin with `system:bootstrappers:`. */
const groupOf = (role: TokenRole): string => `system:bootstrappers:balsa:${role}`;

export interface TokenSummary {
  readonly id: string;
  readonly role: TokenRole | '';
  readonly expires: Date | undefined;
  readonly description: string;
}

function field(secret: Secret, name: string): string {
  return Buffer.from(secret.data?.[name] ?? '', 'base64').toString('utf8');
}

function summary(secret: Secret): TokenSummary {
  const groups = field(secret, 'auth-extra-groups').split(',');
  const expiration = field(secret, 'expiration');
  return {
    id: field(secret, 'token-id'),
    // A server's token does for an agent too: the greater right is the one to show.
    role: [...tokenRoles].reverse().find((role) => groups.includes(groupOf(role))) ?? '',
    expires: expiration === '' ? undefined : new Date(expiration),
    description: field(secret, 'description'),
  };
}

export const tokenKey = (id: string): { namespace: string; name: string } => ({
  namespace: 'kube-system',
  name: `${namePrefix}${id}`,
});

export function tokenSecret(
  role: TokenRole,
  { id, secret }: { id: string; secret: string },
  more: Record<string, string>,
): Secret {
  const fields = {
    'token-id': id,
    'token-secret': secret,
    'usage-bootstrap-authentication': 'true',
    'auth-extra-groups': groupOf(role),
    ...more,
  };
  const data = Object.entries(fields).map(([name, value]) => [name, Buffer.from(value).toString('base64')]);
  return { apiVersion: 'v1', kind: 'Secret', metadata: tokenKey(id), type: secretType, data: Object.fromEntries(data) };
}

/** Returns the proof keys of the role's tokens that come from a token file. */
export async function proofKeys(client: ApiClient, role: TokenRole): Promise<string[]> {
  const { items } = await client.list(secrets, { namespace: 'kube-system', fieldSelector: `type=${secretType}` });
  return items
    .filter((secret) => summary(secret).role === role)
    .map((secret) => field(secret, 'proof-key'))
    .filter((key) => key !== '');
}

/** Makes a token, as the caller: who may not create Secrets in kube-system gets the API's refusal. */
export async function createToken(
  caller: RestCaller,
  options: { readonly role: string; readonly ttlSeconds: number; readonly description: string },
): Promise<{ id: string; secret: string }> {
  const role = tokenRoles.find((known) => known === options.role);
  if (role === undefined)
    throw apiError('BadRequest', `role ${JSON.stringify(options.role)}: one of ${tokenRoles.join(', ')}`);
  if (options.ttlSeconds < 1 || options.ttlSeconds > 10 * 365 * 86_400)
    throw apiError('BadRequest', 'the lifetime of a token must be between one second and ten years');
  const id = randomPart(6);
  const secret = randomPart(16);
  const { ttlSeconds, description } = options;
  const expiration = formatTime(new Date(Date.now() + ttlSeconds * 1000));
  const body = JSON.stringify(tokenSecret(role, { id, secret }, { expiration, ...(description && { description }) }));
  await caller.json({ method: 'POST', path: collection, body });
  return { id, secret };
}

export async function listTokens(caller: RestCaller): Promise<readonly TokenSummary[]> {
  const { value } = await caller.json<ObjectList<Secret>>({
    method: 'GET',
    path: collection,
    query: { fieldSelector: `type=${secretType}` },
  });
  return value.items.map(summary);
}

/** `id`: the part of the token before the dot. */
export async function deleteToken(caller: RestCaller, id: string): Promise<void> {
  if (!/^[a-z0-9]{6}$/.test(id)) throw apiError('BadRequest', `token id ${JSON.stringify(id)}: six letters or digits`);
  await caller.json({ method: 'DELETE', path: `${collection}/${namePrefix}${id}`, body: '{}' });
}

/** Returns how many there were. */
export async function deleteAllTokens(client: ApiClient): Promise<number> {
  const namespace = 'kube-system';
  const { items } = await client.list(secrets, { namespace, fieldSelector: `type=${secretType}` });
  for (const { metadata } of items)
    await unlessNotFound(client.delete(secrets, { namespace, name: metadata.name ?? '' }));
  return items.length;
}

/** Returns the role that the token `<id>.<secret>` grants. Undefined if it is unknown, wrong, expired or not a join token. */
export async function admittedRole(client: ApiClient, token: string): Promise<TokenSummary | undefined> {
  const [, id, given] = /^([a-z0-9]{6})\.([a-z0-9]{16})$/.exec(token) ?? [];
  if (id === undefined || given === undefined) return undefined;
  const secret = await unlessNotFound(client.get(secrets, tokenKey(id)));
  if (secret === undefined || secret.metadata.deletionTimestamp !== undefined) return undefined;
  const expected = Buffer.from(field(secret, 'token-secret'));
  const actual = Buffer.from(given);
  if (secret.type !== secretType || field(secret, 'token-id') !== id) return undefined;
  if (expected.length !== actual.length || !timingSafeEqual(expected, actual)) return undefined;
  if (field(secret, 'usage-bootstrap-authentication') !== 'true') return undefined;
  const found = summary(secret);
  if (found.expires !== undefined && !(found.expires.getTime() > Date.now())) return undefined;
  return found;
}
