import {
  type ExchangeKeysRequest,
  type ExchangeKeysResponse,
  SecretsEncryptionService,
} from '../../proto/generated/balsa/control/v1/secrets.ts';
import { type ApiError, apiError } from '../apimachinery/api-error.ts';
import { callNode, type NodeAccess } from '../rpc/call-node.ts';
import type { Member } from '../store/store.ts';
import { type KeySet, parseKeySet } from './key-set.ts';
import type { SecretsKeys } from './secrets-keys.ts';

const timeoutMs = 15_000;

export interface ServerKeys {
  readonly keys: KeySet;
  readonly hasProviderConfig: boolean;
}

/** Gives keys to a server, if any, and returns what it has then. Throws an Error that names the server and what to do. */
export type KeyExchange = (member: Member, keys?: KeySet) => Promise<ServerKeys>;

/** The side of the server that is asked. */
export function answerExchange(own: SecretsKeys, ownId: bigint, request: ExchangeKeysRequest): ExchangeKeysResponse {
  if (request.memberId !== ownId) throw apiError('BadRequest', 'another server is at its address');
  if (request.keys !== '') own.add(parseKeySet(request.keys, 'the keys that were sent'));
  return { keys: JSON.stringify(own.set), hasProviderConfig: own.hasProviderConfig };
}

function failureOf({ name }: Member, { reason, message }: ApiError): Error {
  if (reason !== 'ServiceUnavailable') return new Error(`${name}: ${message}`);
  return new Error(`${name} does not answer: start it, or remove it with balsactl member remove`);
}

/** Reaches the other servers through their control API. */
export function exchangeKeys(own: SecretsKeys, ownId: bigint, access: NodeAccess): KeyExchange {
  return async (member, keys) => {
    if (member.name === '')
      throw new Error(`the member ${member.id.toString(16)} has not finished joining: wait, or remove it`);
    const request = { memberId: member.id, keys: keys === undefined ? '' : JSON.stringify(keys) };
    const reply =
      member.id === ownId
        ? answerExchange(own, ownId, request)
        : await callNode(access, member, SecretsEncryptionService.exchangeKeys, request, { timeoutMs }).catch(
            (error: ApiError) => Promise.reject(failureOf(member, error)),
          );
    return { keys: parseKeySet(reply.keys, `the keys of ${member.name}`), hasProviderConfig: reply.hasProviderConfig };
  };
}
