// Decides, on a server, whether a node may join with its token, name and address.
//
// The cluster's CA will certify that name and address, and clients believe the CA. So the checks
// keep the holder of an agent token from passing for a server, or from taking over another node,
// with its pods and their Secrets.

import { X509Certificate } from 'node:crypto';
import type { JoinAgentRequest } from '../../../proto/generated/balsa/join/v1/join.ts';
import { encryptionLockout } from '../../apimachinery/balsa/network-encryption.ts';
import { externalAddressesOn } from '../../apimachinery/balsa/server-addresses.ts';
import { isNodeReady } from '../../apimachinery/conditions.ts';
import { formatDuration } from '../../apimachinery/duration.ts';
import { internalIpsOf, podCidrsOf } from '../../apimachinery/node-addresses.ts';
import type { Node } from '../../apimachinery/types/core-v1.ts';
import { endpointslices, nodes } from '../../apimachinery/types/resources.ts';
import { readEncryptionSetting } from '../../client/encryption-setting.ts';
import { isDisabled } from '../../config/parts.ts';
import { isExternal } from '../../external-etcd/cluster-store.ts';
import { hostOf } from '../../lib/host-port.ts';
import { cidrsContain } from '../../lib/ip.ts';
import { version } from '../../lib/version.ts';
import { skewProblem } from '../../lib/version-skew.ts';
import type { Member } from '../../store/store.ts';
import { grpcStatus } from '../../transport/grpc/status.ts';
import { certificatesOf } from '../../transport/tls/bundle.ts';
import { backdateMs } from '../../transport/tls/certificate.ts';
import { isProof, nodeOf } from './agent-certificates.ts';
import { admittedRole } from './bootstrap-tokens.ts';
import type { JoinContext } from './join-context.ts';
import type { AdmittedNode } from './joined-names.ts';
import { canonicalAddress } from './node-addresses.ts';
import { Refusal, takenBy } from './refusal.ts';
import type { TokenRole } from './token.ts';

type JoinRequest = Omit<JoinAgentRequest, 'requests'>;

const maxNameLength = 253;

/** More, and certificates that one makes are not valid yet for the other. */
const maxClockDifferenceSeconds = backdateMs / 1000;

/** Why a node whose clock says this cannot join; undefined when its clock is near enough to this server's. */
export function clockProblem(theirSeconds: bigint, nowMs: number): string | undefined {
  const ahead = Number(theirSeconds) - Math.floor(nowMs / 1000);
  if (Math.abs(ahead) <= maxClockDifferenceSeconds) return undefined;
  const [far, way] = [formatDuration(Math.abs(ahead) * 1000), ahead > 0 ? 'ahead of' : 'behind'];
  return `the node's clock is ${far} ${way} this server's: set it (see timedatectl), then join again`;
}

/**
 * Throws a `Refusal` unless the node may join.
 *
 * 1. Check the token first, so that a stranger learns nothing about the cluster. A server token
 *    also admits an agent.
 * 2. Check the version skew and the node's clock.
 * 3. Refuse a name or an address that this server's own certificates have. A joining server may use
 *    one that `--tls-san` lists, unless it is this server's own or the API address.
 * 4. If a Node has the name, admit only a rejoin with that node's key or a server token. While the
 *    Node is Ready, the rejoin must also come from its address.
 * 5. Refuse an address that the encrypted pod network would lock out, the name of another server,
 *    and an address that another node holds.
 */
export async function admitNode(
  context: JoinContext,
  role: TokenRole,
  node: JoinRequest,
  source?: string,
): Promise<AdmittedNode> {
  const { client, config, logger } = context;
  const token = await admittedRole(client, node.token);
  if (token === undefined) {
    const claimed = { node: node.nodeName.slice(0, maxNameLength), address: canonicalAddress(node.nodeIp) };
    logger.warn({ ...claimed, source }, 'refused a join with an invalid or expired token');
    throw new Refusal(
      grpcStatus.unauthenticated,
      'the token is not known or has expired: make another with `balsactl token create`',
    );
  }
  if (token.role !== role && token.role !== 'server')
    throw new Refusal(
      grpcStatus.permissionDenied,
      `this token is for an agent: make one with \`balsactl token create --role ${role}\``,
    );
  const skew = skewProblem(role, node.version, version);
  if (skew !== undefined) throw new Refusal(grpcStatus.failedPrecondition, skew);
  const wrongClock = clockProblem(node.unixSeconds, Date.now());
  if (wrongClock !== undefined) throw new Refusal(grpcStatus.failedPrecondition, wrongClock);
  const { nodeName, nodeIp, rejoin } = node;
  if (!/^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$/.test(nodeName) || nodeName.length > maxNameLength)
    throw new Refusal(grpcStatus.invalidArgument, `node name ${JSON.stringify(nodeName)} is not a DNS-1123 subdomain`);
  // --tls-san often lists the other servers.
  const isListed = (text: string): boolean =>
    role === 'server' &&
    config.tlsSan.includes(text) &&
    ![config.nodeName, config.nodeIp, config.apiAddress].includes(text);
  if (
    !isListed(nodeName) &&
    ownCertificates(context).some((certificate) => certificate.checkHost(nodeName) !== undefined)
  )
    throw new Refusal(grpcStatus.alreadyExists, `the name ${nodeName} is a server's: choose another with --node-name`);
  const address = (isListed(nodeIp) && canonicalAddress(nodeIp)) || unlessOwn(context, nodeIp);
  const present = (await client.list(nodes)).items;
  const replaced = present.find(({ metadata }) => metadata.name === nodeName);
  const hasKey = holdsKeyOfNode(context, node);
  if (replaced !== undefined) requireSameNode(replaced, node, address, hasKey || token.role === 'server');
  await checkPodRanges(context, address, present, replaced);
  await refuseServerName(context, role, node);
  // Only agents may share an address with a node at another site.
  const holder = await context.addresses.otherHolder(nodeName, address, role === 'agent' ? source : undefined);
  if (holder !== undefined) throw takenBy(holder, `the address ${nodeIp} is that of the node ${holder}`);
  const admitted = { name: nodeName, hasNode: replaced !== undefined, hasKey };
  if (rejoin?.dryRun) return admitted;

  await context.addresses.forget(nodeName);
  const fields = { node: nodeName, address: nodeIp, role, token: token.id };
  logger.info(fields, rejoin === undefined ? 'a node joins' : 'a node rejoins');
  return admitted;
}

/** Throws a `Refusal` unless the request may take the place of this Node. `isOwner`: it has shown the node's key, or a server token. */
function requireSameNode(node: Node, { nodeName, rejoin }: JoinRequest, address: string, isOwner: boolean): void {
  if (rejoin === undefined) {
    const state = isNodeReady(node) ? 'and Ready' : 'already';
    throw takenBy(nodeName, `a node ${nodeName} is in the cluster ${state}: choose another --node-name`);
  }
  if (!isOwner)
    throw takenBy(
      nodeName,
      `a node ${nodeName} is in the cluster, and this machine has no key of it that the cluster accepts: if it is that node, rejoin with a token of \`balsactl token create --role server\``,
    );

  // A clone has the keys too, but another address.
  const addresses = internalIpsOf(node);
  if (isNodeReady(node) && !addresses.some((each) => canonicalAddress(each) === address))
    throw new Refusal(
      grpcStatus.aborted,
      `the node ${nodeName} is Ready at ${addresses[0]}, and may be another machine`,
    );
}

/** Whether the request proves that it has the key of one of the node's certificates. An expired one counts, as for a node that was off. */
function holdsKeyOfNode({ pki, removedNodes }: JoinContext, { rejoin, token, nodeName }: JoinRequest): boolean {
  if (!rejoin?.certificate) return false;
  let held: X509Certificate;
  try {
    held = new X509Certificate(rejoin.certificate);
    if (!isProof(token, held, rejoin.signature)) return false;
  } catch {
    // A damaged certificate is a reason to rejoin, and proves nothing.
    return false;
  }
  return (
    nodeOf(held)?.name === nodeName &&
    certificatesOf(pki.cas.ca.cert).some((ca) => held.verify(ca.publicKey)) &&
    !removedNodes.isRevoked({ node: nodeName, validFrom: Date.parse(held.validFrom) })
  );
}

/**
 * The address in its canonical form. Refuses one by which an agent could pass for a server. `certified`: the address in
 * the agent's certificate.
 */
export async function agentAddress(context: JoinContext, nodeIp: string, certified?: string): Promise<string> {
  // Adding an agent's address to --tls-san, as for a load balancer on it, must not end its renewals.
  const isKept =
    canonicalAddress(nodeIp) === certified && context.config.tlsSan.map(canonicalAddress).includes(certified);
  const address = isKept && certified !== undefined ? certified : unlessOwn(context, nodeIp);
  // A member without a name has never started. An agent whose promotion was cut off leaves one at its own address.
  for (const { name, peerUrls } of await context.store.store.members())
    if (name !== '' && peerUrls.some((url) => canonicalAddress(hostOf(url)) === address))
      throw takenBy(name, `the address ${address} is that of the server ${name}`);
  if (address !== certified) await refuseExternalAddress(context, address);
  return address;
}

/** Clients reach a server at its `--node-external-ip` too, and believe every certificate of the CA for it. */
async function refuseExternalAddress({ client }: JoinContext, address: string): Promise<void> {
  const { items } = await client.list(endpointslices, { namespace: 'default' });
  for (const [server, external = ''] of externalAddressesOn(items)
    .split(',')
    .map((pair) => pair.split('=')))
    if (canonicalAddress(external) === address)
      throw new Refusal(
        grpcStatus.alreadyExists,
        `the address ${address} is the --node-external-ip of the server at ${server}: give this node another with --node-ip`,
      );
}

/** The address in its canonical form. Refuses an invalid address, and one that is in this server's certificates. */
function unlessOwn(context: JoinContext, nodeIp: string): string {
  const address = canonicalAddress(nodeIp);
  if (address === undefined)
    throw new Refusal(grpcStatus.invalidArgument, `node address ${nodeIp} is not an IP address`);
  if (address === canonicalAddress(context.config.apiAddress ?? ''))
    throw new Refusal(
      grpcStatus.alreadyExists,
      `the address ${nodeIp} is the cluster's --api-address: give the node another, or run balsactl config set api-address=<free address>`,
    );
  if (ownCertificates(context).some((certificate) => certificate.checkIP(address) !== undefined))
    throw new Refusal(
      grpcStatus.alreadyExists,
      `the address ${nodeIp} is a server's: give this node another with --node-ip. If both machines have that address, as with VirtualBox's NAT, restart the server with a --node-ip too`,
    );
  return address;
}

/** Without encryption an overlap only gets a warning: the request has arrived, so this server reaches the node. */
async function checkPodRanges(
  { config, client, logger }: JoinContext,
  address: string,
  present: readonly Node[],
  own: Node | undefined,
): Promise<void> {
  if (isDisabled(config, 'network')) return;
  const lockout = encryptionLockout(address, own === undefined ? [] : podCidrsOf(own), config.podCidr);
  if (lockout !== undefined && (await readEncryptionSetting(client)) === 'wireguard')
    throw new Refusal(grpcStatus.failedPrecondition, lockout);
  const other = present.find((node) => node !== own && cidrsContain(podCidrsOf(node), address));
  if (other === undefined) return;
  logger.warn(
    `the address ${address} of a joining node is in the pod range ${podCidrsOf(other).join()} of the node ${other.metadata.name}, so other nodes may not reach it: move it to another network, or create the cluster with another --pod-cidr`,
  );
}

function ownCertificates(context: JoinContext): X509Certificate[] {
  const { apiserver, control } = context.pki.leaves;
  return [apiserver, control].map(({ cert }) => new X509Certificate(cert));
}

export async function serverNamed(context: JoinContext, name: string): Promise<Member | undefined> {
  return (await context.store.store.members()).find((member) => member.name === name);
}

/** A server need not have a Node. One that repeats its own join is checked when it is added. */
async function refuseServerName(context: JoinContext, role: TokenRole, node: JoinRequest): Promise<void> {
  const { nodeName: name, nodeIp } = node;
  const server = await serverNamed(context, name);
  if (server === undefined) return;
  const isAtAddress = server.peerUrls.some((url) => canonicalAddress(hostOf(url)) === canonicalAddress(nodeIp));
  if (role === 'server' && (isAtAddress || isExternal(context.store))) return;
  if (node.rejoin === undefined) throw takenBy(name, `the name ${name} is a server's: choose another with --node-name`);
  const remove = `balsactl ${isExternal(context.store) ? 'node' : 'member'} remove ${name}`;
  throw new Refusal(
    grpcStatus.alreadyExists,
    `${name} is a server at ${server.peerUrls.map(hostOf).join()}. If this machine is that server, and has a new address or is to be an agent, run \`${remove}\` on another server first`,
  );
}
