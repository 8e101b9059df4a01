import type { RotateSecretsKeyStep, SecretsStatusResponse } from '../../proto/generated/balsa/control/v1/secrets.ts';
import { apiError } from '../apimachinery/api-error.ts';
import { errorMessage } from '../lib/errors.ts';
import type { Member, Store } from '../store/store.ts';
import type { KeyExchange, ServerKeys } from './key-exchange.ts';
import { type KeySet, mergeKeys, nextKey, noKeys } from './key-set.ts';
import type { SecretsKeys } from './secrets-keys.ts';
import { countByKey, reencrypt } from './stored-secrets.ts';

export interface SecretsEncryption {
  /** The raw store, which neither encrypts nor decrypts. */
  readonly store: Store;
  readonly keys: SecretsKeys;
  readonly exchange: KeyExchange;
}

const unreadableShown = 10;
const refusal = (why: string): Error => apiError('BadRequest', `${why}; then rotate again`);

/** The members as the leader knows them. */
async function currentMembers(store: Store): Promise<readonly Member[]> {
  await store.range({ key: Buffer.from('/') });
  return store.members();
}

/**
 * Throws unless every server takes the keys, and no server has joined meanwhile. One that joins later gets the keys of the server
 * that admits it.
 */
async function exchangeWithAll({ store, exchange }: SecretsEncryption, keys?: KeySet): Promise<ServerKeys[]> {
  const members = await currentMembers(store);
  const ask = async (member: Member): Promise<ServerKeys> => {
    const answer = await exchange(member, keys);
    if (!answer.hasProviderConfig) return answer;
    throw new Error(
      `${member.name} runs with --encryption-provider-config: rotate the keys in that file, or drop the option`,
    );
  };
  const answers = await Promise.allSettled(members.map(ask));
  const failures = answers.flatMap((answer) => (answer.status === 'rejected' ? errorMessage(answer.reason) : []));
  if (failures.length > 0) throw refusal(failures.join('; '));
  if ((await currentMembers(store)).some(({ id }) => !members.some((member) => member.id === id)))
    throw refusal('a server is joining: wait until it has');
  return answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []));
}

/**
 * Encrypts all Secrets with a new key, and yields what is done. No server encrypts with the key before every server has it on disk,
 * and no key is dropped: wherever this is cut off, every server reads every Secret.
 */
export async function* rotateSecretsKey(
  encryption: SecretsEncryption,
  signal: AbortSignal,
): AsyncGenerator<RotateSecretsKeyStep> {
  const known = (await exchangeWithAll(encryption)).reduce((all, { keys }) => mergeKeys(all, keys), noKeys);
  const key = nextKey(known);
  const keys = [...known.keys, key];
  await exchangeWithAll(encryption, { ...known, active: '', keys });
  yield { text: `every server has the key ${key.name}` };
  signal.throwIfAborted();
  await exchangeWithAll(encryption, { ...known, active: key.name, keys });
  yield { text: 'every server encrypts with it' };
  const unreadable = await reencrypt(encryption.store, encryption.keys, signal);
  if (unreadable.length > 0)
    throw refusal(
      `all Secrets are encrypted with it but ${unreadable.length}, whose key no server has (${unreadable.slice(0, unreadableShown).join(', ')}): bring that key back, or delete them`,
    );
  yield { text: 'all Secrets are encrypted with it' };
}

/** Which key each server encrypts with, and which the stored Secrets have. */
export async function secretsStatus({ store, exchange }: SecretsEncryption): Promise<SecretsStatusResponse> {
  const servers = (await store.members()).map((member) =>
    exchange(member).then(
      ({ keys, hasProviderConfig }) => ({
        name: member.name,
        activeKey: hasProviderConfig ? '' : keys.active,
        hasProviderConfig,
        error: '',
      }),
      ({ message }: Error) => ({ name: member.name, activeKey: '', hasProviderConfig: false, error: message }),
    ),
  );
  const secrets = [...(await countByKey(store))].map(([key, count]) => ({ key, count }));
  return { servers: await Promise.all(servers), secrets };
}
