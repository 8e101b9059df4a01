import type { Member as MemberMessage, MemberResponse } from '../../proto/generated/balsa/control/v1/control.ts';
import { apiError } from '../apimachinery/api-error.ts';
import { type ClusterStore, isExternal, requireEmbedded } from '../external-etcd/cluster-store.ts';
import { hostOf } from '../lib/host-port.ts';
import { revokeCertificatesOf } from '../pki/removed-nodes.ts';
import type { Member } from '../store/store.ts';
import type { NodeRemoval } from './removal/node-removal.ts';
import { retryOnSlowStore } from './store-retry.ts';

/** The member of that name, or of that id in hexadecimal. Throws ApiError when there is none. */
async function find({ store }: ClusterStore, wanted: string): Promise<Member> {
  const members = await store.members();
  const found =
    members.find((member) => member.name === wanted) ?? members.find((member) => member.id.toString(16) === wanted);
  if (found !== undefined) return found;
  const names = members.map((member) => member.name || member.id.toString(16)).join(', ');
  throw apiError('NotFound', `the store has no member ${JSON.stringify(wanted)}; it has ${names}`);
}

async function reply(running: ClusterStore, member: Member): Promise<MemberResponse> {
  const { leader } = await running.store.status();
  const now = (await running.store.members()).find(({ id }) => id === member.id) ?? member;
  const message: MemberMessage = {
    id: now.id,
    name: now.name,
    peerUrls: [...now.peerUrls],
    clientUrls: [...now.clientUrls],
    isLearner: now.isLearner,
    isLeader: now.id === leader,
  };
  return { member: message };
}

/** Ends the member's part in the store, where that does not cost the quorum, and sends no client to its API server any more. */
export async function endMembership({ store, forgetServer }: NodeRemoval, member: Member): Promise<void> {
  await retryOnSlowStore(async () => {
    if (isExternal(store)) await store.servers.remove(member.name);
    else if ((await store.store.members()).some(({ id }) => id === member.id)) await store.membership.remove(member.id);
  });
  for (const url of member.peerUrls) await retryOnSlowStore(() => forgetServer(hostOf(url)));
}

/** Removes a member and revokes its certificates. Its daemon exits, and must join again to get new ones. */
export async function removeMember(removal: NodeRemoval, wanted: string): Promise<MemberResponse> {
  const { store, client } = removal;
  requireEmbedded(store, 'members');
  const member = await find(store, wanted);
  await endMembership(removal, member);
  // A member that never started has no name, and no certificates to revoke.
  if (member.name !== '') await retryOnSlowStore(() => revokeCertificatesOf(client, member.name));
  return reply(store, member);
}

export async function promoteMember(running: ClusterStore, wanted: string): Promise<MemberResponse> {
  const { membership } = requireEmbedded(running, 'members');
  const member = await find(running, wanted);
  await membership.promote(member.id);
  return reply(running, member);
}

export async function demoteMember(running: ClusterStore, wanted: string): Promise<MemberResponse> {
  const { membership } = requireEmbedded(running, 'members');
  const member = await find(running, wanted);
  const { leader } = await running.store.status();
  if (leader === member.id)
    throw apiError('BadRequest', `${wanted} is the leader: transfer leadership first, with leader transfer`);
  await membership.demote(member.id);
  return reply(running, member);
}

export async function transferLeader(running: ClusterStore, wanted: string): Promise<MemberResponse> {
  const member = await find(running, wanted);
  if (member.isLearner) throw apiError('BadRequest', `${wanted} is a learner: promote it first`);
  await running.moveLeader(member.id);
  return reply(running, member);
}
