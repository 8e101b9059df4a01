// The server's side of another server's join.

import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import type { JoinServerRequest, JoinServerResponse } from '../../../proto/generated/balsa/join/v1/join.ts';
import type { RunningStore } from '../../store/embedded/embedded.ts';
import { type Member, StoreError } from '../../store/store.ts';
import { GrpcError } from '../../transport/grpc/status.ts';
import { isExternal } from '../cluster-store.ts';
import type { ExternalEtcd } from '../external-etcd/external-etcd.ts';
import { readSuccessors, successorsFile } from '../pki/ca-successors.ts';
import { crossSignedFile } from '../pki/cross-signed.ts';
import { caRows } from '../pki/layout.ts';
import { retiredKeysFile } from '../pki/pki.ts';
import { isTransientStoreError } from '../store-retry.ts';
import { admitNode } from './admit-node.ts';
import type { JoinContext } from './join-context.ts';
import { clusterSettings } from './join-settings.ts';
import { canonicalAddress } from './node-addresses.ts';
import { Refusal, takenBy } from './refusal.ts';

/**
 * Learners there may be, those that join and those that were demoted. A client of etcd's API is held to one; who joins here asks for its
 * vote by itself.
 */
const maxLearners = 8;

type AddedServer = Pick<JoinServerResponse, 'memberId' | 'clusterId' | 'members' | 'secretsKeys'>;

export async function joinServer(context: JoinContext, request: JoinServerRequest): Promise<JoinServerResponse> {
  await admitNode(context, 'server', request);
  secretsKeysFor(context, request);
  const { store } = context;
  if (request.usesExternalEtcd !== isExternal(store))
    throw new Refusal(
      status.FAILED_PRECONDITION,
      request.usesExternalEtcd
        ? 'this cluster uses the embedded store: join without --store-endpoints'
        : 'this cluster is stored in an external etcd: join with the --store-endpoints of its servers',
    );
  const added = await (isExternal(store) ? addServer(context, store, request) : addMember(context, store, request));
  return {
    ...added,
    settings: await clusterSettings(context),
    files: pkiFiles(context),
    removedAt: context.removedNodes.removedAt(request.nodeName) ?? '',
  };
}

async function addServer(
  context: JoinContext,
  { servers }: ExternalEtcd,
  request: JoinServerRequest,
): Promise<AddedServer> {
  const { nodeName, nodeIp } = request;
  // A join that was cut off may be repeated.
  const other = (await servers.list()).find(({ name, address, state }) =>
    name === nodeName ? state !== 'joining' : canonicalAddress(address) === canonicalAddress(nodeIp),
  );
  if (other !== undefined) throw takenBy(other.name, `the server ${other.name} has that name or address`);
  await servers.admit(nodeName, nodeIp);
  // Read once it is listed: a rotation either sees the new server, or has given its key to this one by now.
  return { memberId: 0n, clusterId: 0n, members: [], secretsKeys: secretsKeysFor(context, request) };
}

async function addMember(
  context: JoinContext,
  { membership, store, clusterId }: RunningStore,
  request: JoinServerRequest,
): Promise<AddedServer> {
  // What a join left behind that was cut off: a member that has never started.
  for (const member of await store.members()) {
    if (!member.peerUrls.includes(request.peerUrl)) continue;
    if (member.name !== '') throw takenBy(member.name, `${request.peerUrl} is that of the member ${member.name}`);
    await membership.remove(member.id);
  }
  let added: Member;
  try {
    added = await membership.add([request.peerUrl], true, maxLearners);
  } catch (error) {
    if (isTransientStoreError(error)) throw error;
    if (error instanceof StoreError && error.code === 'unhealthy_cluster')
      throw new Refusal(
        status.UNAVAILABLE,
        'a server is down: start it, or take it out with `balsactl member remove`, before another joins',
      );
    if (!(error instanceof GrpcError)) throw error;
    throw new Refusal(
      status.FAILED_PRECONDITION,
      `${error.message.replace(/^etcdserver: /, '')}; see \`balsactl member list\``,
    );
  }
  let secretsKeys: string;
  try {
    // Read once it is a member: a rotation either sees the member, or has given its key to this server by now.
    secretsKeys = secretsKeysFor(context, request);
  } catch (error) {
    await membership.remove(added.id);
    throw error;
  }
  const members = (await store.members()).map(({ id, name, peerUrls }) => ({ id, name, peerUrls: [...peerUrls] }));
  return { memberId: added.id, clusterId, members, secretsKeys };
}

/** Refuses a server that would not find the cluster's Secrets. */
function secretsKeysFor(context: JoinContext, { takesSecretsKeys }: JoinServerRequest): string {
  const set = context.secretsKeys?.set;
  if (set === undefined || set.keys.length === 0) return '';
  if (takesSecretsKeys) return JSON.stringify(set);
  throw new Refusal(
    status.FAILED_PRECONDITION,
    'this cluster encrypts its Secrets, and this balsad is too old to read them: upgrade it, or join it as an agent',
  );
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
