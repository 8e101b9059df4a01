// Delays a reboot of the host while the quorum or a disruption budget needs this node, as when machines reboot in turn.
//
// A shutdown cannot be refused, so the wait has a limit. A host that powers off does not wait: it may be one of a whole
// site on a battery, whose other servers are not coming back.
import { join } from 'node:path';
import { Departure, NodesService } from '../../../proto/generated/balsa/control/v1/nodes.ts';
import type { Config } from '../../config/config.ts';
import { readMembership } from '../../data-directory/membership-file.ts';
import { httpsUrl } from '../../lib/host-port.ts';
import type { Logger } from '../../lib/logger.ts';
import { pollUntil } from '../../lib/retry.ts';
import { readCa, readPair } from '../../pki/pki.ts';
import { controlChannelOptions } from '../../transport/grpc/control-access.ts';
import { connectService, type ServiceClient } from '../../transport/grpc/service-client.ts';
import { originOf } from '../../transport/http/proxy-environment.ts';

const waitSeconds = 120;
const pollMs = 1000;
/** The leader takes a few seconds to be sure that it does not hear a server. */
const answerTimeoutMs = 8000;

export type RebootConfig = Pick<Config, 'dataDir' | 'nodeName' | 'nodeIp' | 'role' | 'apiPort'>;

function connect({ dataDir, nodeIp, role, apiPort }: RebootConfig): ServiceClient<typeof NodesService> {
  const directory = join(dataDir, 'pki');
  const pair = readPair(directory, 'admin') ?? readPair(directory, 'kubelet');
  if (pair === undefined) throw new Error(`${directory} has no certificate of this node`);

  const servers = role.includes('server') ? [httpsUrl(nodeIp, apiPort)] : (readMembership(dataDir)?.apiServers ?? []);
  const target = servers.map((server) => originOf(new URL(server)));
  return connectService(NodesService, { target, ...controlChannelOptions({ ca: readCa(directory, 'ca'), ...pair }) });
}

/** Never rejects. Without an answer, as from a cluster that has lost its quorum already, the reboot goes on. */
export async function waitUntilNodeMayReboot(
  config: RebootConfig,
  logger: Logger,
  onWaiting: (status: string) => void,
): Promise<void> {
  let told: string | undefined;
  const tell = (obstacles: string): void => {
    if (obstacles === told) return;
    told = obstacles;
    const status = `the reboot waits for up to ${waitSeconds} s: ${obstacles}; to go on at once, run systemctl reboot --force`;
    logger.warn(status);
    onWaiting(status);
  };

  try {
    using client = connect(config);
    const ask = async (): Promise<string> => {
      const request = { node: config.nodeName, departure: Departure.REBOOT };
      const { obstacles } = await client.listObstacles(request, { timeoutMs: answerTimeoutMs });
      return obstacles.map(({ message }) => message).join('; ');
    };
    const limits = { intervalMs: pollMs, timeoutMs: waitSeconds * 1000 };
    const left = await pollUntil(ask, { ...limits, isDone: (obstacles) => obstacles === '', onPending: tell });
    if (left !== '') logger.warn(`the reboot goes on, although ${left}`);
  } catch (err) {
    logger.warn({ err }, 'cannot tell whether this node may go now; the reboot goes on');
  }
}
