import { kubeletAddressOf } from '../apimachinery/node-addresses.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { createEventRecorder } from '../client/event-recorder.ts';
import { isExternal } from '../external-etcd/cluster-store.ts';
import { withTimeout } from '../lib/bounded-wait.ts';
import { systemClock } from '../lib/clock.ts';
import type { Stoppable } from '../lib/components/component.ts';
import { requestText } from '../transport/http/client.ts';
import { type Kubelets, replicateOnDemand } from '../volumes/entries/leader/index.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';
import { probeMachine } from './server-node-loss.ts';

/** Includes a SYN that the kernel repeats. A primary that is alive also has this long to outdate its peer. */
const probeTimeoutMs = 2000;

/** A node behind NAT answers only through its tunnel. */
async function doesMachineAnswer(node: Node, { agent, dialerFor }: Kubelets, signal: AbortSignal): Promise<boolean> {
  const address = kubeletAddressOf(node);
  if (address === undefined) return true;

  const dialer = dialerFor(node.metadata.name ?? '', address);
  const request = { ...address, dialer, agent, signal, path: '/healthz', timeoutMs: probeTimeoutMs, maxBytes: 4096 };
  const [handshake, hasReplied] = await Promise.all([
    probeMachine(node, signal),
    requestText(request).then(
      () => true,
      () => false,
    ),
  ]);
  return hasReplied || handshake !== 'silent';
}

export function startVolumeReplication(
  { store: { running }, informers }: NodeNeeds<'store' | 'informers'>,
  kubelets: Kubelets,
  { logger, signal }: NodeContext,
): Stoppable {
  const { client } = kubelets;
  return replicateOnDemand({
    client,
    informers,
    events: createEventRecorder(client, { component: 'balsa-replication', logger }),
    probe: (node) => doesMachineAnswer(node, kubelets, withTimeout(signal, probeTimeoutMs)),
    async survivesServerLoss() {
      const voters = (await running.store.members()).filter(({ isLearner }) => !isLearner);
      return voters.length >= (isExternal(running) ? 2 : 3);
    },
    clock: systemClock,
    logger,
  });
}
