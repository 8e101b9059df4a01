// The wiring of a server's calls to the volume jobs of kubelets.
import { nodes } from '../apimachinery/types/resources.ts';
import type { ApiClient } from '../client/api-client.ts';
import { errorMessage } from '../lib/errors.ts';
import { callNode, type NodeAccess, type NodeMethod } from '../rpc/call-node.ts';
import { liveAgent } from '../transport/tls/live-agent.ts';
import type { Kubelets } from '../volumes/entries/leader/index.ts';
import { type JobReply, type JobRequest, type SecretInput, volumeJobsPath } from '../volumes/operations/rules/job.ts';
import type { NodeContext } from './node-env.ts';

const limits = { timeoutMs: 20_000, maxReplyBytes: 1 << 20 };

const pollJob: NodeMethod<JobRequest, JobReply> = {
  path: volumeJobsPath,
  requestSerialize: (request) => Buffer.from(JSON.stringify(request)),
  responseDeserialize: (reply) => JSON.parse(reply.toString()),
};

/** A running job is polled twice a second, so the connections are kept until the component stops. */
export function openKubelets(
  tls: NodeAccess['tls'],
  dialerFor: Kubelets['dialerFor'],
  { config, onStop }: Pick<NodeContext, 'config' | 'onStop'>,
): (client: ApiClient) => Kubelets {
  const access = { tls, config, kubeletDialer: dialerFor };
  const agent = liveAgent(tls);
  onStop(() => agent.destroy());

  return (client) => ({
    client,
    agent,
    dialerFor,
    async poll(name, request, signal) {
      const isForServer = (request.input as SecretInput | undefined)?.isForServer;
      try {
        const node = await client.get(nodes, { name });
        return await callNode(access, node, pollJob, request, { ...limits, agent, isForServer, signal });
      } catch (cause) {
        signal.throwIfAborted();
        throw new Error(`node ${name}: ${errorMessage(cause).slice(0, 300)}`, { cause });
      }
    },
  });
}
