// The server's side of an agent's join, and of the renewal of its certificates.

import {
  type CertificateRequest,
  type ConfirmStepRequest,
  type ConfirmStepResponse,
  type JoinAgentRequest,
  JoinAgentResponse,
  type RenewAgentRequest,
} from '../../../proto/generated/balsa/join/v1/join.ts';
import { isApiError } from '../../apimachinery/api-error.ts';
import { errorMessage } from '../../lib/errors.ts';
import { justAfter } from '../../pki/removed-nodes.ts';
import { confirmStep } from '../../pki/rotation-record.ts';
import { grpcStatus } from '../../transport/grpc/status.ts';
import { hasReached } from '../../transport/tls/rotation-step.ts';
import { admitNode, agentAddress } from './admit-node.ts';
import { signCertificates, textOf } from './agent-certificates.ts';
import { authenticateAgent, requireNotRemoved } from './authenticate-node.ts';
import type { JoinContext } from './join-context.ts';
import { clusterSettings } from './join-settings.ts';
import { claimName } from './joined-names.ts';
import { canonicalAddress } from './node-addresses.ts';
import { Refusal } from './refusal.ts';

export async function joinAgent(
  context: JoinContext,
  request: JoinAgentRequest,
  source: string | undefined,
): Promise<JoinAgentResponse> {
  const admitted = await admitNode(context, 'agent', request, source);
  const ip = await agentAddress(context, request.nodeIp);
  if (request.rejoin?.dryRun) return JoinAgentResponse.create();

  // This server's own list does not have the revocation yet.
  const revokedAt = await claimName(context, admitted);
  return issueCertificates(
    context,
    { name: request.nodeName, ip },
    request.requests,
    revokedAt && justAfter(revokedAt),
  );
}

export async function renewAgent(
  context: JoinContext,
  request: RenewAgentRequest,
  source: string | undefined,
): Promise<JoinAgentResponse> {
  const { certificate, requests, signature, authorityStep, nodeIp } = request;
  const node = await authenticateAgent(context, certificate, textOf(requests), signature);
  requireStep(context, authorityStep);
  const { name } = node;
  const certified = canonicalAddress(node.ip) ?? node.ip;
  const ip = await agentAddress(context, nodeIp || node.ip, certified);
  const moves = ip !== certified;
  const holder = await context.addresses.claim(name, ip, certified, source);
  if (holder !== undefined)
    throw new Refusal(
      grpcStatus.alreadyExists,
      `the address ${ip} is that of the node ${holder}: if that one has a new address, start it; if it is gone for good, \`balsactl node remove ${holder}\``,
    );
  context.logger.info(
    { node: name, address: ip },
    moves ? 'a node has a new address' : 'a node renews its certificates',
  );
  const reply = await issueCertificates(context, { name, ip }, requests);
  await requireNotRemoved(context, name, certificate);
  return reply;
}

export async function confirmRotationStep(
  context: JoinContext,
  { certificate, authorityStep, signature }: ConfirmStepRequest,
): Promise<ConfirmStepResponse> {
  const node = await authenticateAgent(context, certificate, authorityStep, signature);
  requireStep(context, authorityStep);
  await confirmStep(context.client, node.name, authorityStep);
  return {};
}

function requireStep({ pki }: JoinContext, step: string): void {
  if (step !== '' && !hasReached(pki.cas.ca.cert, step))
    throw new Refusal(grpcStatus.unavailable, 'this server has not reached that step of the CA rotation: try again');
}

async function issueCertificates(
  context: JoinContext,
  node: { name: string; ip: string },
  requests: readonly CertificateRequest[],
  now = new Date(),
): Promise<JoinAgentResponse> {
  const { pki, config } = context;
  try {
    const certificates = await signCertificates(
      pki.cas.ca,
      node,
      requests,
      config.certificateLifetime / 86_400_000,
      context.removedNodes.issuingTime(node.name, now),
    );
    return { settings: await clusterSettings(context), ca: pki.cas.ca.cert, certificates };
  } catch (error) {
    if (isApiError(error)) throw error;
    throw new Refusal(grpcStatus.invalidArgument, errorMessage(error));
  }
}
