import { internalIpsOf } from '../apimachinery/node-addresses.ts';
import type { Node } from '../apimachinery/types/core-v1.ts';
import { withTimeout } from '../lib/bounded-wait.ts';
import { systemClock } from '../lib/clock.ts';
import { gatewayProbe } from '../node-loss/reachability/gateway-probe.ts';
import type { PathState } from '../node-loss/rules/reachability.ts';
import { NodeLossMonitor } from '../node-loss/verdicts/node-loss-monitor.ts';
import { askWitness } from '../node-loss/verdicts/witness.ts';
import { isAnswer, probeTcpPatiently } from '../transport/tcp-probe.ts';
import { liveAgent } from '../transport/tls/live-agent.ts';
import type { TcpAddress } from '../transport/tunnel/tunnel.ts';
import { administrator } from './identities.ts';
import type { NodeContext, NodeNeeds } from './node-env.ts';
import { clientTlsOf } from './server-api.ts';

/** Includes the SYN that the kernel repeats after 3 s. */
const probeTimeoutMs = 3800;

export function kubeletAddressOf(node: Node): TcpAddress | undefined {
  const [host] = internalIpsOf(node);
  const port = node.status?.daemonEndpoints?.kubeletEndpoint?.Port ?? 0;
  return host !== undefined && port > 0 && port < 65_536 ? { host, port } : undefined;
}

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
  { config, logger, signal, onStop }: NodeContext,
): NodeLossMonitor {
  const agent = liveAgent(clientTlsOf(pki, pki.leaves.admin));
  onStop(() => agent.destroy());
  const probeGateway = gatewayProbe(config.nodeIp);
  return new NodeLossMonitor({
    client: leader.clientFor({ ...administrator, name: 'system:balsa-node-loss' }),
    informers,
    nodeName: config.nodeName,
    async ask(witness, suspects) {
      const address = kubeletAddressOf(witness);
      if (address === undefined) return suspects.map(() => 'unknown');
      const dialer = api.kubeletDialer(witness.metadata.name ?? '', address);
      return askWitness({ ...address, dialer, agent, signal }, suspects);
    },
    probe: (suspect) => probeMachine(suspect, withTimeout(signal, probeTimeoutMs)),
    probeGateway: () => probeGateway(signal),
    clock: systemClock,
    logger,
  });
}
