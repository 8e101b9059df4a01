// Recognises a node that has joined, by its certificate.

import { X509Certificate } from 'node:crypto';
import type { BelongRequest, BelongResponse } from '../../../proto/generated/balsa/join/v1/join.ts';
import { rejoinAdvice } from '../../data-directory/left-cluster.ts';
import { isExternal } from '../../external-etcd/cluster-store.ts';
import { errorMessage } from '../../lib/errors.ts';
import { hostOf } from '../../lib/host-port.ts';
import { lifetimeOf } from '../../pki/pki.ts';
import { isRevokedInStore } from '../../pki/removed-nodes.ts';
import { succeeds } from '../../snapshots/former-servers.ts';
import type { RunningStore } from '../../store/embedded/embedded.ts';
import { grpcStatus } from '../../transport/grpc/status.ts';
import { certificatesOf } from '../../transport/tls/bundle.ts';
import { serverNamed } from './admit-node.ts';
import { isProof, nodeOf } from './agent-certificates.ts';
import type { JoinContext } from './join-context.ts';
import { clusterSettings } from './join-settings.ts';
import { canonicalAddress } from './node-addresses.ts';
import { Refusal } from './refusal.ts';
import { replacedReason } from './replaced-store.ts';

const joinAgain = (why: string): Refusal => new Refusal(grpcStatus.unauthenticated, `${why}: ${rejoinAdvice}`);
const removedRefusal = (node: string): Refusal => joinAgain(`the node ${node} was removed from the cluster`);

/**
 * Admits who holds the certificate of a node that still belongs to the cluster, and has signed `text` with its key. For this, and
 * nothing else, a certificate is good for as long again after it has expired: a node may have been off.
 */
export async function authenticateAgent(
  context: JoinContext,
  certificate: string,
  text: string,
  signature: Buffer,
): Promise<{ name: string; ip: string }> {
  const { node, held } = identifyNode(context, certificate, text, signature);
  if (isRemoved(context, held)) throw removedRefusal(node.name);
  if ((await serverNamed(context, node.name)) !== undefined) throw joinAgain(`the name ${node.name} is a server's`);
  return node;
}

/** Refuses a node that was removed while its renewal was in flight: the new certificates are dated after the removal. */
export async function requireNotRemoved({ client }: JoinContext, node: string, certificate: string): Promise<void> {
  const validFrom = Date.parse(new X509Certificate(certificate).validFrom);
  if (await isRevokedInStore(client, node, validFrom)) throw removedRefusal(node);
}

function isRemoved(context: JoinContext, held: X509Certificate): boolean {
  return context.removedNodes.isRevoked({ node: nodeOf(held)?.name, validFrom: Date.parse(held.validFrom) });
}

/** Returns the name of the node that has signed `text`, if it belongs to the cluster. */
export function memberThatSigned(
  context: JoinContext,
  certificate: string,
  text: string,
  signature: Buffer,
): string | undefined {
  const { node, held } = identifyNode(context, certificate, text, signature);
  return isRemoved(context, held) ? undefined : node.name;
}

/** Returns the node that owns the certificate, even if that node was removed. */
function identifyNode(
  context: JoinContext,
  certificate: string,
  text: string,
  signature: Buffer,
): { node: { name: string; ip: string }; held: X509Certificate } {
  const { pki } = context;
  let held: X509Certificate;
  try {
    held = new X509Certificate(certificate);
    if (!isProof(text, held, signature)) throw new Error('not signed by its key');
  } catch (error) {
    throw joinAgain(`no good certificate of a node (${errorMessage(error)})`);
  }
  const node = nodeOf(held);
  const issuer = certificatesOf(pki.cas.ca.cert).find((signingCa) => held.verify(signingCa.publicKey));
  if (node === undefined || issuer === undefined)
    throw joinAgain('this certificate does not belong to a node of this cluster');
  // A certificate older than its CA's was issued under an implausible clock: its time to be renewed began with the CA's renewal.
  if (Math.max(Date.parse(held.validTo), Date.parse(issuer.validFrom)) + lifetimeOf(held) < Date.now())
    throw joinAgain(`the certificate of ${node.name} expired on ${held.validTo}, too long ago to be renewed`);
  return { node, held };
}

export async function checkMembership(
  context: JoinContext,
  { certificate, signature, clusterId }: BelongRequest,
): Promise<BelongResponse> {
  const { node, held } = identifyNode(context, certificate, certificate, signature);
  const { store } = context;
  if (await succeeds(store, clusterId)) return { removed: true, reason: replacedReason(context), settings: undefined };
  if (isRemoved(context, held)) return { removed: true, reason: '', settings: undefined };
  const settings = await clusterSettings(context);
  if (clusterId !== 0n && !isExternal(store)) await requireMember(context, store, node, clusterId);
  return { removed: false, reason: '', settings };
}

/** Refuses a server of whose end there is no record, as after an interrupted removal or a restore that went back further. */
async function requireMember(
  context: JoinContext,
  running: RunningStore,
  node: { name: string; ip: string },
  clusterId: bigint,
): Promise<void> {
  const isListed = (await running.store.members()).some(
    ({ name, peerUrls }) =>
      name === node.name || peerUrls.some((url) => canonicalAddress(hostOf(url)) === canonicalAddress(node.ip)),
  );
  if (!isListed || clusterId !== running.clusterId)
    throw joinAgain(`${node.name} is no member of the store of ${context.config.nodeName}`);
}
