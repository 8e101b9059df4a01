import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { errorMessage } from '../../../daemon/lib/errors.ts';
import { parseSocketTables } from '../../../daemon/lib/socket-tables.ts';
import { grpcStatus, hasStatus } from '../../../daemon/transport/grpc/status.ts';
import type { PortForwardRequest } from '../../../proto/generated/balsa/control/v1/control.ts';
import { requestsAfter } from '../../client/requests.ts';
import type { ControlClient } from '../../client/services.ts';
import type { ListeningPort } from '../facts.ts';
import { messagePatterns } from '../message-patterns.ts';
import { execIn } from './exec.ts';

/** A forwarded connection reports a refusal, but not its success. */
const refusalTimeoutMs = 2_000;

/** Reads the socket tables of a pod's network with its `cat`. Rejects if the image has none. */
export async function listeningPorts(client: ControlClient, pod: Pod): Promise<ListeningPort[]> {
  const tables = ['tcp', 'tcp6', 'udp', 'udp6'].map((table) => `/proc/net/${table}`);
  // Without IPv6, two of the files are missing and the exit code is 1.
  const { stdout } = await execIn(client, pod, ['cat', ...tables]);
  if (!stdout.includes('local_address')) throw new Error('cannot read the socket tables');
  return parseSocketTables(stdout);
}

/** Opens one forwarded connection and sends nothing. Rejects if the port cannot be tried. */
export async function acceptsConnection(client: ControlClient, { metadata }: Pod, port: number): Promise<boolean> {
  const value = { namespace: metadata.namespace ?? '', pod: metadata.name ?? '', port };
  const requests = requestsAfter<PortForwardRequest>({ request: { $case: 'start', value } });
  try {
    for await (const _ of client.portForward(requests, { timeoutMs: refusalTimeoutMs })) break;
    return true;
  } catch (error) {
    if (hasStatus(error, grpcStatus.deadlineExceeded)) return true;
    if (messagePatterns.runtime.refused.test(errorMessage(error))) return false;
    throw error;
  }
}
