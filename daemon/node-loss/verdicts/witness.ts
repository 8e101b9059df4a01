// Both ends of the leader's question to a kubelet port: do these nodes' machines answer your probes?

import { apiError, isApiError } from '../../apimachinery/api-error.ts';
import { kubeletAddressOf } from '../../apimachinery/node-addresses.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { pollUntil } from '../../lib/retry.ts';
import { type AdministratorRoute, administratorRoute } from '../../rpc/administrator-route.ts';
import { callNode, type NodeAccess, type NodeMethod } from '../../rpc/call-node.ts';
import type { PathJudge, PathState } from '../rules/reachability.ts';

export const maxSuspects = 16;
const lookIntervalMs = 250;
/** With the judge's own delay, the silence is then well over that of a link that drops for two seconds. */
const looksInARow = 10;
const maxLooks = 24;
const replyTimeoutMs = 8000;

type Judge = Pick<PathJudge, 'watch' | 'testimonyOn'>;

/** Follows the nodes for a few seconds. A state that has not lasted is `unknown`. */
export async function observe(
  judge: Judge,
  names: readonly string[],
  intervalMs = lookIntervalMs,
): Promise<PathState[]> {
  const watch = judge.watch(() => {}, intervalMs);
  const seen = names.map((name) => ({ name, state: 'unknown' as PathState, looks: 0 }));
  let looks = 0;
  const look = async (): Promise<boolean> => {
    for (const node of seen) {
      const state = judge.testimonyOn(node.name);
      node.looks = state === node.state && state !== 'unknown' ? node.looks + 1 : 1;
      node.state = state;
    }
    return ++looks >= maxLooks || seen.every((node) => node.looks >= looksInARow);
  };

  watch.follow(names);
  await pollUntil(look, { intervalMs }).finally(() => watch.stop());
  return seen.map((node) => (node.looks >= looksInARow ? node.state : 'unknown'));
}

/** The request has a node's name on each line, and the reply that node's `PathState`. */
export const witnessRoute = (judge: () => Judge): AdministratorRoute =>
  administratorRoute('or a server', async (body) => {
    const names = body.toString().split('\n', maxSuspects + 1);
    if (names.length > maxSuspects) throw apiError('BadRequest', `ask about at most ${maxSuspects} nodes at once`);
    return Buffer.from((await observe(judge(), names)).join('\n'));
  });

const testify: NodeMethod<readonly string[], string[]> = {
  path: '/witness',
  requestSerialize: (names) => Buffer.from(names.join('\n')),
  responseDeserialize: (reply) => reply.toString().split('\n'),
};

/** Rejects if the witness does not reply. One that fails, as while its judge restarts, is alive and knows nothing. */
export async function askWitness(
  access: NodeAccess,
  witness: Node,
  names: readonly string[],
  signal: AbortSignal,
): Promise<PathState[]> {
  if (kubeletAddressOf(witness) === undefined) return names.map(() => 'unknown');
  const limits = { timeoutMs: replyTimeoutMs, maxReplyBytes: 4096, signal };
  const lines = await callNode(access, witness, testify, names, limits).catch((error: unknown): string[] => {
    if (isApiError(error, 'ServiceUnavailable')) throw error;
    return [];
  });
  return names.map((_, index) => (['answers', 'silent'] as const).find((state) => state === lines[index]) ?? 'unknown');
}
