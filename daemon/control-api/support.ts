// Takes a request of `balsactl support-bundle` to its node: this server, another one, or an agent.
import { Metadata, type ServiceError, status } from '@grpc/grpc-js';
import { NodeReport, NodeReportRequest, SupportClient } from '../../proto/generated/balsa/control/v1/support.ts';
import { apiError } from '../apimachinery/api-error.ts';
import { postToAgent } from '../rpc/administrator-route.ts';
import { findAgent, type KubeletDialer } from '../rpc/kubelet-target.ts';
import { callPeer, type PeerAccess } from '../rpc/peer-control.ts';
import type { RestCaller } from '../rpc/rest-caller.ts';
import type { Member, Store } from '../store/store.ts';

export interface ReportRouting {
  readonly ownName: string;
  readonly ownReport: (request: NodeReportRequest) => Promise<NodeReport>;
  readonly store: Store;
  readonly peers: PeerAccess;
  readonly kubeletDialer: KubeletDialer | undefined;
}

const tooOld = 'its release is too old for balsactl support-bundle';
const silentFor = ({ timeoutSeconds }: NodeReportRequest): string => `timed out after ${timeoutSeconds} s`;

async function fromPeer(member: Member, peers: PeerAccess, request: NodeReportRequest): Promise<NodeReport> {
  const deadline = Date.now() + request.timeoutSeconds * 1000;
  try {
    return await callPeer<SupportClient, NodeReport>(member, peers, SupportClient, (client, done) =>
      client.collect({ ...request, forwarded: true }, new Metadata(), { deadline }, done),
    );
  } catch (error) {
    const { code, details, message } = error as ServiceError;
    // compat(0.2.0)
    if (code === status.UNIMPLEMENTED) throw apiError('BadRequest', tooOld);
    const cause = code === status.DEADLINE_EXCEEDED ? `it does not answer: ${silentFor(request)}` : details;
    throw apiError('ServiceUnavailable', cause ?? message);
  }
}

async function fromAgent(routing: ReportRouting, caller: RestCaller, request: NodeReportRequest): Promise<NodeReport> {
  const { target } = await findAgent(caller, request.node, routing.kubeletDialer);
  const limits = { timeoutMs: request.timeoutSeconds * 1000, timeoutMessage: silentFor(request) };
  const body = NodeReportRequest.encode(request).finish();
  const reply = await postToAgent({ ...target, ...limits, path: '/support-report', body }, routing.peers.tls);
  if (reply === undefined) throw apiError('BadRequest', tooOld);
  // An agent's report must not pass for another node's.
  return { ...NodeReport.decode(reply), node: request.node };
}

/** The caller has checked that an administrator asks. */
export async function routeReportRequest(
  routing: ReportRouting,
  caller: RestCaller,
  request: NodeReportRequest,
): Promise<NodeReport> {
  if (request.timeoutSeconds === 0) throw apiError('BadRequest', 'timeout_seconds: at least 1');
  if (['', routing.ownName].includes(request.node) || request.forwarded) return routing.ownReport(request);
  const member = (await routing.store.members()).find(({ name }) => name === request.node);
  return member === undefined ? fromAgent(routing, caller, request) : fromPeer(member, routing.peers, request);
}
