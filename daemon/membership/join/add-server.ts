// The server's side of another server's join.

import { join } from 'node:path';
import { type JoinServerRequest, JoinServerResponse } from '../../../proto/generated/balsa/join/v1/join.ts';
import { formatTime } from '../../apimachinery/time.ts';
import { isExternal } from '../../external-etcd/cluster-store.ts';
import type { ExternalEtcd } from '../../external-etcd/external-etcd.ts';
import { readSuccessors, successorsFile } from '../../pki/ca-successors.ts';
import { crossSignedFile } from '../../pki/cross-signed.ts';
import { caRows } from '../../pki/layout.ts';
import { retiredKeysFile } from '../../pki/pki.ts';
import type { RunningStore } from '../../store/embedded/embedded.ts';
import { type Member, StoreError } from '../../store/store.ts';
import { GrpcError, grpcStatus } from '../../transport/grpc/status.ts';
import { isTransientStoreError } from '../store-retry.ts';
import { admitNode } from './admit-node.ts';
import type { JoinContext } from './join-context.ts';
import { clusterSettings } from './join-settings.ts';
import { claimName } from './joined-names.ts';
import { canonicalAddress } from './node-addresses.ts';
import { Refusal, takenBy } from './refusal.ts';

/**
 * Learners there may be, those that join and those that were demoted. A client of etcd's API is held to one; who joins here asks for its
 * vote by itself.
 */
const maxLearners = 8;

type AddedServer = Pick<JoinServerResponse, 'memberId' | 'clusterId' | 'members' | 'secretsKeys'>;

export async function joinServer(
  context: JoinContext,
  request: JoinServerRequest,
  source?: string,
): Promise<JoinServerResponse> {
  const admitted = await admitNode(context, 'server', request, source);
  const { store } = context;
  if (request.usesExternalEtcd !== isExternal(store))
    throw new Refusal(
      grpcStatus.failedPrecondition,
      request.usesExternalEtcd
        ? 'this cluster uses the embedded store: join without --store-endpoints'
        : 'this cluster is stored in an external etcd: join with the --store-endpoints of its servers',
    );
  const added = await (isExternal(store) ? addServer(context, store, request) : addMember(context, store, request));
  if (added === undefined) return JoinServerResponse.create();

  const revokedAt = await claimName(context, admitted);
  return {
    ...added,
    settings: await clusterSettings(context),
    files: pkiFiles(context),
    removedAt: revokedAt ? formatTime(revokedAt) : (context.removedNodes.removedAt(request.nodeName) ?? ''),
  };
}

/** Returns undefined for a dry run. */
async function addServer(
  context: JoinContext,
  { servers }: ExternalEtcd,
  request: JoinServerRequest,
): Promise<AddedServer | undefined> {
  const { nodeName, nodeIp, rejoin } = request;
  const other = (await servers.list()).find(({ name, address, state }) => {
    const isAtAddress = canonicalAddress(address) === canonicalAddress(nodeIp);
    if (name !== nodeName) return isAtAddress;
    // A join that was cut off may be repeated.
    return state !== 'joining' && !(rejoin !== undefined && isAtAddress);
  });
  if (other !== undefined) throw takenBy(other.name, `the server ${other.name} has that name or address`);
  if (rejoin?.dryRun) return undefined;
  await servers.admit(nodeName, nodeIp);
  // Read once it is listed: a rotation either sees the new server, or has given its key to this one by now.
  return { memberId: 0n, clusterId: 0n, members: [], secretsKeys: secretsKeysOf(context) };
}

const serverIsDown = (): Refusal =>
  new Refusal(
    grpcStatus.unavailable,
    'a server is down: start it, or take it out with `balsactl member remove`, before another joins',
  );

/** The member that gives way: that of a join that was cut off, or of a server that rejoins. Refuses before anything is changed. */
async function replacedMember(
  { membership, store }: RunningStore,
  { peerUrl, nodeName, rejoin }: JoinServerRequest,
): Promise<Member | undefined> {
  const members = await store.members();
  const replaced = members.find(({ peerUrls }) => peerUrls.includes(peerUrl));
  if (replaced !== undefined && replaced.name !== '' && (rejoin === undefined || replaced.name !== nodeName))
    throw takenBy(replaced.name, `${peerUrl} is that of the member ${replaced.name}`);
  if (rejoin === undefined) return replaced;
  const others = members.filter((member) => member !== replaced && !member.isLearner);
  if (replaced?.isLearner === false && others.length < 2)
    throw new Refusal(
      grpcStatus.failedPrecondition,
      `the only other server has no quorum without ${nodeName}: run \`balsactl member remove ${nodeName}\` there first or, if ${nodeName} does not start, \`balsad --cluster-reset\``,
    );
  if (!(await membership.areUp(others.map(({ id }) => id)))) throw serverIsDown();
  return replaced;
}

/** Returns undefined for a dry run. */
async function addMember(
  context: JoinContext,
  running: RunningStore,
  request: JoinServerRequest,
): Promise<AddedServer | undefined> {
  const { membership, store, clusterId } = running;
  const replaced = await replacedMember(running, request);
  if (request.rejoin?.dryRun) return undefined;
  if (replaced !== undefined) await membership.remove(replaced.id);
  let added: Member;
  try {
    added = await membership.add([request.peerUrl], true, maxLearners);
  } catch (error) {
    if (isTransientStoreError(error)) throw error;
    if (error instanceof StoreError && error.code === 'unhealthy_cluster') throw serverIsDown();
    if (!(error instanceof GrpcError)) throw error;
    throw new Refusal(
      grpcStatus.failedPrecondition,
      `${error.message.replace(/^etcdserver: /, '')}; see \`balsactl member list\``,
    );
  }
  // Read once it is a member: a rotation either sees the member, or has given its key to this server by now.
  const secretsKeys = secretsKeysOf(context);
  const members = (await store.members()).map(({ id, name, peerUrls }) => ({ id, name, peerUrls: [...peerUrls] }));
  return { memberId: added.id, clusterId, members, secretsKeys };
}

function secretsKeysOf({ secretsKeys }: JoinContext): string {
  return secretsKeys?.set.keys.length ? JSON.stringify(secretsKeys.set) : '';
}

function pkiFiles(context: JoinContext): { path: string; text: string }[] {
  const { cas, serviceAccount, retiredPublicKeys, crossSigned } = context.pki;
  return [
    ...caRows.flatMap(({ name }) => [
      // The key goes first: a certificate without its key would look complete.
      { path: `${name}.key`, text: cas[name].key },
      { path: `${name}.crt`, text: cas[name].cert },
    ]),
    { path: 'sa.key', text: serviceAccount.privateKey },
    { path: 'sa.pub', text: serviceAccount.publicKey },
    { path: retiredKeysFile, text: retiredPublicKeys },
    { path: crossSignedFile, text: crossSigned },
    { path: successorsFile, text: readSuccessors(join(context.config.dataDir, 'pki')) },
  ].filter(({ text }) => text !== '');
}
