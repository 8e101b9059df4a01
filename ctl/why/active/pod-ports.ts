import { status } from '@grpc/grpc-js';
import type { Pod } from '../../../daemon/apimachinery/types/core-v1.ts';
import { parseSocketTables } from '../../../daemon/lib/socket-tables.ts';
import type { ControlClient } from '../../../proto/generated/balsa/control/v1/control.ts';
import type { ListeningPort } from '../facts.ts';
import { execIn } from './exec.ts';

/** The container runtime's text: a forwarded connection fails without a code. */
const refusedText = /inside namespace.*connection refused/s;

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
export function acceptsConnection(client: ControlClient, { metadata }: Pod, port: number): Promise<boolean> {
  const call = client.portForward({ deadline: Date.now() + refusalTimeoutMs });
  const value = { namespace: metadata.namespace ?? '', pod: metadata.name ?? '', port };
  call.write({ request: { $case: 'start', value } });
  return new Promise<boolean>((resolve, reject) => {
    call.on('data', () => resolve(true));
    call.on('status', ({ code }) => code === status.OK && resolve(true));
    call.on('error', (error: Error & { code?: status }) => {
      if (error.code === status.DEADLINE_EXCEEDED) resolve(true);
      else if (refusedText.test(error.message)) resolve(false);
      else reject(error);
    });
  }).finally(() => call.cancel());
}
