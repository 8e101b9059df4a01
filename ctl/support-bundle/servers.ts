// Finds the servers to ask, and asks them for the nodes' reports.

import { bracketHost, hostOf } from '../../daemon/lib/host-port.ts';
import type { StatusResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import {
  type NodeReport,
  type NodeReportRequest,
  SupportService,
} from '../../proto/generated/balsa/control/v1/support.ts';
import { atHost, type ConnectionFlags, connect, directApiServers } from '../client/connection.ts';

export interface Server {
  readonly flags: ConnectionFlags;
  readonly status: StatusResponse;
}

/** A server that passes a request on needs this long to say that the node has not answered. */
const forwardingMs = 2000;

async function askStatus(flags: ConnectionFlags, timeoutMs: number): Promise<Server> {
  using client = connect(flags);
  return { flags, status: await client.status({ withoutWorkloads: true }, { timeoutMs }) };
}

/**
 * Returns the kubeconfig's servers that answer, first those whose API does. Each is asked by itself, as a connection to a server
 * that hangs would not go on to the next. Rejects if none answers.
 */
export async function findServers(flags: ConnectionFlags, timeoutMs: number): Promise<Server[]> {
  const hosts = directApiServers(flags).urls.map((url) => bracketHost(hostOf(url)));
  const candidates = [...(hosts.length > 1 ? hosts.map((host) => atHost(flags, host)) : []), flags];
  const answers = await Promise.allSettled(candidates.map((each) => askStatus(each, timeoutMs)));
  const servers = answers.flatMap((answer) => (answer.status === 'fulfilled' ? answer.value : []));
  if (servers.length === 0) throw (answers.at(-1) as PromiseRejectedResult).reason;
  return servers.sort((a, b) => Number(a.status.apiError !== '') - Number(b.status.apiError !== ''));
}

export async function askForReport({ flags }: Server, request: NodeReportRequest): Promise<NodeReport> {
  using client = connect(flags, SupportService);
  return await client.collect(request, { timeoutMs: request.timeoutSeconds * 1000 + forwardingMs });
}
