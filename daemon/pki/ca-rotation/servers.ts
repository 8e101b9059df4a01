import { AuthoritiesService, type TakeStepRequest } from '../../../proto/generated/balsa/control/v1/authorities.ts';
import { apiError } from '../../apimachinery/api-error.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { type ClusterStore, isExternal } from '../../external-etcd/cluster-store.ts';
import { errorMessage } from '../../lib/errors.ts';
import { callNode, type NodeAccess } from '../../rpc/call-node.ts';
import type { Member } from '../../store/store.ts';
import type { RotationStep } from '../../transport/tls/rotation-step.ts';
import type { ClusterKeys, ServerRotation } from '../rotation.ts';
import type { Pending } from './waiter.ts';

const timeoutMs = 15_000;

/** Has a server do a step; an empty one only asks whether it could. Returns why it has not. */
export type SendStep = (server: Member, step: RotationStep, keys?: ClusterKeys) => Promise<string | undefined>;

export interface OwnServer {
  readonly memberId: bigint;
  readonly client: ApiClient;
  readonly rotation: ServerRotation;
}

const nameOf = ({ name, id }: Member): string => name || `the joining member ${id.toString(16)}`;

/** The side of the server that is asked. */
export async function answerStep(own: OwnServer, { memberId, step, keys }: TakeStepRequest): Promise<object> {
  if (memberId !== own.memberId) throw apiError('BadRequest', 'another server is at its address');
  if (step !== '') await own.rotation.takeStep(own.client, step, JSON.parse(keys) as ClusterKeys);
  return {};
}

/** Reaches the other servers through their control API. */
export function stepSender(own: OwnServer, access: NodeAccess): SendStep {
  return (server, step, keys) => {
    const request = { memberId: server.id, step, keys: keys === undefined ? '' : JSON.stringify(keys) };
    if (server.id === own.memberId) return answerStep(own, request).then(() => undefined);
    return callNode(access, server, AuthoritiesService.takeStep, request, { timeoutMs }).then(
      () => undefined,
      errorMessage,
    );
  };
}

/** Returns a poll that asks each server until it has succeeded, also one that joins meanwhile. */
export function serversBehind(
  { store }: ClusterStore,
  skipped: ReadonlySet<string>,
  ask: (server: Member) => ReturnType<SendStep>,
): () => Promise<Pending[]> {
  const reasons = new Map<bigint, string | undefined>();
  const isDone = ({ id }: Member): boolean => reasons.has(id) && reasons.get(id) === undefined;
  const behind = async (): Promise<Member[]> => {
    // After a read, the members are those that the leader knows.
    await store.range({ key: Buffer.from('/') });
    return (await store.members()).filter((server) => !isDone(server) && !skipped.has(nameOf(server)));
  };
  return async () => {
    await Promise.all((await behind()).map(async (server) => reasons.set(server.id, await ask(server))));
    return (await behind()).map((server) => ({ name: nameOf(server), reason: reasons.get(server.id) }));
  };
}

/** Throws when the store would have no quorum without the skipped servers, which a rotation locks out. */
export async function requireMajority(store: ClusterStore, skipped: ReadonlySet<string>): Promise<void> {
  const voters = (await store.store.members()).filter(({ isLearner }) => !isLearner).map(nameOf);
  const lost = voters.filter((name) => skipped.has(name));
  if (isExternal(store) || lost.length * 2 < voters.length) return;
  throw apiError(
    'BadRequest',
    `the store would lose its quorum without ${lost.join(', ')}: every server needs the same --api-port, open to the others`,
  );
}
