// The rotation of the CAs. The server that is asked holds the new keys in memory, and no private
// key enters the store. Each of the phases `trust`, `sign` and `forget` is first recorded in the
// ConfigMap `kube-system/balsa-ca-rotation`. It then reaches the servers, the agents and the pods'
// volumes, in that order. Servers refuse any step but the recorded one, so a later rotation
// supersedes an earlier one.
import { setTimeout as delay } from 'node:timers/promises';
import { unlessNotFound } from '../../apimachinery/api-error.ts';
import { endpointslices, nodes, secrets } from '../../apimachinery/types/resources.ts';
import type { ApiClient } from '../../client/api-client.ts';
import { renewClaim } from '../../external-etcd/cluster-claim.ts';
import { type ClusterStore, isExternal } from '../../external-etcd/cluster-store.ts';
import { deleteAllTokens } from '../../membership/join/bootstrap-tokens.ts';
import { caStepAnnotation } from '../../membership/join/server-list.ts';
import type { NodeAccess } from '../../rpc/call-node.ts';
import { type Phase, phases, type RotationStep, stepOf } from '../../transport/tls/rotation-step.ts';
import { type ClusterKeys, createClusterKeys } from '../rotation.ts';
import { confirmedBy, recordStep, requireCurrentStep, rotationKey } from '../rotation-record.ts';
import { nodesWithPods, stalePods, unpublishedCas } from './pods.ts';
import { requireMajority, type SendStep, serversBehind } from './servers.ts';
import { keyIdOfPem, reissueTokenSecrets } from './token-secrets.ts';
import { type Pending, type Progress, Waiter } from './waiter.ts';

export interface RotationOptions {
  /** May do everything. */
  readonly client: ApiClient;
  /** Reaches the kubelets. */
  readonly access: NodeAccess;
  readonly store: ClusterStore;
  readonly send: SendStep;
  readonly force: boolean;
  readonly signal: AbortSignal;
}

interface Rotation extends RotationOptions {
  readonly keys: ClusterKeys;
  readonly forNodes: Waiter;
  readonly forPods: Waiter;
}

/** For the requests of pods that have read their files just before these changed. */
const inFlightMs = 2000;

const done: Readonly<Record<Phase, string>> = {
  trust: 'all nodes trust the new CAs',
  sign: 'all certificates are reissued',
  forget: 'the old CAs are removed',
};

async function announceToAgents(client: ApiClient, step: RotationStep | null): Promise<void> {
  const metadata = { annotations: { [caStepAnnotation]: step } };
  await client.patch(endpointslices, { namespace: 'default', name: 'kubernetes' }, { metadata }, { type: 'merge' });
}

async function agentsBehind({ client, store }: Rotation, step: RotationStep): Promise<Pending[]> {
  const confirmed = await confirmedBy(client, step);
  const servers = new Set((await store.store.members()).map(({ name }) => name));
  return (await client.list(nodes)).items
    .map(({ metadata }) => ({ name: metadata.name ?? '' }))
    .filter(({ name }) => !confirmed.has(name) && !servers.has(name));
}

/** Changes nothing. */
async function* checkNodes({ store, send, forNodes }: Rotation): Progress {
  yield* forNodes.wait(serversBehind(store, forNodes.skipped, (server) => send(server, '')));
  await requireMajority(store, forNodes.skipped);
}

/** Servers first: agents get their certificates from them. */
async function* updateNodes(rotation: Rotation, step: RotationStep): Progress {
  const { client, store, send, keys, forNodes } = rotation;
  const isCurrent = (): Promise<unknown> => requireCurrentStep(client, step);
  const servers = serversBehind(store, forNodes.skipped, (server) => send(server, step, keys));
  yield* forNodes.wait(servers, isCurrent);
  await requireMajority(store, forNodes.skipped);
  // Announced at each poll, as a rotation that this one has superseded may have had the last word.
  yield* forNodes.wait(() => announceToAgents(client, step).then(() => agentsBehind(rotation, step)), isCurrent);
}

async function* updatePods(rotation: Rotation, step: RotationStep, phase: Phase): Progress {
  const { client, keys, forNodes, forPods, signal } = rotation;
  const isCurrent = (): Promise<unknown> => requireCurrentStep(client, step);
  yield* forPods.wait(() => unpublishedCas(client, step), isCurrent);
  if (phase === 'sign') yield* reissueTokenSecrets(client, keys.serviceAccount);
  const names = (await nodesWithPods(client)).filter((name) => !forNodes.skipped.has(name));
  const keyId = phase === 'trust' ? undefined : await keyIdOfPem(keys.serviceAccount.publicKey);
  yield* forPods.wait(stalePods(rotation, names, { step, keyId }), isCurrent);
  if (names.length > 0 && phase !== 'forget') await delay(inFlightMs, undefined, { signal });
}

/**
 * Replaces the CAs and the key of service account tokens, phase by phase, and deletes the join tokens. Each call makes new keys:
 * that is safe wherever an earlier one was cut off, and its keys may be on the disk that was lost.
 */
export async function* rotateCas(options: RotationOptions): Progress {
  const { client, store, signal } = options;
  const [forNodes, forPods] = [new Waiter(options), new Waiter(options)];
  const keys = await createClusterKeys();
  const rotation: Rotation = { ...options, keys, forNodes, forPods };
  yield* checkNodes(rotation);
  await unlessNotFound(client.delete(secrets, rotationKey));
  let previous: RotationStep | undefined;
  let tokens = 0;
  for (const phase of phases) {
    signal.throwIfAborted();
    const step = stepOf(keys.cas.ca.cert, phase);
    await recordStep(client, step, previous);
    previous = step;
    if (phase === 'forget' && isExternal(store)) await renewClaim(store.store, keys.serviceAccount.publicKey);
    // Before, so that no token fetches the new keys; and after, as the old certificates could create others.
    if (phase === 'sign') tokens += await deleteAllTokens(client);
    yield* updateNodes(rotation, step);
    if (phase === 'forget') tokens += await deleteAllTokens(client);
    yield* updatePods(rotation, step, phase);
    yield { text: done[phase] };
  }
  // An agent that missed only the last step still has to do it.
  if (forNodes.skipped.size === 0) await announceToAgents(client, null);
  yield { text: 'the key of service account tokens is replaced' };
  if (tokens > 0) yield { text: `join tokens deleted: ${tokens}` };
  yield* forPods.reportSkipped('restart the pods that cannot reach the API');
  yield* forNodes.reportSkipped('run balsad rejoin on each');
}
