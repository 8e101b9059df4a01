import { kubeletAddressOf } from '../apimachinery/node-addresses.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { withTimeout } from '../lib/bounded-wait.ts';
import { systemClock } from '../lib/clock.ts';
import { gatewayProbe } from '../node-loss/reachability/gateway-probe.ts';
import type { PathState } from '../node-loss/rules/reachability.ts';
import { NodeLossMonitor } from '../node-loss/verdicts/node-loss-monitor.ts';
import { askWitness } from '../node-loss/verdicts/witness.ts';
import { isAnswer, probeTcpPatiently } from '../transport/tcp-probe.ts';
import { administrator } from './identities.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';
import { clientTlsOf } from './server-api.ts';

/** Includes the SYN that the kernel repeats after 3 s. */
const probeTimeoutMs = 3800;

/** One handshake with the kubelet port. The kernel answers it even while balsad is stopped. */
export async function probeMachine(node: Node, signal: AbortSignal): Promise<PathState> {
  const address = kubeletAddressOf(node);
  if (address === undefined) return 'unknown';

  const outcome = await probeTcpPatiently({ to: address.host, port: address.port }, signal);
  if (outcome === 'unsent') return 'unknown';
  return isAnswer(outcome) ? 'answers' : 'silent';
}

export function startNodeLossMonitor(
  { certificates: { pki }, api, leader, informers }: NodeNeeds<'certificates' | 'api' | 'leader' | 'informers'>,
  { config, logger, signal }: NodeContext,
): NodeLossMonitor {
  const access = { tls: clientTlsOf(pki, pki.leaves.admin), config, kubeletDialer: api.kubeletDialer };
  const probeGateway = gatewayProbe(config.nodeIp);
  return new NodeLossMonitor({
    client: leader.clientFor({ ...administrator, name: 'system:balsa-node-loss' }),
    informers,
    nodeName: config.nodeName,
    ask: (witness, suspects) => askWitness(access, witness, suspects, signal),
    probe: (suspect) => probeMachine(suspect, withTimeout(signal, probeTimeoutMs)),
    probeGateway: () => probeGateway(signal),
    clock: systemClock,
    logger,
  });
}
