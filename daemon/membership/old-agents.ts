// Refuses new pods to an agent that reconnects with a release that is too old for this server.
//
// The refusal is only a `NoSchedule` taint, which health reports. An agent that was shut out of the API would miss its
// heartbeats, and the cluster would evict its pods and fail its volumes over. For the same reason, only the agent's own
// answer sets the taint: an agent that does not answer is left as it is.
import { isApiError } from '../apimachinery/api-error.ts';
import { oldReleaseTaint } from '../apimachinery/balsa/old-release.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { nodes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import type { Logger } from '../lib/logger.ts';
import { retry } from '../lib/retry.ts';
import { version } from '../lib/version.ts';
import { skewProblem } from '../lib/version-skew.ts';

export interface OldAgentOptions {
  readonly client: ApiClient;
  readonly askVersion: (node: Node) => Promise<string>;
  readonly signal: AbortSignal;
  readonly logger: Logger;
}

/** An agent opens its tunnels before its kubelet listens. */
const attempts = { intervalMs: 5000, maxAttempts: 60, ref: false };

const isTainted = ({ spec }: Node): boolean => spec?.taints?.some(({ key }) => key === oldReleaseTaint) === true;

/** Returns the function to call when an agent connects. `isRecent`: its tunnel's protocol shows that it needs no asking. Never rejects. */
export function oldAgentCheck(options: OldAgentOptions): (name: string, isRecent: boolean) => Promise<void> {
  const { client, askVersion, signal, logger } = options;
  /** The nodes that may have the taint. Listed once, so that a recent agent's connection costs no request. */
  let suspects: Promise<Set<string | undefined>> | undefined;
  const listSuspects = async (): Promise<Set<string | undefined>> => {
    try {
      return new Set((await client.list(nodes)).items.filter(isTainted).map(({ metadata }) => metadata.name));
    } catch (error) {
      suspects = undefined;
      throw error;
    }
  };

  async function check(name: string, isRecent: boolean): Promise<void> {
    suspects ??= listSuspects();
    const tainted = await suspects;
    if (isRecent && !tainted.has(name)) return;

    const node = await client.get(nodes, { name });
    const problem = isRecent ? undefined : skewProblem('agent', await askVersion(node), version);
    if (problem !== undefined) {
      tainted.add(name);
      logger.warn({ node: name }, `a node gets no new pods: ${problem}`);
    }
    if (isTainted(node) === (problem !== undefined)) return;

    const taints = (node.spec?.taints ?? []).filter(({ key }) => key !== oldReleaseTaint);
    if (problem !== undefined) taints.push({ key: oldReleaseTaint, effect: 'NoSchedule' });
    const patch = { metadata: { resourceVersion: node.metadata.resourceVersion }, spec: { taints } };
    await client.patch(nodes, { name }, patch, { type: 'merge' });
  }

  const isRetryable = (error: unknown): boolean => !isApiError(error, 'NotFound');
  return (name, isRecent) =>
    retry(() => check(name, isRecent), { ...attempts, isRetryable, signal }).catch((err: unknown) =>
      logger.debug({ err, node: name }, "cannot learn a node's release"),
    );
}
