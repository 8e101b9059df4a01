// Takes a request of `balsactl support-bundle` to its node: this server, another one, or an agent.
import {
  type NodeReport,
  type NodeReportRequest,
  SupportService,
} from '../../proto/generated/balsa/control/v1/support.ts';
import { apiError } from '../apimachinery/api-error.ts';
import { callNode, locateNode, type NodeAccess } from '../rpc/call-node.ts';
import type { RestCaller } from '../rpc/rest-caller.ts';
import type { Store } from '../store/store.ts';

export interface ReportRouting {
  readonly ownName: string;
  readonly ownReport: (request: NodeReportRequest) => Promise<NodeReport>;
  readonly store: Store;
  readonly access: NodeAccess;
}

/** The caller has checked that an administrator asks. */
export async function routeReportRequest(
  { ownName, ownReport, store, access }: ReportRouting,
  caller: RestCaller,
  request: NodeReportRequest,
): Promise<NodeReport> {
  if (request.timeoutSeconds === 0) throw apiError('BadRequest', 'timeout_seconds: at least 1');
  if (['', ownName].includes(request.node) || request.forwarded) return ownReport(request);

  const node = await locateNode(store, caller, request.node);
  const timeoutMs = request.timeoutSeconds * 1000;
  const report = await callNode(access, node, SupportService.collect, request, { timeoutMs });
  // An agent's report must not pass for another node's.
  return { ...report, node: request.node };
}
